package io.kvmesh.storage;

import io.kvmesh.api.StoreClosedException;
import io.kvmesh.api.StoreReadOnlyException;
import io.kvmesh.runtime.Clock;
import io.kvmesh.runtime.FileSystem;
import io.kvmesh.runtime.Invariants;
import io.kvmesh.runtime.Job;
import io.kvmesh.runtime.Lane;
import io.kvmesh.runtime.Scheduler;
import io.kvmesh.storage.log.CommitLog;
import io.kvmesh.storage.log.LogPosition;
import io.kvmesh.storage.memtable.Memtable;
import io.kvmesh.storage.memtable.Memtable.MemtableScan;
import io.kvmesh.storage.sstable.BlockCache;
import io.kvmesh.storage.sstable.TableReader;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.LongAdder;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes waiting memtables to SSTables, one at a time, on the flush lane or in the thread of who asks. Safe for any
 * thread.
 *
 * <ol>
 *   <li>{@link TableSink} writes the table under a temporary name, syncs and renames it, and syncs its directory.
 *   <li>One edit of the manifest adds the table and moves the map's flushed position.
 *   <li>The table takes the memtable's place for readers.
 *   <li>When older log segments are needed by no map any more, the manifest says so, and they are deleted.
 * </ol>
 *
 * While callers are active, the lane pauses within step 1. Replicas fill their memtables at the same time, and a flush
 * at full speed would take a processor from callers on all of them. Whoever needs the table finishes it at once.
 *
 * <p>Before step 2 nothing is lost when it fails: memtable and log are still there. An error, as for lack of memory, is
 * no failure of the disk: the flush is tried again.
 */
final class Flusher {
    private static final Logger LOG = LoggerFactory.getLogger(Flusher.class);

    /** A map has too many memtables that wait. */
    private static final long NOT_SET_ASIDE = -1;
    /** How long to wait after an error before the next attempt. */
    private static final long RETRY_NANOS = 1_000_000_000L;

    /** Takes a fraction of a millisecond to write. */
    static final int STEP_BYTES = 128 * 1024;

    /** A flush pauses for so many times what its step took. */
    private static final int PAUSE_FOR_CALLERS = 6;

    private static final long PAUSE_NANOS_MAX = 5_000_000L;

    /** A table that the manifest has, of a memtable that readers still look into. */
    private record Written(MapStore map, Memtable memtable, TableReader table) {}

    private final FileSystem files;
    private final Clock clock;
    private final MemtableBudget budget;
    private final LongSupplier callerActivity;
    private final TableFiles tableFiles;
    private final BlockCache cache;
    private final Manifest manifest;
    private final MapRegistry maps;
    private final ReadOnlyLatch latch;
    private final ReentrantLock appendLock;
    private final ReentrantLock flushLock = new ReentrantLock();
    private final Job flushing;
    private final LongAdder flushes = new LongAdder();
    private final LongAdder flushedBytes = new LongAdder();
    private final Runnable whenFlushed;
    /** Tells a running flush to end early. */
    private volatile boolean closing;
    /** Guarded by the flush lock. */
    private boolean closed;
    /** The table that is being written, or has paused. Guarded by the flush lock. */
    private @Nullable Flush begun;

    /** What an error has kept from taking its memtable's place. Guarded by the flush lock. */
    private @Nullable Written written;
    /** Absent while the log is recovered, when no segment may be dropped yet. */
    private volatile @Nullable CommitLog log;

    /** @param opening has its files, cache, manifest, maps and budget by now */
    Flusher(StorageOpening opening, StorageConfig config, Clock clock, Scheduler scheduler, Runnable whenFlushed) {
        this.files = opening.files;
        this.clock = clock;
        this.budget = opening.budget;
        this.callerActivity = opening::callerActivity;
        this.tableFiles = TableFiles.in(config.directory());
        this.cache = opening.cache;
        this.manifest = opening.manifest;
        this.maps = opening.maps;
        this.latch = opening.latch;
        this.appendLock = opening.appendLock;
        this.whenFlushed = whenFlushed;
        this.flushing = scheduler.job(Lane.FLUSH, "flushing memtables", RETRY_NANOS, this::run);
    }

    /** From now on log segments are dropped when no map needs them. */
    void attach(CommitLog started) {
        log = started;
    }

    /** Sees to it that waiting memtables are flushed soon. */
    void schedule() {
        flushing.runSoon();
    }

    private long run() {
        try {
            if (!closing) {
                return flushWaiting(Long.MAX_VALUE, true);
            }
        } catch (StoreReadOnlyException | StoreClosedException e) {
            // The store knows already, and the memtables are still in the log.
            LOG.debug("A flush ends early", e);
        }
        return Job.WHEN_ASKED;
    }

    /**
     * Writes all memtables that wait, in the calling thread, and drops the log that is then not needed.
     *
     * @throws StoreReadOnlyException if that fails, or failed before
     */
    void flushWaiting() {
        flushWaiting(Long.MAX_VALUE, false);
    }

    /**
     * As {@link #flushWaiting()}, but only memtables that end at this position of the log or before.
     *
     * @return after how many nanoseconds to go on; {@link Job#WHEN_ASKED} if all is done
     */
    private long flushWaiting(long positionMax, boolean mayPause) {
        flushLock.lock();
        try {
            if (closed) {
                throw new StoreClosedException("the store was closed");
            }
            StoreReadOnlyException refusal = latch.refusal();
            if (refusal != null) {
                discardBegun(refusal);
                throw refusal;
            }
            long pauseNanos = mayPause ? writeUntilPause() : 0;
            if (pauseNanos > 0) {
                dropLog();
                return pauseNanos;
            }
            flushAll(positionMax);
            return Job.WHEN_ASKED;
        } catch (StoreReadOnlyException | StoreClosedException e) {
            throw e;
        } catch (IOException | RuntimeException e) {
            throw latch.close("writing a memtable to disk", e);
        } finally {
            flushLock.unlock();
        }
    }

    /** Returns how long to pause; 0 if the records of the oldest memtable of a map are written, or none waits. */
    private long writeUntilPause() throws IOException {
        replaceMemtable();
        for (MapStore map : maps.all()) {
            List<Memtable> waiting = map.view().waiting();
            if (begun == null && !waiting.isEmpty()) {
                begun = new Flush(map, waiting.get(waiting.size() - 1));
            }
        }
        Flush flush = begun;
        long pauseNanos = 0;
        while (flush != null && pauseNanos == 0) {
            long beganNanos = clock.monotonicNanos();
            if (!flush.write(STEP_BYTES)) {
                break;
            }
            if (flush.mayPause()) {
                pauseNanos = Math.min(PAUSE_NANOS_MAX, PAUSE_FOR_CALLERS * (clock.monotonicNanos() - beganNanos));
            }
        }
        return pauseNanos;
    }

    private void discardBegun(Throwable reason) {
        Flush flush = begun;
        begun = null;
        if (flush != null) {
            flush.sink.discard(reason);
        }
    }

    private void flushAll(long positionMax) throws IOException {
        replaceMemtable();
        if (begun != null) {
            finish(begun);
        }
        for (MapStore map : maps.all()) {
            List<Memtable> waiting = map.view().waiting();
            for (int i = waiting.size() - 1; i >= 0; i--) {
                if (waiting.get(i).sealedPosition() <= positionMax) {
                    begun = new Flush(map, waiting.get(i));
                    finish(begun);
                }
            }
        }
        dropLog();
    }

    /**
     * Writes all that the memtables of all maps hold to tables, and then looks at these before anything later is added:
     * what they hold is what the log held at one position.
     */
    <T> T flushAllThen(Supplier<T> look) {
        flushLock.lock();
        try {
            long position = setAllAside();
            while (position == NOT_SET_ASIDE) {
                flushWaiting();
                position = setAllAside();
            }
            flushWaiting(position, false);
            return look.get();
        } finally {
            flushLock.unlock();
        }
    }

    /** See {@link WriteResumption}. Nothing is appended meanwhile, since the store is read-only. */
    void writeAllAnew() throws IOException {
        flushLock.lock();
        try {
            if (closing) {
                throw new StoreClosedException("the store was closed");
            }
            discardBegun(new IOException("no open file is trusted after a failure of the disk"));
            manifest.renew();
            flushAll(Long.MAX_VALUE);
            Invariants.check(setAllAside() != NOT_SET_ASIDE, "no memtable waits after a flush of all");
            flushAll(Long.MAX_VALUE);
            Objects.requireNonNull(log).renew();
            dropLog();
        } finally {
            flushLock.unlock();
        }
    }

    /** The log position at which the memtables of all maps were set aside together, if they could be. */
    private long setAllAside() {
        CommitLog present = Objects.requireNonNull(log);
        appendLock.lock();
        try {
            for (MapStore map : maps.all()) {
                if (!map.view().active().isEmpty() && !map.canRotate()) {
                    return NOT_SET_ASIDE;
                }
            }
            long position = present.endPosition();
            maps.all().stream().filter(MapStore::canRotate).forEach(map -> map.rotate(position));
            return position;
        } finally {
            appendLock.unlock();
        }
    }

    private void finish(Flush flush) throws IOException {
        MapStore map = flush.map;
        Memtable memtable = flush.memtable;
        TableReader table = flush.finish();
        Written added = null;
        try {
            List<ManifestItem> items = new ArrayList<>(ManifestItem.added(table));
            items.add(new ManifestItem.Flushed(map.descriptor().id(), memtable.sealedPosition()));
            Written next = new Written(map, memtable, table);
            manifest.edit(items);
            added = next;
        } finally {
            written = added;
            if (added == null) {
                // The file stays: whether the manifest has it is not known.
                table.release();
            }
        }
        replaceMemtable();
        flushes.increment();
        flushedBytes.add(table.sizeBytes());
        whenFlushed.run();
    }

    /** Lets readers look into the table that was written last, and not into its memtable any more. */
    private void replaceMemtable() {
        Written present = written;
        if (present == null) {
            return;
        }
        appendLock.lock();
        try {
            present.map.flushed(present.memtable, present.table);
            written = null;
        } finally {
            appendLock.unlock();
        }
    }

    /** The table of one memtable while it is written. After a failure nothing is left of it. */
    private final class Flush {
        final MapStore map;
        final Memtable memtable;
        final TableSink sink;
        private final MemtableScan records;
        private final long bytesAtFirst = budget.totalBytes();
        private long activity = callerActivity.getAsLong();
        private int recordsWritten;

        Flush(MapStore map, Memtable memtable) {
            this.map = map;
            this.memtable = memtable;
            this.records = memtable.scanBeforeRelease();
            this.sink = new TableSink(
                    files,
                    tableFiles,
                    manifest,
                    cache,
                    map.tableOptions(),
                    map.descriptor().id());
        }

        /** Writes records until their bytes reach a bound. False if there are no more. */
        boolean write(long bytesMax) throws IOException {
            try {
                long bytes = 0;
                while (bytes < bytesMax && records.next()) {
                    if (closing) {
                        throw new StoreClosedException("the store was closed during a flush");
                    }
                    sink.add(records.record());
                    bytes += records.record().keyLength() + records.record().valueLength() + Long.BYTES;
                    recordsWritten++;
                }
                return bytes >= bytesMax;
            } catch (Throwable e) {
                discardBegun(e);
                throw e;
            }
        }

        /**
         * Whether callers were active since the last question, and nothing presses. The flush keeps twice the pace of
         * the writers, so its pauses do not get them throttled.
         */
        boolean mayPause() {
            long before = activity;
            activity = callerActivity.getAsLong();
            double freedBytes = (double) memtable.bytes() * recordsWritten / memtable.count();
            return activity != before
                    && budget.waitingBytes() == memtable.bytes()
                    && 2.0 * (budget.totalBytes() - bytesAtFirst) < freedBytes;
        }

        TableReader finish() throws IOException {
            write(Long.MAX_VALUE);
            try {
                TableReader table = sink.finish().get(0);
                begun = null;
                return table;
            } catch (Throwable e) {
                discardBegun(e);
                throw e;
            }
        }
    }

    /** States which segments of the log there are, and drops those that no memtable needs. */
    private void dropLog() throws IOException {
        CommitLog present = log;
        if (present == null) {
            return;
        }
        int floor;
        int newest;
        int oldest;
        appendLock.lock();
        try {
            long needed = present.endPosition();
            for (MapStore map : maps.all()) {
                needed = Math.min(needed, map.oldestNeededPosition());
            }
            floor = LogPosition.segmentId(needed);
            newest = LogPosition.segmentId(present.endPosition());
            oldest = present.oldestSegmentId();
        } finally {
            appendLock.unlock();
        }
        if (newest > manifest.logExtent().newestKnown()) {
            // Should the process be killed, the next opening misses the segment if it is missing.
            manifest.edit(new ManifestItem.LogBegun(newest));
        }
        if (floor > oldest) {
            manifest.edit(new ManifestItem.LogFloor(floor));
            present.dropBefore(floor);
        }
    }

    long flushes() {
        return flushes.sum();
    }

    long flushedBytes() {
        return flushedBytes.sum();
    }

    /** Ends a running flush early and waits for it; later ones end at once. */
    void close() {
        closing = true;
        flushLock.lock();
        try {
            closed = true;
            discardBegun(new StoreClosedException("the store was closed during a flush"));
        } finally {
            flushLock.unlock();
        }
    }
}
