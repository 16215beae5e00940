package io.kvmesh.storage;

import io.kvmesh.api.CorruptDataException;
import io.kvmesh.runtime.Clock;
import io.kvmesh.storage.Compactor.Running;
import io.kvmesh.storage.sstable.TableReader;
import java.io.IOException;
import java.util.HashSet;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Rewrites tables at the wish of others: to drop partitions, in steps, to repair damage, and to merge all of a map.
 * Safe for any thread; one step or repair after the other, lest they give up each other's work.
 */
final class Rewrites {
    private static final Logger LOG = LoggerFactory.getLogger(Rewrites.class);

    private final Clock clock;
    private final MapRegistry maps;
    private final Compactor compactor;
    private final ReentrantLock lock = new ReentrantLock();
    private volatile PartitionDrops.Listener listener = new PartitionDrops.Listener() {};

    // Guarded by the lock, and empty unless partitions are being dropped:
    private @Nullable DroppedPartitions dropping;
    /** The rewriting of a table that goes on with the next step. */
    private @Nullable Running removal;
    /** Tables that may reach over these partitions, and have nothing of them. */
    private final Set<Long> clean = new HashSet<>();

    private final Set<Long> damagedOnce = new HashSet<>();
    /** Whether the listener waits for the end of a drop. */
    private boolean isAnnounced;

    Rewrites(Clock clock, MapRegistry maps, Compactor compactor) {
        this.clock = clock;
        this.maps = maps;
        this.compactor = compactor;
    }

    void listen(PartitionDrops.Listener newListener) {
        listener = newListener;
    }

    /** Whether {@link #dropSome} has begun with these, and has not ended. */
    boolean isDropping(DroppedPartitions dropped) {
        lock.lock();
        try {
            return dropped.isSameAs(dropping);
        } finally {
            lock.unlock();
        }
    }

    /**
     * Removes some of what tables have of some partitions, in the calling thread. A table that has other partitions,
     * too, is rewritten; merges that are under way and meet them are given up. What cannot be read of a damaged table
     * is dropped with its partitions, or else lost from then on, as it was before.
     *
     * @return how long to wait before this is to be called again, so that it is no faster than merges are to be; empty
     *     when tables have nothing of these partitions any more
     */
    OptionalLong dropSome(DroppedPartitions dropped) throws IOException {
        lock.lock();
        try {
            if (!dropped.isSameAs(dropping)) {
                stopDropping();
                dropping = dropped;
            }
            Running next = removal == null ? nextRemoval(dropped) : removal;
            if (next == null) {
                announceEnd(listener::onDropComplete);
                stopDropping();
                return OptionalLong.empty();
            }
            removal = next;
            if (!isAnnounced) {
                listener.beforeDrop();
                isAnnounced = true;
            }
            long beganNanos = clock.monotonicNanos();
            long bytes = remove(next);
            return OptionalLong.of(compactor.pauseNanos(bytes, clock.monotonicNanos() - beganNanos));
        } catch (IOException | RuntimeException e) {
            stopDropping();
            throw e;
        } finally {
            lock.unlock();
        }
    }

    /** What was dropped so far stays so. */
    void stopDropping() {
        lock.lock();
        try {
            announceEnd(listener::onDropInterrupted);
            if (removal != null) {
                compactor.giveUp(removal, new IOException("partitions are not dropped any more"));
            }
            removal = null;
            dropping = null;
            clean.clear();
            damagedOnce.clear();
        } finally {
            lock.unlock();
        }
    }

    private void announceEnd(Runnable announcement) {
        if (isAnnounced) {
            isAnnounced = false;
            announcement.run();
        }
    }

    /** One step. Of a table in which damage is met it takes another attempt, which expects that. */
    private long remove(Running merge) throws IOException {
        TableReader table = merge.job.inputs().iterator().next();
        try {
            long bytes = compactor.removeSome(merge, output -> clean.add(output.tableId()));
            removal = bytes > 0 ? merge : null;
            return bytes;
        } catch (CorruptDataException e) {
            removal = null;
            if (!table.isDamaged() || !damagedOnce.add(table.tableId())) {
                throw e;
            }
            LOG.warn(
                    "Dropping partitions of map '{}' met damage",
                    merge.job.map().descriptor().name(),
                    e);
            return 0;
        }
    }

    private @Nullable Running nextRemoval(DroppedPartitions dropped) throws IOException {
        for (MapStore map : maps.all()) {
            Running next = compactor.beginRemoval(map, dropped, clean);
            if (next != null) {
                return next;
            }
        }
        return null;
    }

    /** Merges all tables of a map in the calling thread. */
    void mergeAll(MapStore map) throws IOException {
        lock.lock();
        try {
            Running merge = compactor.beginAll(map);
            boolean more = merge != null;
            while (merge != null && more) {
                more = compactor.removeSome(merge, output -> {}) > 0;
            }
        } finally {
            lock.unlock();
        }
    }

    /** Rewrites one damaged table in the calling thread. */
    @FunctionalInterface
    interface Rewriting {
        boolean run() throws IOException;
    }

    /** Keeps merges and drops away from a table meanwhile. Returns false, too, if a merge has it. */
    boolean exclusively(TableReader table, Rewriting rewriting) throws IOException {
        lock.lock();
        try {
            if (!compactor.reserve(table)) {
                return false;
            }
            try {
                compactor.siblings().beforeLoss();
                return rewriting.run();
            } finally {
                compactor.release(table);
            }
        } finally {
            lock.unlock();
            compactor.schedule();
        }
    }
}
