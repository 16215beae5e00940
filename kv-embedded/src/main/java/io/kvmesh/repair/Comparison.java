package io.kvmesh.repair;

import io.kvmesh.codec.ByteWriter;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.model.Key;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.NodeId;
import io.kvmesh.repair.CellTransfer.MovedCells;
import io.kvmesh.repair.CompareScope.TreeBuilding;
import io.kvmesh.repair.MerkleMessages.Opening;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Compares one partition of one map with other replicas, and evens out the differences. Used by one job.
 *
 * <ol>
 *   <li>All are asked whether they hold the partition, and below which stamp they may have forgotten deletions.
 *   <li>This member builds its tree, and so does each of the others when it is asked for its root.
 *   <li>With each of them the trees are descended where they differ, down to the leaves.
 *   <li>Of all these leaves the keys are listed and the cells moved, see {@link LeafExchange}.
 * </ol>
 *
 * At the end every one of them holds the newest cell that any of them held of any key when the comparison began, unless
 * the result says that it is incomplete.
 */
final class Comparison {
    /** What is done about differences. */
    enum Mode {
        BOTH_WAYS,
        /** Others get what they lack or have older, and nothing is taken over. */
        PUSH_ONLY,
        /**
         * As before, of everything: what others may have forgotten is not withheld, since what this member has never
         * was in their ring.
         */
        PUSH_ALL;

        boolean takes() {
            return this == BOTH_WAYS;
        }

        boolean withholds() {
            return this == PUSH_ONLY;
        }
    }

    private final RepairSeams seams;
    private final RepairHistory history;
    private final MapDescriptor map;
    private final int partition;
    private final List<NodeId> peers;
    private final Mode mode;
    private final MovedCells moved;

    /**
     * What a comparison came to.
     *
     * @param beginMicros the wall time when it began
     * @param openings what each of the others said of itself
     * @param withheld cells that were not pushed, see {@link LeafExchange}
     * @param undecided whether nobody can say yet of some cells if they are to be pushed
     * @param incomplete see {@link LeafExchange#isIncomplete}
     */
    record Compared(
            long beginMicros, Map<NodeId, Opening> openings, long withheld, boolean undecided, boolean incomplete) {}

    /** @param moved counts what this moves, also if it fails */
    Comparison(
            RepairSeams seams,
            RepairHistory history,
            MapDescriptor map,
            int partition,
            List<NodeId> peers,
            Mode mode,
            MovedCells moved) {
        this.seams = seams;
        this.history = history;
        this.map = map;
        this.partition = partition;
        this.peers = List.copyOf(peers);
        this.mode = mode;
        this.moved = moved;
    }

    /**
     * Compares, and evens out.
     *
     * @throws io.kvmesh.api.KvException if it does not come to its end
     */
    Compared run() {
        return runWithout(List.of());
    }

    /** As {@link #run}, and leaves some keys as they are. */
    Compared runWithout(List<Key> leftOut) {
        long beginMicros = seams.clock().wallMicros();
        Map<NodeId, Opening> openings = new TreeMap<>();
        for (NodeId peer : peers) {
            ByteWriter question = MerkleMessages.open(map, partition);
            openings.put(peer, Question.compare(seams, peer, question, MerkleMessages::readOpening));
        }
        CompareScope scope = new CompareScope(map.id(), partition, countsFromMicros(openings.values()), beginMicros);
        MerkleTree own = build(scope);
        Map<NodeId, BitSet> leaves = new TreeMap<>();
        for (NodeId peer : peers) {
            leaves.put(peer, differingLeaves(peer, scope, own));
        }
        if (leaves.values().stream().allMatch(BitSet::isEmpty)) {
            return new Compared(beginMicros, openings, 0, false, false);
        }
        long undecidedBeforeMicros = undecidedBeforeMicros(openings.values(), beginMicros);
        LeafExchange exchange =
                new LeafExchange(seams, scope, own.levels(), leaves, mode, undecidedBeforeMicros, moved);
        exchange.run(leftOut);
        return new Compared(
                beginMicros, openings, exchange.withheld(), exchange.isUndecided(), exchange.isIncomplete());
    }

    private long countsFromMicros(Collection<Opening> openings) {
        if (mode == Mode.PUSH_ALL) {
            // Deletions of another ring count, however old: what they hide may come from there, too.
            return Long.MIN_VALUE;
        }
        long forgottenBeforeMicros = history.repairedUntilMicros(map.id(), partition);
        for (Opening opening : openings) {
            forgottenBeforeMicros = Math.max(forgottenBeforeMicros, opening.forgottenBeforeMicros());
        }
        return forgottenBeforeMicros;
    }

    private MerkleTree build(CompareScope scope) {
        TreeBuilding building = new TreeBuilding(seams.engine(), scope);
        while (!building.isDone()) {
            seams.pay(building.step());
        }
        MerkleTree.Builder built = building.builder();
        return built.build(MerkleTree.levelsFor(built.keys()));
    }

    /** The roots are compared first, and only below nodes that differ it goes on. */
    private BitSet differingLeaves(NodeId peer, CompareScope scope, MerkleTree own) {
        boolean isEqual = Question.compare(seams, peer, MerkleMessages.root(scope, own.levels()), reply -> {
            long keys = reply.readLong();
            return MerkleMessages.readNode(reply).equals(own.root()) && keys == own.keys();
        });
        List<Integer> differing = isEqual ? List.of() : List.of(0);
        for (int level = 0; level < own.levels(); level++) {
            differing = differingChildren(peer, scope, own, level, differing);
        }
        BitSet leaves = new BitSet();
        differing.forEach(leaves::set);
        return leaves;
    }

    private List<Integer> differingChildren(
            NodeId peer, CompareScope scope, MerkleTree own, int level, List<Integer> parents) {
        List<Integer> differing = new ArrayList<>();
        for (int from = 0; from < parents.size(); from += MerkleMessages.NODES_MAX) {
            List<Integer> asked = parents.subList(from, Math.min(parents.size(), from + MerkleMessages.NODES_MAX));
            ByteWriter question = MerkleMessages.children(scope, own.levels(), level, asked);
            differing.addAll(Question.compare(seams, peer, question, reply -> {
                List<Integer> found = new ArrayList<>();
                for (int parent : asked) {
                    for (int child = parent * MerkleTree.FAN_OUT; child < (parent + 1) * MerkleTree.FAN_OUT; child++) {
                        if (!MerkleMessages.readNode(reply).equals(own.node(level + 1, child))) {
                            found.add(child);
                        }
                    }
                }
                return found;
            }));
        }
        return differing;
    }

    /**
     * Replicas that were not compared since they hold the partition know nothing of the deletions that those forgot
     * from whom they have it. Such deletions were older than gc grace. Whoever still gets all writes missed none.
     */
    private long undecidedBeforeMicros(Collection<Opening> openings, long beginMicros) {
        ClusterView view = seams.view().get();
        if (view.holds(partition)) {
            return Long.MIN_VALUE;
        }
        boolean allKnow = openings.stream().allMatch(opening -> opening.forgottenBeforeMicros() != Long.MIN_VALUE);
        // A single replica is never compared, and forgets all the same.
        return allKnow || openings.size() == 1 ? Long.MIN_VALUE : beginMicros - history.gcGraceMicros();
    }
}
