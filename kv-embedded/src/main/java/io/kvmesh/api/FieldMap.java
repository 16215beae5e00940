package io.kvmesh.api;

import java.util.Map;

/**
 * Records whose fields merge by themselves. Concurrent writes of different fields all stay. Of concurrent writes of one
 * field the later timestamp is shown, and a put wins over a remove that did not see it. Fields have the types of keys.
 * {@link ConvergentMap} states the guarantees and errors.
 */
public interface FieldMap<K, F, V> extends ConvergentMap<K> {
    /** Reads the key, and replaces the values of the field that this read has seen, whatever their timestamps. */
    void put(K key, F field, V value);

    /** Reads the key, and removes the values of the field that this read has seen. */
    void remove(K key, F field);

    /** An unmodifiable copy in the order of the fields; empty for a key without any. */
    Map<F, V> get(K key);
}
