package io.kvmesh.repair;

import io.kvmesh.api.KvException;
import io.kvmesh.api.StreamInfo;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.metadata.NodeStore;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.ring.RingChange;
import io.kvmesh.ring.RingState;
import io.kvmesh.runtime.Job;
import java.util.BitSet;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Fetches the partitions that this member gains by a change of the ring, whenever there is one. Guarded by its own
 * monitor; the work is done by jobs.
 *
 * <p>Reads of these partitions still go to those who held them before, and all writes since the change began come here
 * as well. So when this member has what the others had, it has everything, and says so.
 */
public final class Bootstrap {
    /** The usual obstacle is a source that learns of the change a moment later. */
    private static final long PAUSE_NANOS_MIN = TimeUnit.MILLISECONDS.toNanos(10);

    private static final long PAUSE_NANOS_MAX = TimeUnit.SECONDS.toNanos(1);

    /** Other members may have a shorter gc grace: that of ephemeral members is an hour by default. */
    private static final long RECENT_MICROS_MAX = TimeUnit.MINUTES.toMicros(30);

    private final RepairSeams seams;
    private final long bytesPerSecondMax;
    private final long gcGraceMicros;
    private final Consumer<Consumer<NodeStore>> storeAccess;
    private final Consumer<RingEpoch> streamed;
    private final Runnable onRoomMade;
    private final Job fetching;
    private final Job makingRoom;
    private @Nullable GainRun run;
    private volatile long pauseNanos = PAUSE_NANOS_MIN;
    /** Where nothing is stored that may be older than a forgotten deletion, by a state of the ring. */
    private Room room = new Room(RingEpoch.NONE, new BitSet());
    /** What is being made; two that drop at once would begin each other's work anew, without end. */
    private @Nullable Room wantedRoom;

    private record Room(RingEpoch since, BitSet partitions) {}

    /**
     * @param bytesPerSecondMax how much of keys and values is fetched in a second
     * @param storeAccess runs something with the node store on the control lane, soon; never again when the store is
     *     closed
     * @param streamed told the state with which a change began for which all is fetched
     * @param onRoomMade told in the background when {@link #makeRoom} is to be called again
     */
    public Bootstrap(
            RepairSeams seams,
            long bytesPerSecondMax,
            long gcGraceMicros,
            Consumer<Consumer<NodeStore>> storeAccess,
            Consumer<RingEpoch> streamed,
            Runnable onRoomMade) {
        this.onRoomMade = onRoomMade;
        this.seams = seams;
        this.bytesPerSecondMax = bytesPerSecondMax;
        this.gcGraceMicros = gcGraceMicros;
        this.storeAccess = storeAccess;
        this.streamed = streamed;
        this.fetching = seams.jobs().add("fetching partitions", this::fetch);
        this.makingRoom = seams.jobs().add("making room for partitions", this::drop);
    }

    /**
     * Looks whether the ring changes such that this member gains something. To be called for every new view, on one
     * thread at a time.
     */
    public void onView(ClusterView current) {
        RingState state = current.ringState();
        RingChange change = current.ringChange();
        boolean streaming = state != null && state.phase() == RingState.Phase.STREAMING;
        GainRun next = null;
        if (state != null && change != null && streaming) {
            BitSet wanted = gained(current, change);
            next = wanted.isEmpty() ? null : gainRun(current, state.changeEpoch(), wanted);
        }
        replaceRun(next);
    }

    private void replaceRun(@Nullable GainRun next) {
        synchronized (this) {
            GainRun before = run;
            boolean same = before != null && next != null && before.epoch().equals(next.epoch());
            if (same) {
                return;
            }
            if (before != null) {
                before.cancel();
            }
            run = next;
            pauseNanos = PAUSE_NANOS_MIN;
        }
        if (next != null) {
            fetching.runSoon();
        }
    }

    private GainRun gainRun(ClusterView current, RingEpoch change, BitSet wanted) {
        int partitions = current.ring().partitioner().partitions();
        GainProgress progress = new GainProgress(change, partitions, storeAccess);
        return new GainRun(seams, change, wanted, progress, bytesPerSecondMax);
    }

    private long fetch() {
        GainRun current = currentRun();
        if (current == null) {
            return Job.WHEN_ASKED;
        }
        try {
            if (current.run()) {
                streamed.accept(current.epoch());
                current.cancel();
            }
            return Job.WHEN_ASKED;
        } catch (KvException e) {
            current.waitsFor(e);
            long dueNanos = pauseNanos;
            pauseNanos = Math.min(PAUSE_NANOS_MAX, 2 * dueNanos);
            return dueNanos;
        }
    }

    private static BitSet gained(ClusterView current, RingChange change) {
        BitSet gained = new BitSet();
        for (int partition = 0; partition < current.ring().partitioner().partitions(); partition++) {
            if (change.fetches(current.self(), partition)) {
                gained.set(partition);
            }
        }
        return gained;
    }

    /**
     * Drops what is stored here of partitions that the next state of the ring gives to this member: it may be older
     * than tombstones that the others have dropped. Recent cells of maps with siblings stay. So do all cells if all are
     * recent, since a drop rewrites every table, and no deletion of a recent cell has been forgotten.
     *
     * @param partitions none if all that is stored may stay
     * @return whether that is so, and nothing is being dropped any more; if not, this is to be called again
     */
    public boolean makeRoom(BitSet partitions) {
        RingEpoch now = seams.view().get().epoch();
        BitSet missing = (BitSet) partitions.clone();
        synchronized (this) {
            if (room.since().equals(now)) {
                missing.andNot(room.partitions());
            }
            if (wantedRoom == null
                    && (missing.isEmpty() || seams.engine().maps().isEmpty())) {
                return true;
            }
            wantedRoom = wantedRoom == null ? new Room(now, missing) : wantedRoom;
        }
        makingRoom.runSoon();
        return false;
    }

    /** Ends when there is another state of the ring: under that one the partitions may be written to. */
    private long drop() {
        Room wanted;
        synchronized (this) {
            wanted = wantedRoom;
        }
        if (wanted != null) {
            // The other half of gc grace allows for clocks that differ.
            long recentMicros = seams.clock().wallMicros() - Math.min(gcGraceMicros / 2, RECENT_MICROS_MAX);
            boolean dropped = !StoredPartitions.haveCellBefore(seams.engine(), wanted.partitions(), recentMicros)
                    || StoredPartitions.dropStale(
                            seams,
                            wanted.partitions(),
                            () -> seams.view().get().epoch().equals(wanted.since()));
            synchronized (this) {
                wantedRoom = null;
                if (dropped) {
                    room = room.since().equals(wanted.since()) ? room : new Room(wanted.since(), new BitSet());
                    room.partitions().or(wanted.partitions());
                }
            }
            onRoomMade.run();
        }
        return Job.WHEN_ASKED;
    }

    /** What is being fetched, for people; empty if nothing is. */
    public Optional<String> progress() {
        GainRun current = currentRun();
        return current == null ? Optional.empty() : current.progress();
    }

    /** How far that is. */
    public Optional<StreamInfo.Progress> streamProgress() {
        GainRun current = currentRun();
        return current == null ? Optional.empty() : current.streamProgress();
    }

    private synchronized @Nullable GainRun currentRun() {
        return run;
    }
}
