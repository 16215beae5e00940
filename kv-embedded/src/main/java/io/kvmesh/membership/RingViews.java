package io.kvmesh.membership;

import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.ring.Attendance;
import io.kvmesh.ring.Partitioner;
import io.kvmesh.ring.Replication;
import io.kvmesh.ring.Ring;
import io.kvmesh.ring.RingChange;
import io.kvmesh.ring.RingState;
import java.util.Arrays;
import java.util.List;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;

/** What follows from a state of the ring for reading and writing. Immutable. */
final class RingViews {
    private final RingEpoch epoch;
    private final @Nullable RingState state;
    private final Ring ring;
    private final @Nullable Ring otherRing;
    private final Ring counting;
    private final @Nullable Ring otherCounting;
    private final long[] changedAt;

    /**
     * @param state null before there is a ring
     * @param ring by which keys are read
     * @param otherRing to which writes must go as well; null if the ring does not change
     * @param changedAt by partition: the number of the state since which those who read and write it are the same
     */
    private RingViews(@Nullable RingState state, Ring ring, @Nullable Ring otherRing, long[] changedAt) {
        this(state == null ? RingEpoch.NONE : state.epoch(), state, ring, otherRing, changedAt);
    }

    RingViews(RingEpoch epoch, @Nullable RingState state, Ring ring, @Nullable Ring otherRing, long[] changedAt) {
        this.epoch = epoch;
        this.state = state;
        this.ring = ring;
        this.otherRing = otherRing;
        this.changedAt = changedAt;
        Attendance attendance = state == null ? Attendance.UNSTATED : state.attendance();
        SortedMap<NodeId, Long> next = attendance.next();
        this.counting = ring.without(attendance.away());
        this.otherCounting =
                otherRing != null ? otherRing.without(attendance.away()) : next == null ? null : ring.without(next);
    }

    Ring counting() {
        return counting;
    }

    @Nullable
    Ring otherCounting() {
        return otherCounting;
    }

    @Nullable
    RingState state() {
        return state;
    }

    Ring ring() {
        return ring;
    }

    @Nullable
    Ring otherRing() {
        return otherRing;
    }

    long[] changedAt() {
        return changedAt;
    }

    static RingViews none(Partitioner partitioner, Replication replication) {
        return new RingViews(
                null, Ring.of(partitioner, replication, List.of()), null, new long[partitioner.partitions()]);
    }

    /** The views of a state that follows these. */
    RingViews then(RingState next) {
        Partitioner partitioner = ring.partitioner();
        Ring before = Ring.of(partitioner, next.replication(), next.isServing() ? next.oldMembers() : List.of());
        RingViews views = switch (next.phase()) {
            case FORMING, STEADY, DISSOLVED -> new RingViews(next, before, null, changedAt.clone());
            case STREAMING -> new RingViews(next, before, nextRing(next), changedAt.clone());
            case SWITCHED -> new RingViews(next, nextRing(next), before, changedAt.clone());
        };
        views.markChanges(this);
        return views;
    }

    private Ring nextRing(RingState next) {
        return Ring.of(ring.partitioner(), next.replication(), next.nextMembers());
    }

    private void markChanges(RingViews before) {
        RingEpoch epoch = epoch();
        RingEpoch known = before.epoch();
        if (state != null && state.phase() == RingState.Phase.DISSOLVED) {
            // Nobody is served by it any more, also not who knows this very state.
            Arrays.fill(changedAt, epoch.number() + 1);
            return;
        }
        if (known.lineage() != epoch.lineage() || known.number() + 1 != epoch.number()) {
            // What happened between is not known.
            Arrays.fill(changedAt, epoch.number());
            return;
        }
        boolean isPair = state != null && state.isPair();
        for (int partition = 0; partition < changedAt.length; partition++) {
            // The members of a pair are evened out under a state that differs in nothing else.
            if (isPair || !roles(partition).equals(before.roles(partition))) {
                changedAt[partition] = epoch.number();
            }
        }
    }

    private List<List<NodeId>> roles(int partition) {
        return List.of(
                ring.replicasOf(partition),
                (otherRing == null ? ring : otherRing).replicasOf(partition),
                counting.replicasOf(partition),
                (otherCounting == null ? counting : otherCounting).replicasOf(partition));
    }

    RingEpoch epoch() {
        return epoch;
    }

    /** The move of partitions that is under way, among the members that count; null if none is. */
    @Nullable
    RingChange change() {
        if (state == null || otherRing == null || otherCounting == null) {
            return null;
        }
        return state.phase() == RingState.Phase.STREAMING
                ? new RingChange(counting, otherCounting, state.removed())
                : new RingChange(otherCounting, counting, state.removed());
    }
}
