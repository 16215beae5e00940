package io.kvmesh.api;

/**
 * Counters to which all members add without agreement. {@link ConvergentMap} states the guarantees and errors.
 *
 * <p>Each acknowledged addition counts exactly once. A counter cannot enforce a limit or give unique numbers; {@link
 * KvCounter} can. {@link #clear} of counters goes by timestamps, so a member that missed it can bring old counts back.
 */
public interface CounterMap<K> extends ConvergentMap<K> {
    /** Adds a number, which may be negative. After an unknown outcome a repeated call may count twice. */
    void add(K key, long delta);

    /** The sum of all additions, which wraps around as {@code long} does; 0 for a key without any. */
    long get(K key);
}
