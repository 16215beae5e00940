package io.kvmesh.repair;

import io.kvmesh.api.KvException;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.model.KeySpan;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.NodeId;
import io.kvmesh.repair.RepairPlan.Leg;
import io.kvmesh.ring.Ring;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Brings back what a member has lost with the power of its machine: writes that it had acknowledged, and not synced
 * yet. Used by the thread that starts the member, once, while it answers no reads and promises nothing.
 *
 * <ol>
 *   <li>It waits until the other replicas are alive, and until nobody waits any more for what this member promised
 *       before: such a promise is forgotten, too.
 *   <li>It takes over from each of them all that is newer than the last moments of which its own log tells. Whatever
 *       was decided with its vote is among that: a majority had it.
 * </ol>
 *
 * Others that lost their power as well answer nevertheless, or all would wait for each other.
 */
public final class CatchUp {
    private static final Logger LOG = LoggerFactory.getLogger(CatchUp.class);

    /** After this it goes on with those that are there, and asks for no other page. */
    private static final long PATIENCE_NANOS = TimeUnit.SECONDS.toNanos(15);

    private static final long PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(50);
    private static final long BYTES_PER_SECOND_MAX = 1L << 30;

    private final RepairSeams seams;
    private final long sinceMicros;
    private final long settledNanos;
    private final long endNanos;

    /**
     * @param sinceMicros the stamp above which this member may lack something
     * @param operationNanos how long a call may be under way
     */
    public CatchUp(RepairSeams seams, long sinceMicros, long operationNanos) {
        this.seams = seams;
        this.sinceMicros = sinceMicros;
        long nowNanos = seams.clock().monotonicNanos();
        this.settledNanos = nowNanos + operationNanos;
        this.endNanos = nowNanos + operationNanos + PATIENCE_NANOS;
    }

    /**
     * Returns when that is done, or the time is over.
     *
     * @throws io.kvmesh.api.StoreException if the calling thread is interrupted
     */
    public void run() {
        Set<NodeId> missing = new TreeSet<>();
        do {
            seams.jobs().pause(PAUSE_NANOS);
            ClusterView view = seams.view().get();
            missing.clear();
            legs(view).stream()
                    .map(Leg::source)
                    .filter(source -> !view.isAlive(source))
                    .forEach(missing::add);
        } while (!isOver() && (!missing.isEmpty() || seams.clock().monotonicNanos() < settledNanos));
        long cells = 0;
        for (MapDescriptor map : seams.engine().maps()) {
            cells += fetch(map);
        }
        if (missing.isEmpty() && !isOver()) {
            LOG.info("After a loss of power {} cells were compared with the other replicas", cells);
        } else {
            LOG.warn(
                    "After a loss of power this member goes on without all other replicas; silent are {}. What it had"
                            + " acknowledged in the last moments may be missing until they are compared",
                    missing);
        }
    }

    private boolean isOver() {
        return seams.clock().monotonicNanos() >= endNanos;
    }

    /** What each other replica has of the partitions that this member holds. */
    private static List<Leg> legs(ClusterView view) {
        Ring ring = view.counting();
        List<KeySpan> held = new ArrayList<>();
        for (int partition = 0; partition < ring.partitioner().partitions(); partition++) {
            if (ring.replicasOf(partition).contains(view.self())) {
                held.add(KeySpan.ofPartitions(partition, partition));
            }
        }
        return RepairPlan.of(held, view.self(), ring, Set.of()).legs();
    }

    /** Begins anew where the ring changes meanwhile. */
    private long fetch(MapDescriptor map) {
        while (true) {
            ClusterView view = seams.view().get();
            List<Leg> legs = legs(view).stream()
                    .filter(leg -> view.isAlive(leg.source()))
                    .toList();
            RangeFetch fetch = new RangeFetch(seams, view.epoch(), map, legs, BYTES_PER_SECOND_MAX).since(sinceMicros);
            try {
                while (!fetch.isDone() && !isOver()) {
                    fetch.fetchPage();
                }
                return fetch.cells();
            } catch (KvException e) {
                LOG.debug("Map '{}' is asked for again: {}", map.name(), e.getMessage());
            }
            seams.jobs().pause(PAUSE_NANOS);
        }
    }
}
