package io.kvmesh.ring;

import io.kvmesh.model.NodeId;
import java.util.Collection;
import java.util.Collections;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Which members of a ring count for quorums. Immutable; a part of each {@link RingState}.
 *
 * <p>A member that is <em>away</em> keeps its seat and its partitions. Quorums are majorities of the other replicas.
 * Where all replicas of a partition are away, those that went last count: only they have everything.
 *
 * @param away for each member that is away, the number of the state that began its absence
 * @param next the same after the change that is under way, during which calls need a quorum by both; null if none is
 * @param sinceMicros the wall time at which a member last went away, for people
 * @param even whether each member of a pair has all that a quorum acknowledged. After three members became two, a
 *     write may be on one only
 * @param goesOnAlone whether one of a pair goes on alone unless its settings say otherwise. Rings that were founded
 *     before that was possible do not
 * @param tieBreaker the identity of the tie-breaker's row, which votes beside an even number of voters; null if the
 *     ring has none
 */
public record Attendance(
        SortedMap<NodeId, Long> away,
        @Nullable SortedMap<NodeId, Long> next,
        long sinceMicros,
        boolean even,
        boolean goesOnAlone,
        @Nullable NodeId tieBreaker) {
    /** Of a state that was stored without one. */
    public static final Attendance UNSTATED = new Attendance(new TreeMap<>(), null, 0, false, false, null);

    static final Attendance FOUNDED = new Attendance(new TreeMap<>(), null, 0, true, true, null);

    public Attendance {
        away = Collections.unmodifiableSortedMap(new TreeMap<>(away));
        next = next == null ? null : Collections.unmodifiableSortedMap(new TreeMap<>(next));
    }

    public Attendance withTieBreaker(@Nullable NodeId row) {
        return new Attendance(away, next, sinceMicros, even, goesOnAlone, row);
    }

    /** Whether a member is away before or after the change that is under way. */
    public boolean misses(NodeId node) {
        return away.containsKey(node) || (next != null && next.containsKey(node));
    }

    /** Whether all members count, and that is not about to change. */
    public boolean isFull() {
        return away.isEmpty() && next == null;
    }

    /** The beginning of a change, in the state with this number. */
    public Attendance changing(Collection<NodeId> going, Collection<NodeId> coming, long number, long nowMicros) {
        TreeMap<NodeId, Long> after = new TreeMap<>(away);
        going.forEach(node -> after.putIfAbsent(node, number));
        coming.forEach(after::remove);
        return new Attendance(away, after, going.isEmpty() ? sinceMicros : nowMicros, even, goesOnAlone, tieBreaker);
    }

    /** The end of the change: all who count afterwards have what they need. */
    public Attendance finished() {
        return new Attendance(Objects.requireNonNull(next), null, sinceMicros, true, goesOnAlone, tieBreaker);
    }

    public Attendance cancelled() {
        return new Attendance(away, null, sinceMicros, even, goesOnAlone, tieBreaker);
    }

    /** In a successor of the ring all survivors count and may differ, and one of a pair goes on alone. */
    Attendance restarted() {
        return new Attendance(new TreeMap<>(), null, sinceMicros, false, true, tieBreaker);
    }

    /** After members have joined or left a ring that had so many with keys. */
    Attendance among(Set<NodeId> seated, int holdersBefore) {
        TreeMap<NodeId, Long> left = new TreeMap<>(away);
        left.keySet().retainAll(seated);
        return new Attendance(
                left, null, sinceMicros, holdersBefore == 1 || (holdersBefore == 2 && even), goesOnAlone, tieBreaker);
    }
}
