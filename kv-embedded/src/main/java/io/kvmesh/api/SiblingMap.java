package io.kvmesh.api;

import java.util.function.BinaryOperator;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A map that hands conflicts to its caller, as Dynamo does. A value stays until a write whose {@link Context} has seen
 * it; clocks do not decide. {@link ConvergentMap} states the guarantees and errors.
 *
 * <pre>{@code
 * Siblings<Cart> seen = carts.get("ada");
 * Cart cart = seen.resolve(Cart::union).orElse(Cart.EMPTY);
 * carts.put("ada", cart.with("tea"), seen.context());
 * }</pre>
 */
public interface SiblingMap<K, V> extends ConvergentMap<K> {
    /** All values of a key that no write has replaced. */
    Siblings<V> get(K key);

    /**
     * Replaces the values that a read has seen. Any other value stays as a sibling. The call may be repeated after an
     * unknown outcome.
     *
     * @param seen from a read of this key, or {@link Context#NONE}
     * @throws IllegalArgumentException if the context is of another key or map, or the key would have more than 64
     *     siblings. Nothing is written then
     */
    void put(K key, V value, Context seen);

    /**
     * Removes the values that a read has seen. Any other value stays.
     *
     * @throws IllegalArgumentException if the context is of another key or map
     */
    void remove(K key, Context seen);

    /**
     * Reads a key, resolves its siblings, and writes the changed value with the context of that read. Not atomic: a
     * concurrent write becomes a sibling. Both functions run in the calling thread, and the call is not retried.
     *
     * @param change gets null if the key has no value, and must not return null
     * @return the value that was written
     */
    default V update(K key, BinaryOperator<V> resolver, Function<@Nullable V, V> change) {
        Siblings<V> seen = get(key);
        V value = change.apply(seen.resolve(resolver).orElse(null));
        put(key, value, seen.context());
        return value;
    }
}
