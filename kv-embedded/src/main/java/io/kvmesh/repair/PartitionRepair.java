package io.kvmesh.repair;

import io.kvmesh.api.KvException;
import io.kvmesh.api.StoreException;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.repair.CellTransfer.MovedCells;
import io.kvmesh.repair.Comparison.Compared;
import io.kvmesh.repair.Comparison.Mode;
import io.kvmesh.repair.MerkleMessages.Statement;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Repairs one partition of one map: compares this member with the other replicas, and states that all have the same if
 * all took part. Used by one job.
 *
 * <p>Why a deletion may be forgotten after that, and what it hid does not come back. Let D be a deletion with the stamp
 * d, older than gc grace when the comparison began, and V an older cell of its key.
 *
 * <ol>
 *   <li>Whatever was on its way at the time d, in a request, a hint or a clock that lags, has arrived within gc grace
 *       or never will. So each replica that was ever to get D or V has it when the comparison begins, or gets it
 *       from the comparison only.
 *   <li>The comparison gives D to every replica that lacks it, whether it has V or not. It succeeds only with all
 *       replicas: with one down, or one that answers late, or another ring at one of them, nothing is stated.
 *   <li>Each replica then syncs its log, and says whether it is the same process as at the beginning. So no loss of
 *       power takes D from a replica after another one forgot it.
 *   <li>Only then the replicas are told. A merge drops D at one of them together with V, or keeps D as long as anything
 *       there may be older. A replica that was not told keeps D, which does no harm: what some forgot is not compared,
 *       see {@link CompareScope}.
 *   <li>A member that becomes a replica later gets its cells from those that hold the partition now. One that was a
 *       replica before and still has V may have missed D: {@link HandOver} keeps such cells from coming back.
 * </ol>
 */
final class PartitionRepair {
    private final RepairSeams seams;
    private final RepairHistory history;
    private final MapDescriptor map;
    private final int partition;
    private final List<NodeId> replicas;
    private final RingEpoch epoch;
    private final MovedCells moved = new MovedCells();

    /**
     * What became of a repair.
     *
     * @param complete whether all replicas took part, and it counts
     * @param failure why it did not come to its end; null if it did
     */
    record Result(
            boolean complete,
            long fetched,
            long pushed,
            @Nullable String failure) {
        static Result failed(String reason) {
            return new Result(false, 0, 0, reason);
        }
    }

    private PartitionRepair(
            RepairSeams seams,
            RepairHistory history,
            MapDescriptor map,
            int partition,
            List<NodeId> replicas,
            RingEpoch epoch) {
        this.seams = seams;
        this.history = history;
        this.map = map;
        this.partition = partition;
        this.replicas = List.copyOf(replicas);
        this.epoch = epoch;
    }

    /** Repairs a partition that this member holds, with those of the other replicas that are alive. */
    static Result repair(RepairSeams seams, RepairHistory history, MapDescriptor map, int partition) {
        ClusterView view = seams.view().get();
        List<NodeId> replicas = view.ring().replicasOf(partition);
        if (!replicas.contains(view.self())) {
            // Chosen while it was held here. A comparison from outside could miss one replica and count all the same.
            return Result.failed("this member does not hold partition " + partition);
        }
        List<NodeId> peers =
                view.otherReplicas(partition).stream().filter(view::isAlive).toList();
        if (peers.isEmpty()) {
            return Result.failed("no other replica is alive");
        }
        boolean all = peers.size() == replicas.size() - 1 && view.isSettled(partition);
        return new PartitionRepair(seams, history, map, partition, replicas, view.epoch()).run(peers, all);
    }

    private Result run(List<NodeId> peers, boolean all) {
        try {
            Compared compared = new Comparison(seams, history, map, partition, peers, Mode.BOTH_WAYS, moved).run();
            if (all && compared.incomplete()) {
                throw new StoreException("a cell that no majority has needs a promise of every replica to be copied");
            } else if (all) {
                state(compared);
            }
            return new Result(all, moved.fetched, moved.pushed, null);
        } catch (KvException e) {
            return new Result(false, moved.fetched, moved.pushed, String.valueOf(e.getMessage()));
        }
    }

    private void state(Compared compared) {
        Statement statement = new Statement(map.id(), partition, compared.beginMicros(), replicas);
        compared.openings()
                .forEach((peer, opening) ->
                        Question.demand(seams, peer, MerkleMessages.seal(statement, opening.generation())));
        ClusterView view = seams.view().get();
        // Also if it is as before by now: another replica may have taken writes in between.
        if (!view.epoch().equals(epoch) || !view.isSettled(partition) || !view.isReadFrom(partition, replicas)) {
            throw new StoreException("the ring changed meanwhile");
        }
        seams.engine().sync();
        compared.openings().keySet().forEach(peer -> Question.demand(seams, peer, MerkleMessages.mark(statement)));
        // The last one: what is not known here is stated anew, to all of them.
        history.mark(map.id(), partition, compared.beginMicros());
    }
}
