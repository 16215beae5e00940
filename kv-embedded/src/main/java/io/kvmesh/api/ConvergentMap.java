package io.kvmesh.api;

import java.util.stream.Stream;

/**
 * What {@link SiblingMap}, {@link CounterMap}, {@link SetMap} and {@link FieldMap} share: replicas merge concurrent
 * writes instead of keeping the newest. Thread-safe. Null is refused as a key, value, element or field.
 *
 * <p><b>Guaranteed.</b> Both sides of a network partition serve from its first moment, and no acknowledged write is
 * lost when they meet. A read needs one replica of its key. A write needs none: without one, this member keeps it as a
 * hint. A call waits for a quorum of the living replicas, but for a quarter of the operation timeout at most, so a
 * healthy mesh reads its own writes. Levels that the {@link MapSpec} names are strict, as in a {@link KvMap}.
 *
 * <p><b>Not guaranteed.</b> During a network partition a read shows its own side only. A write that one member alone
 * has taken is on one disk. Removed values can come back through a member that was away for longer than gc grace.
 *
 * <p><b>Errors.</b> Calls fail with a {@link KvException}, whose outcome tells whether a write may have taken effect.
 * A write that would let a key grow beyond 1 MiB throws {@link IllegalArgumentException}, and changes nothing. After
 * {@code KvStore.drop} all calls throw {@link IllegalStateException}.
 *
 * <p>The TTL of the {@link MapSpec} counts from the last write of a key that was no removal, and ends the whole key.
 */
public interface ConvergentMap<K> {
    String name();

    /**
     * The keys that have a value, in no particular order, read page by page. A key that has one all the time is met
     * exactly once. The stream fails if a part of the map has no replica that can be reached.
     */
    Stream<K> keys();

    /**
     * Removes what a scan finds, key by key. Not atomic: concurrent writes stay, and so does what only the other side
     * of a network partition has. For counters see {@link CounterMap#remove}. To be rid of a large map, drop it.
     */
    void clear();
}
