package io.kvmesh.coordinator;

import io.kvmesh.api.ConsistencyLevel;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.model.NodeId;
import java.util.function.IntFunction;
import java.util.function.IntPredicate;
import java.util.function.Predicate;
import java.util.stream.IntStream;

/** Counts the partitions whose calls fail for lack of replicas, by the plans that the calls use. Stateless. */
public final class Availability {
    private Availability() {}

    /** How many partitions cannot be read if only the members answer for which the predicate holds. */
    public static int unreadablePartitions(ClusterView view, ConsistencyLevel level, Predicate<NodeId> answers) {
        return failing(view, partition -> ReplicaPlan.ofRead(view, partition, level), answers);
    }

    /** How many partitions cannot be written if only the members accept for which the predicate holds. */
    public static int unwritablePartitions(ClusterView view, ConsistencyLevel level, Predicate<NodeId> accepts) {
        return failing(view, partition -> ReplicaPlan.ofWrite(view, partition, level), accepts);
    }

    private static int failing(ClusterView view, IntFunction<ReplicaPlan> plans, Predicate<NodeId> serves) {
        IntPredicate fails = partition -> plans.apply(partition).groups().stream()
                .anyMatch(group -> group.replicas().stream().filter(serves).count() < group.required());
        int partitions = view.ring().partitions();
        boolean isWhole = view.otherRing() == null
                && view.attendance().isFull()
                && view.ring().members().stream().allMatch(serves);
        if (isWhole) {
            // All partitions have equally many replicas, so one stands for all.
            return fails.test(0) ? partitions : 0;
        }
        return (int) IntStream.range(0, partitions).filter(fails).count();
    }
}
