package io.kvmesh.coordinator;

import io.kvmesh.api.ConsistencyLevel;
import io.kvmesh.api.UnavailableException;
import io.kvmesh.hint.StandIns;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.protocol.Quorum;
import io.kvmesh.ring.Ring;
import io.kvmesh.ring.RingMember;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Whom one round of an operation asks, and how many of them must answer. Immutable.
 *
 * <p>While the ring changes, a write must reach the quorum of the replicas in both rings, so that it is found by every
 * read, whichever of the two its coordinator goes by. So must what a read at a quorum returns, or else it could be gone
 * after the change. At weaker levels a read asks the replicas of the ring by which keys are read.
 */
final class ReplicaPlan {
    private final ClusterView view;
    private final ConsistencyLevel level;
    /** Alive or not. */
    private final List<NodeId> replicas;
    /** With all replicas, alive or not. */
    private final List<ReplicaGroup> groups;
    /** The same groups with those only that are alive. */
    private final List<ReplicaGroup> alive;

    private final List<NodeId> targets;
    private final StandIns standIns;

    private final boolean hasMoreThanRequired;
    private final boolean isPossible;

    /** See {@link Quorum#joint}. */
    private final boolean joint;

    // Null until they are asked for. Threads that race make the same.
    private @Nullable Quorum quorum;
    private @Nullable List<NodeId> fromSelfOn;

    /** @param replicas all that are asked if they are alive; those of the groups are among them */
    private ReplicaPlan(
            ClusterView view,
            ConsistencyLevel level,
            List<NodeId> replicas,
            List<ReplicaGroup> groups,
            boolean joint,
            StandIns standIns) {
        this.joint = joint;
        this.view = view;
        this.level = level;
        this.replicas = replicas;
        this.groups = groups;
        this.alive = onlyAlive(view, groups);
        this.targets = alive(view, replicas, alive);
        this.standIns = standIns;
        int required = 0;
        for (ReplicaGroup group : alive) {
            required += group.required();
        }
        this.hasMoreThanRequired = required < targets.size();
        this.isPossible = IntStream.range(0, alive.size()).allMatch(this::isPossible);
    }

    /** As the other one, of a write for which only replicas count. */
    static ReplicaPlan ofWrite(ClusterView view, int partition, ConsistencyLevel level) {
        return ofWrite(view, partition, level, StandIns.NONE);
    }

    /** All replicas are asked that are not away, also those that do not count for the level. */
    static ReplicaPlan ofWrite(ClusterView view, int partition, ConsistencyLevel level, StandIns standIns) {
        ReplicaPlan counting = of(view, view.counting(), view.otherCounting(), partition, level, standIns);
        if (level != ConsistencyLevel.ALL || !view.counting().isNarrowed()) {
            return counting;
        }
        // ALL promises every copy, also of members that are away.
        ReplicaPlan all = of(view, view.ring(), view.otherRing(), partition, level, standIns);
        return new ReplicaPlan(
                view,
                level,
                all.replicas,
                Stream.concat(all.groups.stream(), counting.groups.stream()).toList(),
                true,
                standIns);
    }

    private static ReplicaPlan of(
            ClusterView view,
            Ring ring,
            @Nullable Ring other,
            int partition,
            ConsistencyLevel level,
            StandIns standIns) {
        String here = view.dataCenter();
        List<NodeId> replicas = ring.replicasOf(partition);
        List<ReplicaGroup> groups = groupsOf(level, ring, partition, dataCenterToRead(view));
        if (other == null || other.replicasOf(partition).equals(replicas)) {
            return new ReplicaPlan(view, level, replicas, groups, false, standIns);
        }
        List<ReplicaGroup> both = new ArrayList<>(groups);
        for (ReplicaGroup group : groupsOf(level, other, partition, here)) {
            // A data centre that has copies in one of the rings only is waited for there.
            if (!group.replicas().isEmpty()) {
                both.add(group);
            }
        }
        return new ReplicaPlan(view, level, union(replicas, other.replicasOf(partition)), both, true, standIns);
    }

    /** Only those replicas are asked that count for the level. */
    static ReplicaPlan ofRead(ClusterView view, int partition, ConsistencyLevel level) {
        if (level.isMajority()) {
            ReplicaPlan plan = ofWrite(view, partition, level);
            return new ReplicaPlan(view, level, unionOf(plan.groups), plan.groups, plan.joint, StandIns.NONE);
        }
        List<ReplicaGroup> groups = groupsOf(level, view.counting(), partition, dataCenterToRead(view));
        return new ReplicaPlan(view, level, unionOf(groups), groups, false, StandIns.NONE);
    }

    private static List<NodeId> unionOf(List<ReplicaGroup> groups) {
        List<NodeId> replicas = groups.get(0).replicas();
        for (int i = 1; i < groups.size(); i++) {
            replicas = union(replicas, groups.get(i).replicas());
        }
        return replicas;
    }

    /**
     * Whose replicas count for local levels in the ring by which keys are read. Null, so that all count, also while the
     * first member of a data centre comes to the ring: nobody there has anything to read yet.
     */
    private static @Nullable String dataCenterToRead(ClusterView view) {
        String here = view.dataCenter();
        if (here == null || view.ring().contains(view.self())) {
            return here;
        }
        boolean isThere = view.ring().membersByNode().values().stream()
                .anyMatch(member -> member.dataCenter().equals(here));
        return isThere ? here : null;
    }

    /** Whether enough replicas are alive, or members that may stand in for those that are not. */
    boolean isPossible() {
        return isPossible;
    }

    private boolean isPossible(int group) {
        ReplicaGroup living = alive.get(group);
        return living.isPossible()
                || (!standIns.isEmpty()
                        && living.replicas().size() + standIns.countFor(missing(group)) >= living.required());
    }

    private List<NodeId> missing(int group) {
        List<NodeId> missing = new ArrayList<>(groups.get(group).replicas());
        missing.removeAll(alive.get(group).replicas());
        return missing;
    }

    StandIns standIns() {
        return standIns;
    }

    /** What tells this plan from others of the same view that have no fallbacks. */
    List<Object> identity() {
        return List.of(level, replicas, groups, joint);
    }

    /** This plan as the machines see it. */
    Quorum quorum() {
        Quorum known = quorum;
        if (known == null) {
            Quorum.Group[] sets = new Quorum.Group[groups.size()];
            for (int i = 0; i < sets.length; i++) {
                ReplicaGroup group = groups.get(i);
                sets[i] = new Quorum.Group(Quorum.setOf(replicas, group.replicas()), group.required());
            }
            known = new Quorum(
                    epoch(), replicas, Quorum.setOf(replicas, targets), List.of(sets), joint, !standIns.isEmpty());
            quorum = known;
        }
        return known;
    }

    /** Whether there are targets that the level can do without. */
    boolean hasMoreThanRequired() {
        return hasMoreThanRequired;
    }

    /** The same targets, of which each must answer. */
    ReplicaPlan requiringAll() {
        return new ReplicaPlan(
                view,
                level,
                targets,
                List.of(new ReplicaGroup(targets, Math.max(1, targets.size()))),
                false,
                StandIns.NONE);
    }

    /** The state of the ring that the replicas were chosen by. */
    RingEpoch epoch() {
        return view.epoch();
    }

    /** All replicas that are alive, once each. */
    List<NodeId> targets() {
        return targets;
    }

    /** The targets, those in the data centre of this member before the others. */
    List<NodeId> nearFirst() {
        return nearFirst(0);
    }

    /** @param turn by how many places the near ones are rotated */
    List<NodeId> nearFirst(int turn) {
        if (turn == 0 && areAllNear()) {
            return targets;
        }
        List<NodeId> ordered = new ArrayList<>(targets.size());
        List<NodeId> far = new ArrayList<>(targets.size());
        for (NodeId replica : targets) {
            (isNear(replica) ? ordered : far).add(replica);
        }
        Collections.rotate(ordered, turn);
        ordered.addAll(far);
        return ordered;
    }

    /**
     * The targets for a member that is one of them: itself, then the near ones by their identities from its own on. So
     * a member asks the same other one for most keys, its questions share frames, and each member is asked by as many.
     */
    List<NodeId> fromSelfOn() {
        List<NodeId> known = fromSelfOn;
        if (known == null) {
            known = List.copyOf(sortedFromSelfOn());
            fromSelfOn = known;
        }
        return known;
    }

    private List<NodeId> sortedFromSelfOn() {
        long self = view.self().value();
        List<NodeId> ordered = new ArrayList<>(targets);
        ordered.sort((one, other) -> isNear(one) != isNear(other)
                ? Boolean.compare(isNear(other), isNear(one))
                : Long.compareUnsigned(one.value() - self, other.value() - self));
        return ordered;
    }

    private boolean areAllNear() {
        return view.dataCenter() == null
                || view.ring().replication().byDataCenter().size() <= 1;
    }

    private boolean isNear(NodeId replica) {
        if (areAllNear()) {
            return true;
        }
        RingMember member = view.ring().member(replica);
        return member != null && member.dataCenter().equals(view.dataCenter());
    }

    /** The first targets in some order that are as many as the level asks for. */
    List<NodeId> enough(List<NodeId> ordered) {
        List<NodeId> chosen = new ArrayList<>();
        for (NodeId replica : ordered) {
            for (ReplicaGroup group : alive) {
                long there = chosen.stream().filter(group.replicas()::contains).count();
                if (there < group.required() && group.replicas().contains(replica) && !chosen.contains(replica)) {
                    chosen.add(replica);
                }
            }
        }
        return chosen;
    }

    /** The targets in each data centre but this member's own, in order of the names, where there are two or more. */
    List<List<NodeId>> farTargets() {
        Ring other = view.otherRing();
        if (view.ring().isInOneDataCenter() && (other == null || other.isInOneDataCenter())) {
            return List.of();
        }
        String here = view.dataCenter();
        if (here == null) {
            return List.of();
        }
        TreeMap<String, List<NodeId>> far = new TreeMap<>();
        for (NodeId target : targets) {
            String there = view.dataCenterOf(target);
            if (there != null && !there.equals(here)) {
                far.computeIfAbsent(there, name -> new ArrayList<>()).add(target);
            }
        }
        return far.values().stream().filter(some -> some.size() > 1).toList();
    }

    /** Which of the targets must answer. */
    List<ReplicaGroup> groups() {
        return alive;
    }

    /** Whether this replica alone can satisfy the level. */
    boolean isSatisfiedBy(NodeId replica) {
        for (ReplicaGroup group : alive) {
            if (!group.isSatisfiedBy(replica)) {
                return false;
            }
        }
        return true;
    }

    /** The error for a plan that is not possible. */
    UnavailableException unavailable(String what) {
        for (int i = 0; i < groups.size(); i++) {
            if (!isPossible(i)) {
                return unavailable(what, i);
            }
        }
        throw new IllegalStateException("enough replicas are alive");
    }

    private UnavailableException unavailable(String what, int index) {
        ReplicaGroup group = groups.get(index);
        List<NodeId> missing = missing(index);
        String down = missing.isEmpty() ? "" : "; not alive: " + FailureLog.names(view, missing);
        String others =
                standIns.isEmpty() ? "" : ", and " + standIns.countFor(missing) + " members that could stand in";
        return new UnavailableException("cannot " + what + " at " + level + ": needs " + group.required()
                + " replicas of " + group.replicas().size() + group.where() + ", "
                + alive.get(index).replicas().size() + " alive" + others + down
                + ". Nothing was done; " + FailureLog.advice(view) + ".");
    }

    private static List<ReplicaGroup> onlyAlive(ClusterView view, List<ReplicaGroup> groups) {
        if (groups.size() == 1) {
            return List.of(groups.get(0).onlyAlive(view));
        }
        return groups.stream().map(group -> group.onlyAlive(view)).toList();
    }

    private static List<NodeId> alive(ClusterView view, List<NodeId> replicas, List<ReplicaGroup> alive) {
        List<NodeId> first = alive.get(0).replicas();
        return alive.size() == 1 && first.size() == replicas.size() ? first : ReplicaGroup.alive(view, replicas);
    }

    private static List<NodeId> union(List<NodeId> some, List<NodeId> others) {
        List<NodeId> union = new ArrayList<>(some);
        for (NodeId replica : others) {
            if (!union.contains(replica)) {
                union.add(replica);
            }
        }
        return union;
    }

    /**
     * Which replicas count for a consistency level.
     *
     * <p>Data centres are told apart where the replication names them. Where copies lie anywhere, a partition may have
     * any number of them in a data centre, and a quorum among those would promise nothing; so there all replicas count.
     * They also count, all together, for the first member of a data centre until keys can be read there.
     *
     * <p>Each group must be satisfied, and there is one at least.
     *
     * @param here the data centre of this member, null if that is not known or nobody there can be asked yet
     */
    static List<ReplicaGroup> groupsOf(ConsistencyLevel level, Ring ring, int partition, @Nullable String here) {
        List<NodeId> replicas = ring.replicasOf(partition);
        if (ring.replication().isPerDataCenter()) {
            if (level.isLocal() && here != null) {
                ReplicaGroup local = group(level, ring, replicas, here);
                // Where all replicas of a data centre are away, those elsewhere stand for them.
                return List.of(local.replicas().isEmpty() && ring.isNarrowed() ? group(level, replicas, "") : local);
            }
            if (level == ConsistencyLevel.EACH_QUORUM && !replicas.isEmpty()) {
                return eachDataCenter(level, ring, replicas);
            }
        }
        return List.of(group(level, replicas, ""));
    }

    private static List<ReplicaGroup> eachDataCenter(ConsistencyLevel level, Ring ring, List<NodeId> replicas) {
        List<ReplicaGroup> groups = new ArrayList<>();
        for (String dataCenter : ring.replication().byDataCenter().keySet()) {
            ReplicaGroup group = group(level, ring, replicas, dataCenter);
            // One that has no member yet has nobody to wait for.
            if (!group.replicas().isEmpty()) {
                groups.add(group);
            }
        }
        return groups;
    }

    private static ReplicaGroup group(ConsistencyLevel level, Ring ring, List<NodeId> replicas, String dataCenter) {
        List<NodeId> inside = new ArrayList<>(replicas.size());
        for (NodeId replica : replicas) {
            RingMember member = Objects.requireNonNull(ring.member(replica));
            if (member.dataCenter().equals(dataCenter)) {
                inside.add(replica);
            }
        }
        return group(level, inside, " in data centre " + dataCenter);
    }

    /** A level asks for one replica at least, also where there is none. */
    private static ReplicaGroup group(ConsistencyLevel level, List<NodeId> replicas, String where) {
        return new ReplicaGroup(replicas, Math.max(1, level.required(replicas.size())), where);
    }

    /**
     * Replicas of which so many must answer. Immutable; an operation has one group or several, and needs all of them.
     *
     * @param replicas in the order of the ring, without duplicates
     * @param required at least 1; may exceed the replicas, and then the group cannot be satisfied
     * @param where what an error says of the group's place, empty if it is anywhere
     */
    record ReplicaGroup(List<NodeId> replicas, int required, String where) {

        ReplicaGroup(List<NodeId> replicas, int required) {
            this(replicas, required, "");
        }

        /** The same number, of those that are worth asking. */
        ReplicaGroup onlyAlive(ClusterView view) {
            for (NodeId replica : replicas) {
                if (!view.isAlive(replica)) {
                    return new ReplicaGroup(alive(view, replicas), required, where);
                }
            }
            return this;
        }

        /** Those that are worth asking, in the same order. */
        static List<NodeId> alive(ClusterView view, List<NodeId> replicas) {
            List<NodeId> alive = new ArrayList<>(replicas.size());
            for (NodeId replica : replicas) {
                if (view.isAlive(replica)) {
                    alive.add(replica);
                }
            }
            return alive;
        }

        boolean isPossible() {
            return replicas.size() >= required;
        }

        /** Whether the answer of this one replica is all that it takes. */
        boolean isSatisfiedBy(NodeId replica) {
            return required == 1 && replicas.contains(replica);
        }
    }
}
