package io.kvmesh.storage;

import io.kvmesh.api.StoreClosedException;
import io.kvmesh.api.StoreReadOnlyException;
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
 * Before step 2 nothing is lost when it fails: memtable and log are still there. An error, as for lack of memory, is no
 * failure of the disk: the flush is tried again.
 */
final class Flusher {
    private static final Logger LOG = LoggerFactory.getLogger(Flusher.class);

    /** A map has too many memtables that wait. */
    private static final long NOT_SET_ASIDE = -1;
    /** How long to wait after an error before the next attempt. */
    private static final long RETRY_NANOS = 1_000_000_000L;

    /** A table that the manifest has, of a memtable that readers still look into. */
    private record Written(MapStore map, Memtable memtable, TableReader table) {}

    private final FileSystem files;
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
    /** What an error has kept from taking its memtable's place. Guarded by the flush lock. */
    private @Nullable Written written;
    /** Absent while the log is recovered, when no segment may be dropped yet. */
    private volatile @Nullable CommitLog log;

    Flusher(
            FileSystem files,
            Scheduler scheduler,
            StorageConfig config,
            BlockCache cache,
            Manifest manifest,
            MapRegistry maps,
            ReadOnlyLatch latch,
            ReentrantLock appendLock,
            Runnable whenFlushed) {
        this.files = files;
        this.tableFiles = TableFiles.in(config.directory());
        this.cache = cache;
        this.manifest = manifest;
        this.maps = maps;
        this.latch = latch;
        this.appendLock = appendLock;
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
            if (!latch.isClosed() && !closing) {
                flushWaiting();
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
        flushWaiting(Long.MAX_VALUE);
    }

    /** As {@link #flushWaiting()}, but only memtables that end at this position of the log or before. */
    private void flushWaiting(long positionMax) {
        flushLock.lock();
        try {
            if (closed) {
                throw new StoreClosedException("the store was closed");
            }
            StoreReadOnlyException refusal = latch.refusal();
            if (refusal != null) {
                throw refusal;
            }
            flushAll(positionMax);
        } catch (StoreReadOnlyException | StoreClosedException e) {
            throw e;
        } catch (IOException | RuntimeException e) {
            throw latch.close("writing a memtable to disk", e);
        } finally {
            flushLock.unlock();
        }
    }

    private void flushAll(long positionMax) throws IOException {
        replaceMemtable();
        for (MapStore map : maps.all()) {
            List<Memtable> waiting = map.view().waiting();
            for (int i = waiting.size() - 1; i >= 0; i--) {
                if (waiting.get(i).sealedPosition() <= positionMax) {
                    flush(map, waiting.get(i));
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
            flushWaiting(position);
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

    private void flush(MapStore map, Memtable memtable) throws IOException {
        TableReader table = writeTable(map, memtable);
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

    private TableReader writeTable(MapStore map, Memtable memtable) throws IOException {
        TableSink sink = new TableSink(
                files,
                tableFiles,
                manifest,
                cache,
                map.tableOptions(),
                map.descriptor().id());
        try {
            MemtableScan records = memtable.scanBeforeRelease();
            while (records.next()) {
                if (closing) {
                    throw new StoreClosedException("the store was closed during a flush");
                }
                sink.add(records.record());
            }
            return sink.finish().get(0);
        } catch (Throwable e) {
            sink.discard(e);
            throw e;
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
        } finally {
            flushLock.unlock();
        }
    }
}
