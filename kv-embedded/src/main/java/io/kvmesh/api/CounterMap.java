package io.kvmesh.api;

/**
 * Counters to which all members add without agreement. {@link ConvergentMap} states the guarantees and errors.
 *
 * <p>Each acknowledged addition counts exactly once. A counter cannot enforce a limit or give unique numbers; {@link
 * KvCounter} can.
 */
public interface CounterMap<K> extends ConvergentMap<K> {
    /** Adds a number, which may be negative. After an unknown outcome a repeated call may count twice. */
    void add(K key, long delta);

    /**
     * Reads a counter, and subtracts all additions that this read has seen; {@link #clear} does so with each counter.
     * Concurrent additions stay, and of concurrent removals one counts. The key is no longer listed, but keeps its
     * space until the map's TTL ends it or the map is dropped.
     */
    void remove(K key);

    /** The sum of all additions, which wraps around as {@code long} does; 0 for a key without any. */
    long get(K key);
}
