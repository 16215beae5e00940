package io.kvmesh.repair;

import io.kvmesh.api.KvException;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.model.KeySpan;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.ring.RingState;
import io.kvmesh.runtime.Job;
import io.kvmesh.storage.Damages.Damage;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Repairs damaged tables from the other replicas, one after the other, in the background. Guarded by its own monitor.
 *
 * <ol>
 *   <li>Every few seconds, look whether a table is damaged, and find out between which keys.
 *   <li>Fetch these keys from <em>all</em> other replicas of their partitions, and store what they have as any write.
 *       When one of them is down, wait for it and go on where it stopped; but not for one of whom an operator vouches
 *       that it will not be back. When one is damaged itself, what it can read is all that it ever had beside what it
 *       is waiting for itself. In a map with siblings the fetched cells are joined with what can be read here.
 *   <li>Replace the table by one without what is damaged. Only then do reads of these keys succeed here again: an
 *       earlier one could miss what only a replica has that was not asked yet.
 * </ol>
 *
 * Nothing of this needs to be remembered: a damaged block is found again after a restart, and the manifest knows of
 * tables that are lost.
 */
public final class DamageRepair {
    private static final Logger LOG = LoggerFactory.getLogger(DamageRepair.class);
    private static final long LOOK_NANOS = TimeUnit.SECONDS.toNanos(5);
    static final long PAUSE_NANOS_MIN = TimeUnit.SECONDS.toNanos(1);
    static final long PAUSE_NANOS_MAX = TimeUnit.SECONDS.toNanos(60);
    /** A repair that waited so often for the same page lets another table have its turn. */
    private static final int TRIES_MAX = 8;

    private final RepairSeams seams;
    private final Job job;
    private final Map<Damage, String> obstacles = new HashMap<>();
    /** The number of the table that had its turn last. */
    private long lastTableId;

    public DamageRepair(RepairSeams seams) {
        this.seams = seams;
        this.job = seams.jobs().add("repairing damaged tables", this::repairNext);
    }

    /** Begins to look for damage. Once, when this member is in the ring. */
    public void start() {
        job.runSoon();
    }

    /** What keeps a table from being repaired; null if nothing does as far as is known. */
    public synchronized @Nullable String obstacle(Damage damage) {
        return obstacles.get(damage);
    }

    /** Repairs a table, or as much of it as its turn allows. Tells when the next turn is. */
    private long repairNext() {
        Damage damage = choose(seams.engine().damages().all());
        if (damage == null) {
            return LOOK_NANOS;
        }
        List<KeySpan> spans = seams.engine().damages().spans(damage);
        MapDescriptor map = seams.engine().map(damage.map());
        if (spans.isEmpty() || map == null) {
            return PAUSE_NANOS_MIN;
        }
        RingEpoch epoch = seams.view().get().epoch();
        RepairPlan plan = plan(spans);
        if (!plan.unheld().isEmpty()) {
            setObstacle(
                    damage,
                    "no other member holds partition " + plan.unheld().first()
                            + "; Admin.giveUpDamaged() gives up what cannot be read");
            return LOOK_NANOS;
        }
        return new Attempt(damage, epoch, map, spans, plan).repair();
    }

    /** The damaged table whose turn it is: with the next number, or else the first one. */
    private synchronized @Nullable Damage choose(List<Damage> damages) {
        obstacles.keySet().retainAll(damages);
        Damage first = null;
        Damage next = null;
        for (Damage damage : damages) {
            first = first == null || damage.tableId() < first.tableId() ? damage : first;
            if (damage.tableId() > lastTableId && (next == null || damage.tableId() < next.tableId())) {
                next = damage;
            }
        }
        Damage chosen = next != null ? next : first;
        lastTableId = chosen == null ? 0 : chosen.tableId();
        return chosen;
    }

    /** The partitions of which no other member has any of these keys, so that they would wait for ever. */
    public BitSet beyondRepair(List<KeySpan> spans) {
        BitSet partitions = new BitSet();
        plan(spans).unheld().forEach(partitions::set);
        return partitions;
    }

    private RepairPlan plan(List<KeySpan> spans) {
        ClusterView current = seams.view().get();
        RingState state = current.ringState();
        Set<NodeId> removed = new TreeSet<>(state == null ? Set.of() : state.removed());
        // One that is back after all may be the only one that has what is damaged here.
        removed.removeIf(current::isAlive);
        return RepairPlan.of(spans, current.self(), current.ring(), removed);
    }

    private synchronized void setObstacle(Damage damage, String text) {
        if (!text.equals(obstacles.put(damage, text))) {
            LOG.info("The repair of table {} waits: {}", damage.tableId(), text);
        }
    }

    private synchronized void clearObstacle(Damage damage) {
        obstacles.remove(damage);
    }

    /** The repair of one table, up to its end or until others have their turn. */
    private final class Attempt {
        private final Damage damage;
        private final RingEpoch epoch;
        private final List<KeySpan> spans;
        private final RepairPlan plan;
        private final RangeFetch fetch;
        private long pauseNanos = PAUSE_NANOS_MIN;
        private int tries;
        private long cellsBefore;

        /** @param epoch the state of the ring that the plan is of, or an earlier one */
        Attempt(Damage damage, RingEpoch epoch, MapDescriptor map, List<KeySpan> spans, RepairPlan plan) {
            this.damage = damage;
            this.epoch = epoch;
            this.spans = List.copyOf(spans);
            this.plan = plan;
            this.fetch =
                    new RangeFetch(seams, epoch, map, plan.legs(), RepairSeams.BYTES_PER_SECOND_MAX).despiteLosses();
        }

        /** Tells when the next table has its turn. */
        long repair() {
            LOG.info(
                    "Table {} is repaired: {} spans of keys from {} legs",
                    damage.tableId(),
                    spans.size(),
                    plan.legs().size());
            boolean wasHeldUp = false;
            while (!isFetched()) {
                if (separateAllIfWritesRead() || (!wasHeldUp && separate(damage))) {
                    clearObstacle(damage);
                    return PAUSE_NANOS_MIN;
                }
                wasHeldUp = true;
                // In another state of the ring nobody answers what was asked by this one, and who was removed and came
                // back may be gone again.
                if (turnIsOver() || !seams.view().get().epoch().equals(epoch) || !isPlanned()) {
                    return PAUSE_NANOS_MIN;
                }
                seams.jobs().pause(pauseNanos);
                pauseNanos = Math.min(2 * pauseNanos, PAUSE_NANOS_MAX);
            }
            return replace();
        }

        /** Fetches as much as the other members give. */
        private boolean isFetched() {
            try {
                while (!fetch.isDone()) {
                    fetch.fetchPage();
                }
                return true;
            } catch (KvException e) {
                setObstacle(damage, String.valueOf(e.getMessage()));
                return false;
            }
        }

        /** With siblings or an index a write reads the present cell, so any damaged table of the map can block it. */
        private boolean separateAllIfWritesRead() {
            if (!seams.engine().rules(damage.map()).needsPresent()) {
                return false;
            }
            boolean isChanged = false;
            for (Damage each : seams.engine().damages().all()) {
                isChanged |= each.map().equals(damage.map()) && separate(each);
            }
            return isChanged;
        }

        /** Of two that wait for each other each gives at least what it can read. True if it is another table now. */
        private boolean separate(Damage table) {
            try {
                return seams.engine().damages().separate(table);
            } catch (KvException e) {
                LOG.warn("What can be read of table {} cannot be written anew", table.tableId(), e);
                return false;
            }
        }

        /** Whether other replicas than those of the plan may hold the keys by now. */
        private boolean isPlanned() {
            return plan(spans).equals(plan);
        }

        /** After so many tries without any cell while other tables wait. */
        private boolean turnIsOver() {
            if (fetch.cells() > cellsBefore) {
                cellsBefore = fetch.cells();
                tries = 0;
                pauseNanos = PAUSE_NANOS_MIN;
            }
            tries++;
            return tries > TRIES_MAX && seams.engine().damages().all().size() > 1;
        }

        private long replace() {
            try {
                if (!isPlanned()) {
                    setObstacle(damage, "the ring changed meanwhile");
                } else if (seams.engine().damages().replace(damage, spans)) {
                    clearObstacle(damage);
                    LOG.info("Table {} is repaired with {} cells of other replicas", damage.tableId(), fetch.cells());
                } else {
                    setObstacle(damage, "more of it was found to be damaged, or it is being merged");
                }
                return PAUSE_NANOS_MIN;
            } catch (KvException e) {
                LOG.warn("Table {} cannot be replaced; it is tried again", damage.tableId(), e);
                setObstacle(damage, "it cannot be replaced: " + e.getMessage());
                return LOOK_NANOS;
            }
        }
    }
}
