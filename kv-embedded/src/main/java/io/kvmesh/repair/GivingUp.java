package io.kvmesh.repair;

import io.kvmesh.api.KvException;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.ring.Ring;
import io.kvmesh.ring.RingState;
import io.kvmesh.runtime.Job;
import java.util.BitSet;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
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
 *   <li>Find those that their replicas have already, see {@link HandOverCheck}, and hand over the others one by one,
 *       see {@link HandOver}. While the ring is switched but still written to as before, those that this member is
 *       about to lose are handed over, too, and dropped when the change is over. A write of siblings can succeed on
 *       this replica alone until then, so a store with such maps checks those partitions again.
 *   <li>Drop at once all that were handed over, if the ring has not given them to this member meanwhile.
 *   <li>What could not be handed over is tried again after a pause.
 * </ol>
 *
 * What is gained is not dropped: before a member takes over a state of the ring that gives it partitions, it asks this
 * to {@link #makeWay}.
 */
public final class GivingUp {
    private static final Logger LOG = LoggerFactory.getLogger(GivingUp.class);
    private static final long RETRY_NANOS_MIN = TimeUnit.MILLISECONDS.toNanos(250);
    private static final long RETRY_NANOS_MAX = TimeUnit.SECONDS.toNanos(30);
    private static final long LOOK_NANOS = TimeUnit.MINUTES.toNanos(10);
    private static final long WRITES_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

    private final RepairSeams seams;
    private final RepairHistory history;
    private final Runnable onNothingLeft;
    private final Runnable onDropEnded;
    private final Job job;
    /** What was handed over and is still stored. */
    private final BitSet handed = new BitSet();

    /** The partitions that still took writes here when the latest pass began. */
    private final BitSet writable = new BitSet();

    private boolean dropping;
    /** Whether the living replicas have got every partition since this member has last held any, in this ring. */
    private boolean offeredAll;

    private long retryNanos = RETRY_NANOS_MIN;
    private @Nullable RingEpoch viewedAt;
    /** The state of the ring under which a look found nothing. */
    private @Nullable RingEpoch nothingLeftAt;
    /** The state of the ring under which nothing may be dropped, since the next one may give something. */
    private @Nullable RingEpoch wayMadeAt;

    /** Used by the job only. */
    private Offers offers = new Offers(RingEpoch.NONE, 0, new BitSet());

    private Progress progress = new Progress(0, 0, 0, null);

    /**
     * Partitions that the living replicas got while others were down. They are not offered again until the ring or the
     * number of living members changes.
     */
    private record Offers(RingEpoch epoch, int aliveCount, BitSet partitions) {}

    /**
     * What people are told.
     *
     * @param toHand how many partitions the present pass is still to hand over
     * @param obstacle why the last pass could not give up everything
     */
    private record Progress(
            int toHand,
            long pushed,
            long withheld,
            @Nullable String obstacle) {}

    /**
     * @param onNothingLeft told in the background, whenever a look found nothing that is to be given up
     * @param onDropEnded told in the background when {@link #makeWay} is to be called again
     */
    public GivingUp(RepairSeams seams, RepairHistory history, Runnable onNothingLeft, Runnable onDropEnded) {
        this.seams = seams;
        this.history = history;
        this.onDropEnded = onDropEnded;
        this.onNothingLeft = onNothingLeft;
        this.job = seams.jobs().add("giving up partitions", this::pass);
    }

    /** Looks for something to give up if the ring changed. To be called for every view, after it was published. */
    public void onView(ClusterView current) {
        synchronized (this) {
            if (current.epoch().equals(viewedAt)) {
                return;
            }
            offeredAll &=
                    viewedAt != null && viewedAt.lineage() == current.epoch().lineage();
            viewedAt = current.epoch();
            retryNanos = RETRY_NANOS_MIN;
            // What is written from here on was not handed over.
            BitSet kept = keptBy(current);
            handed.andNot(kept);
            offeredAll &= kept.isEmpty();
        }
        job.runSoon();
    }

    /**
     * Whether it is certain that nothing is stored here that a state of the ring does not give to this member. Reads no
     * disk.
     */
    public boolean isNothingLeft(RingEpoch state) {
        synchronized (this) {
            if (state.equals(nothingLeftAt)) {
                return true;
            }
        }
        // Last, since it lists all maps, and each write of siblings asks.
        return seams.engine().maps().isEmpty();
    }

    /** Whether this member holds no partition, and the living replicas have got all that it stores. */
    public synchronized boolean hasOfferedAll() {
        return offeredAll && (writable.isEmpty() || !seams.engine().siblings().hasMap());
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
        int left = handed.cardinality() + progress.toHand;
        if (left == 0 && progress.obstacle == null) {
            return Optional.empty();
        }
        String reason = progress.obstacle == null ? "" : "; it waits: " + progress.obstacle;
        return Optional.of("giving up partitions, " + progress.toHand + " to hand over and " + handed.cardinality()
                + " to drop, " + progress.pushed + " cells that others lacked and " + progress.withheld
                + " withheld so far" + reason);
    }

    /** Why this member cannot hand over what it has from another ring; empty if nothing is in the way. */
    public synchronized Optional<String> hindrance() {
        return Optional.ofNullable(progress.obstacle)
                .filter(reason -> origin() == HandOver.Origin.OTHER_RING)
                .map("it cannot hand over what it has from another ring: "::concat);
    }

    /** Gives up what there is. Tells when to look again. */
    private long pass() {
        ClusterView view = seams.view().get();
        // Asked after the view was read: a write that was admitted under an older state must be seen by whoever looks.
        if (!seams.replica().fence().olderWritesAreIn()) {
            return WRITES_PAUSE_NANOS;
        }
        noteWritable(view);
        boolean dropped = false;
        String obstacle = null;
        try {
            BitSet found = look(view);
            BitSet toHand = notHandedOf(found);
            List<MapDescriptor> aside = found.isEmpty() || origin() == HandOver.Origin.THIS_RING
                    ? List.of()
                    : MapExchange.contradicted(seams);
            aside.forEach(map -> seams.engine().droppedMaps().revoke(map));
            BitSet unoffered = (BitSet) toHand.clone();
            unoffered.andNot(offers.partitions);
            HandOverCheck check =
                    new HandOverCheck(seams, origin() == HandOver.Origin.THIS_RING ? unoffered : new BitSet());
            for (int partition : toHand.stream().toArray()) {
                String failure = handOver(partition, check, aside);
                obstacle = failure == null ? obstacle : "partition " + partition + ": " + failure;
            }
            toHand.andNot(offers.partitions);
            noteOffers(view, toHand);
            dropped = !found.isEmpty() && drop();
        } catch (KvException e) {
            obstacle = String.valueOf(e.getMessage());
        }
        long pauseNanos = endPass(obstacle);
        // To see that nothing came meanwhile.
        return dropped ? 0 : pauseNanos;
    }

    /** Forgets the hand-over of partitions that may have taken a write of siblings since. */
    private synchronized void noteWritable(ClusterView view) {
        BitSet closed = (BitSet) writable.clone();
        int partitions =
                view.ring().members().isEmpty() ? 0 : view.ring().partitioner().partitions();
        writable.clear();
        IntStream.range(0, partitions).filter(view::holds).forEach(writable::set);
        closed.andNot(writable);
        if (!closed.isEmpty() && seams.engine().siblings().hasMap()) {
            handed.andNot(closed);
            offeredAll = false;
        }
    }

    /** @param failed the partitions that the pass could not give to their living replicas */
    private synchronized void noteOffers(ClusterView began, BitSet failed) {
        ClusterView now = seams.view().get();
        offeredAll = failed.isEmpty()
                && !began.ring().members().isEmpty()
                && began.epoch().lineage() == now.epoch().lineage()
                && keptBy(began).isEmpty()
                && keptBy(now).isEmpty();
    }

    /** What is stored here and is not this member's. */
    private BitSet look(ClusterView view) {
        if (view.ring().members().isEmpty()) {
            return new BitSet();
        }
        if (view.aliveCount() != offers.aliveCount || !view.epoch().equals(offers.epoch)) {
            offers = new Offers(view.epoch(), view.aliveCount(), new BitSet());
        }
        BitSet strange = keptBy(view);
        strange.flip(0, view.ring().partitioner().partitions());
        BitSet found = StoredPartitions.find(seams.engine(), strange);
        synchronized (this) {
            handed.and(found);
            nothingLeftAt = found.isEmpty() ? view.epoch() : null;
        }
        if (found.isEmpty()) {
            onNothingLeft.run();
        } else {
            LOG.info("Handing over {} partitions that the ring gives to other members", found.cardinality());
        }
        return found;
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

    private synchronized BitSet notHandedOf(BitSet found) {
        BitSet toHand = (BitSet) found.clone();
        toHand.andNot(handed);
        progress = new Progress(toHand.cardinality(), progress.pushed, progress.withheld, progress.obstacle);
        return toHand;
    }

    private HandOver.Origin origin() {
        return seams.view().get().isMerging() ? HandOver.Origin.OTHER_RING : HandOver.Origin.THIS_RING;
    }

    /** The living replicas get a partition at once, and all get it when all live. Returns why it must stay, or null. */
    private @Nullable String handOver(int partition, HandOverCheck check, List<MapDescriptor> aside) {
        String absent = HandOver.absent(seams.view().get(), partition);
        HandOver.Result result = absent == null || !offers.partitions.get(partition)
                ? check.resultOf(partition).orElseGet(() -> HandOver.run(seams, history, partition, origin(), aside))
                : HandOver.Result.failed(absent);
        if (result.withTheLiving()) {
            offers.partitions.set(partition);
        }
        synchronized (this) {
            progress = new Progress(
                    progress.toHand - 1,
                    progress.pushed + result.pushed(),
                    progress.withheld + result.withheld(),
                    progress.obstacle);
            if (result.failure() == null && !keptBy(seams.view().get()).get(partition)) {
                handed.set(partition);
            }
        }
        if (result.withheld() > 0) {
            LOG.info(
                    "{} cells of partition {} are not handed over: others may have forgotten their deletion",
                    result.withheld(),
                    partition);
        }
        return result.failure();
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
            onDropEnded.run();
        }
        dropped.stream().forEach(partition -> history.forget(partition, partition));
        LOG.info("Handed over and dropped {} partitions", dropped.cardinality());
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
        dropped.andNot(writable);
        handed.stream().filter(partition -> view.holds(partition)).forEach(dropped::clear);
        dropping = !dropped.isEmpty();
        return dropped;
    }

    /** Tells after how long another pass is due. */
    private synchronized long endPass(@Nullable String obstacle) {
        boolean waits = obstacle != null || !handed.isEmpty();
        if (obstacle != null && !obstacle.equals(progress.obstacle)) {
            LOG.info("Partitions cannot be given up yet: {}", obstacle);
        }
        progress = new Progress(progress.toHand, progress.pushed, progress.withheld, obstacle);
        long pauseNanos = waits ? retryNanos : LOOK_NANOS;
        retryNanos = waits ? Math.min(RETRY_NANOS_MAX, 2 * retryNanos) : RETRY_NANOS_MIN;
        return pauseNanos;
    }
}
