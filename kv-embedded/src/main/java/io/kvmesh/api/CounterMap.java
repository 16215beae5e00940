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
     * Sets a counter back to zero, as {@link #clear} does with all. It goes by timestamps, so it also removes earlier
     * additions that this member has not seen. A member that misses it and goes on adding keeps what it has itself
     * added to the key on that day.
     */
    void remove(K key);

    /** The sum of all additions, which wraps around as {@code long} does; 0 for a key without any. */
    long get(K key);
}
