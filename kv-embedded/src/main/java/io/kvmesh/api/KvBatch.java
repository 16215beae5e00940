package io.kvmesh.api;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;

/**
 * Calls of a map that are made together, and each have a result or an error of their own. Many are under way at once,
 * so a batch does not wait for each call in turn.
 *
 * <p>Calls that name one key take effect in the order in which they were added, unless the outcome of one is unknown.
 * Each does what the method of {@link KvMap} with its name does. Functions run in a thread of the store.
 *
 * <p>Not guaranteed: that the calls take effect at once, or that those of different keys keep their order.
 *
 * <p>Not safe for several threads. A batch that was run can be run again, and makes all its calls once more.
 */
public interface KvBatch<K, V> {
    /**
     * What became of one call.
     *
     * @param value what the method would have returned; null also for one that returns nothing
     * @param error why it failed; null if it did not
     */
    record Result<K, V>(K key, @Nullable V value, @Nullable KvException error) {}

    /** Adds {@link KvMap#get}. */
    KvBatch<K, V> get(K key);

    /** Adds {@link KvMap#set}. */
    KvBatch<K, V> set(K key, V value);

    /** Adds {@link KvMap#delete}. */
    KvBatch<K, V> delete(K key);

    /** Adds {@link KvMap#putIfAbsent}. */
    KvBatch<K, V> putIfAbsent(K key, V value);

    /** Adds {@link KvMap#merge}. */
    KvBatch<K, V> merge(K key, V value, BiFunction<? super V, ? super V, ? extends @Nullable V> function);

    /** Makes all calls, and returns when each has ended. The results are in the order of the calls. */
    List<Result<K, V>> run();

    /** As {@link #run}, and returns at once. The future fails only where {@code run} throws, as on a dropped map. */
    CompletableFuture<List<Result<K, V>>> runAsync();
}
