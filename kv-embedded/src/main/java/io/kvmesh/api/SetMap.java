package io.kvmesh.api;

import java.util.Set;

/**
 * Sets that merge by themselves: an add wins over a remove that did not see it. Elements have the types of keys.
 * {@link ConvergentMap} states the guarantees and errors.
 */
public interface SetMap<K, E> extends ConvergentMap<K> {
    void add(K key, E element);

    /** Reads the key, and removes the element as far as that read has seen it added. */
    void remove(K key, E element);

    /** An unmodifiable copy in the order of the elements; empty for a key without any. */
    Set<E> get(K key);
}
