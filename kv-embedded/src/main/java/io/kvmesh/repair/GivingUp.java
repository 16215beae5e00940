package io.kvmesh.repair;

import io.kvmesh.api.KvException;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.ring.Ring;
import io.kvmesh.ring.RingState;
import io.kvmesh.runtime.Job;
import java.util.BitSet;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Gives up partitions that the ring does not give to this member any more, or never did: hands over to their replicas
 * what is stored of them here, then drops it. Guarded by its own monitor; a job does the work, one partition after the
 * other.
 *
 * <ol>
 *   <li>With every new state of the ring, and now and then, look of which such partitions anything is stored. That is
 *       all there is to remember, so a restart goes on where it was.
 *   <li>Hand over one after the other, see {@link HandOver}. While the ring is switched but still written to as before,
 *       those that this member is about to lose are handed over, too, and dropped when the change is over.
 *   <li>Drop at once all that were handed over, if the ring has not given them to this member meanwhile.
 *   <li>What could not be handed over is tried again after a pause.
 * </ol>
 *
 * What is gained is not dropped: before a member takes over a state of the ring that gives it partitions, it asks this
 * to {@link #makeWay}.
 */
public final class GivingUp {
    private static final Logger LOG = LoggerFactory.getLogger(GivingUp.class);
    private static final long RETRY_NANOS_MIN = TimeUnit.SECONDS.toNanos(2);
    private static final long RETRY_NANOS_MAX = TimeUnit.SECONDS.toNanos(30);
    private static final long LOOK_NANOS = TimeUnit.MINUTES.toNanos(10);
    private static final long WRITES_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

    private final RepairSeams seams;
    private final RepairHistory history;
    private final Supplier<HandOver.Origin> origin;
    private final Runnable onNothingLeft;
    private final Job job;
    /** What was handed over and is still stored. */
    private final BitSet handed = new BitSet();
    /** What all replicas have that were alive, while others were not. */
    private final BitSet offered = new BitSet();

    private int aliveCount;
    private @Nullable RingEpoch offeredAt;
    /** What the present pass is still to hand over. */
    private BitSet toHand = new BitSet();

    private boolean dropping;

    private long retryNanos = RETRY_NANOS_MIN;
    private @Nullable RingEpoch viewedAt;
    /** The state of the ring under which a look found nothing. */
    private @Nullable RingEpoch nothingLeftAt;
    /** The state of the ring under which nothing may be dropped, since the next one may give something. */
    private @Nullable RingEpoch wayMadeAt;

    private long pushed;
    private long withheld;
    /** Why something could not be given up in this pass, and in the one before. */
    private @Nullable String obstacle;

    private @Nullable String lastObstacle;

    /**
     * @param origin where this member has from what it gives up
     * @param onNothingLeft told in the background, whenever a look found nothing that is to be given up
     */
    public GivingUp(
            RepairSeams seams, RepairHistory history, Supplier<HandOver.Origin> origin, Runnable onNothingLeft) {
        this.seams = seams;
        this.history = history;
        this.origin = origin;
        this.onNothingLeft = onNothingLeft;
        this.job = seams.jobs().add("giving up partitions", this::pass);
    }

    /** Looks for something to give up if the ring changed. To be called for every view, after it was published. */
    public void onView(ClusterView current) {
        synchronized (this) {
            if (current.epoch().equals(viewedAt)) {
                return;
            }
            viewedAt = current.epoch();
            retryNanos = RETRY_NANOS_MIN;
            // What is written from here on was not handed over.
            handed.andNot(keptBy(current));
        }
        job.runSoon();
    }

    /**
     * Whether it is certain that nothing is stored here that a state of the ring does not give to this member. Reads no
     * disk.
     */
    public boolean isNothingLeft(RingEpoch state) {
        if (seams.engine().maps().isEmpty()) {
            return true;
        }
        synchronized (this) {
            return state.equals(nothingLeftAt);
        }
    }

    /**
     * Nothing is dropped from here on until there is another view.
     *
     * @return false if something is being dropped; then this is to be called again
     */
    public synchronized boolean makeWay() {
        wayMadeAt = seams.view().get().epoch();
        return !dropping;
    }

    /** What is being given up, for people; empty if nothing is. */
    public synchronized Optional<String> progress() {
        int left = handed.cardinality() + toHand.cardinality();
        if (left == 0 && lastObstacle == null) {
            return Optional.empty();
        }
        String reason = lastObstacle == null ? "" : "; it waits: " + lastObstacle;
        return Optional.of("giving up partitions, " + toHand.cardinality() + " to hand over and " + handed.cardinality()
                + " to drop, " + pushed + " cells that others lacked and " + withheld
                + " withheld so far" + reason);
    }

    /** Why this member cannot hand over what it has from another ring; empty if nothing is in the way. */
    public synchronized Optional<String> hindrance() {
        return Optional.ofNullable(lastObstacle)
                .filter(reason -> origin.get() == HandOver.Origin.OTHER_RING)
                .map("it cannot hand over what it has from another ring: "::concat);
    }

    /** Gives up what there is. Tells when to look again. */
    private long pass() {
        ClusterView view = seams.view().get();
        // Asked after the view was read: a write that was admitted under an older state must be seen by whoever looks.
        if (!seams.replica().fence().olderWritesAreIn()) {
            return WRITES_PAUSE_NANOS;
        }
        boolean dropped = false;
        try {
            BitSet found = look(view);
            List<MapDescriptor> aside = found.isEmpty() || origin.get() == HandOver.Origin.THIS_RING
                    ? List.of()
                    : MapExchange.contradicted(seams);
            for (int partition = nextToHand(); partition >= 0; partition = nextToHand()) {
                handOver(partition, aside);
            }
            dropped = !found.isEmpty() && drop();
        } catch (KvException e) {
            hindered(String.valueOf(e.getMessage()));
        }
        long pauseNanos = endPass();
        // To see that nothing came meanwhile.
        return dropped ? 0 : pauseNanos;
    }

    private synchronized void hindered(String reason) {
        obstacle = reason;
    }

    /** What is stored here and is not this member's. */
    private BitSet look(ClusterView view) {
        if (view.ring().members().isEmpty()) {
            return new BitSet();
        }
        forgetOffers(view);
        BitSet strange = keptBy(view);
        strange.flip(0, view.ring().partitioner().partitions());
        BitSet found = StoredPartitions.find(seams.engine(), strange);
        synchronized (this) {
            handed.and(found);
            toHand = (BitSet) found.clone();
            toHand.andNot(handed);
            nothingLeftAt = found.isEmpty() ? view.epoch() : null;
        }
        if (found.isEmpty()) {
            onNothingLeft.run();
        } else {
            LOG.info("{} partitions are stored here that the ring gives to others: they are given up", found);
        }
        return found;
    }

    /** Others are there by now, or replicas. */
    private synchronized void forgetOffers(ClusterView view) {
        if (view.aliveCount() != aliveCount || !view.epoch().equals(offeredAt)) {
            aliveCount = view.aliveCount();
            offeredAt = view.epoch();
            offered.clear();
        }
    }

    /** What a ring gives to this member, whatever has to be done for it yet. What it is losing is not of these. */
    private static BitSet keptBy(ClusterView view) {
        RingState state = view.ringState();
        boolean gains = state != null && state.phase() == RingState.Phase.STREAMING;
        Ring other = view.otherRing();
        BitSet kept = new BitSet();
        for (int partition = 0; partition < view.ring().partitioner().partitions(); partition++) {
            boolean has = view.ring().replicasOf(partition).contains(view.self());
            boolean gets = gains && other != null && other.replicasOf(partition).contains(view.self());
            kept.set(partition, has || gets);
        }
        return kept;
    }

    /** Negative if that was all. */
    private synchronized int nextToHand() {
        return toHand.nextSetBit(0);
    }

    private void handOver(int partition, List<MapDescriptor> aside) {
        NodeId absent = absentReplica(partition);
        HandOver.Result result = absent == null || isToBeOffered(partition)
                ? HandOver.run(seams, history, partition, origin.get(), aside)
                : HandOver.Result.failed("member " + absent + " is not alive");
        synchronized (this) {
            toHand.clear(partition);
            pushed += result.pushed();
            withheld += result.withheld();
            if (result.withTheLiving()) {
                offered.set(partition);
            }
            if (result.failure() != null) {
                obstacle = "partition " + partition + ": " + result.failure();
            } else if (!keptBy(seams.view().get()).get(partition)) {
                handed.set(partition);
            }
        }
        if (result.withheld() > 0) {
            LOG.info(
                    "{} cells of partition {} are not handed over: others may have forgotten their deletion",
                    result.withheld(),
                    partition);
        }
    }

    /** It is given at once to those who are there, and to all of them when all are. */
    private synchronized boolean isToBeOffered(int partition) {
        return !offered.get(partition);
    }

    private @Nullable NodeId absentReplica(int partition) {
        ClusterView view = seams.view().get();
        for (NodeId replica : view.ring().replicasOf(partition)) {
            if (!view.isAlive(replica)) {
                return replica;
            }
        }
        return null;
    }

    /** Whether anything was dropped. */
    private boolean drop() {
        BitSet dropped = beginDrop();
        if (dropped.isEmpty()) {
            return false;
        }
        try {
            if (!StoredPartitions.drop(seams, dropped, () -> !isToStop())) {
                return false;
            }
        } finally {
            synchronized (this) {
                dropping = false;
            }
        }
        dropped.stream().forEach(partition -> history.forget(partition, partition));
        LOG.info("The partitions {} were handed over and are dropped", dropped);
        synchronized (this) {
            handed.andNot(dropped);
        }
        return true;
    }

    /** The next state of the ring does not wait for a long drop. */
    private synchronized boolean isToStop() {
        return seams.view().get().epoch().equals(wayMadeAt);
    }

    private synchronized BitSet beginDrop() {
        ClusterView view = seams.view().get();
        BitSet dropped = new BitSet();
        if (view.epoch().equals(wayMadeAt)) {
            return dropped;
        }
        dropped.or(handed);
        handed.stream().filter(partition -> view.holds(partition)).forEach(dropped::clear);
        dropping = !dropped.isEmpty();
        return dropped;
    }

    /** Tells after how long another pass is due. */
    private synchronized long endPass() {
        boolean waits = obstacle != null || !handed.isEmpty();
        if (obstacle != null && !obstacle.equals(lastObstacle)) {
            LOG.info("Partitions cannot be given up yet: {}", obstacle);
        }
        lastObstacle = obstacle;
        obstacle = null;
        long pauseNanos = waits ? retryNanos : LOOK_NANOS;
        retryNanos = waits ? Math.min(RETRY_NANOS_MAX, 2 * retryNanos) : RETRY_NANOS_MIN;
        return pauseNanos;
    }
}
