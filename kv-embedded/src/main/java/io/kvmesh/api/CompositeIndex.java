package io.kvmesh.api;

import java.time.Duration;

/**
 * Finds the entries of a map by one term of a first field and any terms of a second one. Immutable, safe for any
 * thread.
 *
 * <pre>{@code
 * users.index(Field.of(User::city), Field.of(User::age)).at("Rome").in(KeyRange.between(30, 40)).count();
 * }</pre>
 *
 * <p>A value is found only if both fields have a term. Of two collections each pair of elements counts. Guarantees and
 * errors are those of {@link KvIndex}.
 */
public interface CompositeIndex<K, V, A, B> {

    /** The entries with this first term, indexed by the second field. Its {@code drop} drops the whole index. */
    KvIndex<K, V, B> at(A first);

    /** See {@link KvIndex#awaitReady}. */
    boolean awaitReady(Duration timeout);

    /** See {@link KvIndex#drop}. */
    void drop();
}
