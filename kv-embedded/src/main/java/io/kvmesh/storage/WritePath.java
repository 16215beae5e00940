package io.kvmesh.storage;

import io.kvmesh.api.CorruptDataException;
import io.kvmesh.api.KvException;
import io.kvmesh.api.OverloadedException;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.Mutation;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.Version;
import io.kvmesh.storage.StorageEngine.WriteGate;
import io.kvmesh.storage.log.CommitLog;
import io.kvmesh.storage.log.LogFrame;
import io.kvmesh.storage.log.LogPosition;
import io.kvmesh.storage.memtable.Memtable;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/**
 * What becomes of a write in the engine. Safe for any thread.
 *
 * <ol>
 *   <li>It is refused while the disk is broken or too much is waiting, before it changes anything.
 *   <li>If its map has {@link StoreRule rules}, it takes the lock of its key, and they see the cell before and after.
 *   <li>Its frame is encoded in the caller's thread.
 *   <li>Under the append lock the memtable gets the memory that it needs. Then the frame is copied into the log, and
 *       its records are merged into the map's memtable. Full memtables are set aside.
 *   <li>{@link WriteThrottle} and {@link LogSyncer} acknowledge it.
 * </ol>
 */
final class WritePath {
    /**
     * The log may grow to this many memtables or segments before a memtable that keeps it from shrinking is flushed.
     */
    private static final int LOG_RETENTION_FACTOR = 4;

    private final StorageConfig config;
    private final MapRegistry maps;
    private final Clearings clearings;
    private final CommitLog log;
    private final LogSyncer syncer;
    private final MemtableBudget budget;
    private final WriteThrottle throttle;
    private final Flusher flusher;
    private final ReadOnlyLatch latch;
    private final StorageFigures figures;
    private final ReentrantLock appendLock;
    private final Runnable ensureOpen;
    private final NodeId node;
    final UnsyncedWrites unsynced;
    /**
     * Arrays, since a thread keeps its value after the store is closed, and our objects would pin the class loader.
     * Each grows with its thread's frames: an application may start a thread for every small write.
     */
    private final ThreadLocal<byte[]> buffers = ThreadLocal.withInitial(() -> new byte[0]);
    /** The segment that the last write went to. Guarded by the append lock. */
    private int lastSegmentId;
    /** See {@link StorageEngine#takeOldestWrittenMicros}. Guarded by the append lock. */
    private long oldestWrittenMicros = Long.MAX_VALUE;
    /** Set under the append lock when memtables are set aside; who takes it back begins a flush. */
    private volatile boolean flushDue;

    volatile StorageEngine.WriteWatch watch = new StorageEngine.WriteWatch() {};

    /** @param ensureOpen throws when the store was closed, which happens under the append lock */
    WritePath(
            StorageConfig config,
            StorageOpening opening,
            LogSyncer syncer,
            WriteThrottle throttle,
            StorageFigures figures,
            Runnable ensureOpen) {
        this.config = config;
        this.maps = opening.maps;
        this.clearings = opening.clearings;
        this.log = opening.log;
        this.syncer = syncer;
        this.budget = opening.budget;
        this.throttle = throttle;
        this.flusher = opening.flusher;
        this.latch = opening.latch;
        this.figures = figures;
        this.appendLock = opening.appendLock;
        this.ensureOpen = ensureOpen;
        this.unsynced = new UnsyncedWrites(config.durability(), log, latch);
        this.node = opening.manifest.identity().node();
    }

    /** See {@link StorageEngine#write}. */
    void write(Mutation mutation, WriteCallback callback) {
        write(mutation, null, false, callback);
    }

    /** See {@link StorageEngine#writeIf}. */
    boolean writeIf(Mutation mutation, WriteGate gate, WriteCallback callback) {
        return write(mutation, gate, false, callback);
    }

    /** See {@link StorageEngine#writeIfUnchanged}. */
    boolean writeIfUnchanged(Mutation mutation, SeenCell seen, WriteCallback callback) {
        MapStore map = maps.require(mutation.map());
        return write(mutation, admitted -> map.isUnchanged(admitted.key(), seen), true, callback);
    }

    /**
     * Writes if there is no gate or it says so.
     *
     * @param isNewest whether what the gate admits is known to be newer than what the key has
     */
    private boolean write(Mutation mutation, @Nullable WriteGate gate, boolean isNewest, WriteCallback callback) {
        ensureOpen.run();
        MapStore map = maps.require(mutation.map());
        KvException refusal = refusal();
        if (refusal != null) {
            callback.onFailed(refusal);
            return true;
        }
        Applied applied;
        do {
            StoreRules rules = map.rules();
            applied = rules.isEmpty()
                    ? store(map, rules, mutation, gate)
                    : storeByRules(map, rules, mutation, gate, callback);
        } while (applied.result() == Result.RULES_CHANGED);
        if (!isTaken(applied, callback)) {
            return applied.result() != Result.NOT_ADMITTED;
        }
        if (isNewest) {
            throttle.pass(sizeBytes(mutation), () -> syncer.appended(callback, null));
        } else {
            acknowledge(map, Objects.requireNonNullElse(applied.replacement(), mutation), applied, callback);
        }
        return true;
    }

    private Applied storeByRules(
            MapStore map, StoreRules rules, Mutation mutation, @Nullable WriteGate gate, WriteCallback callback) {
        Key key = mutation.key();
        ReentrantLock lock = Objects.requireNonNull(rules.lockOf(key));
        lock.lock();
        try {
            Cell present;
            Mutation ruled;
            try {
                present = rules.needsPresent() ? map.readDespiteLosses(key) : null;
                ruled = new Mutation(mutation.map(), key, rules.before(key, present, mutation.cell()));
            } catch (KvException e) {
                return Applied.failed(e);
            }
            Applied applied = store(map, rules, ruled, gate);
            if (applied.result() != Result.STORED) {
                return applied;
            }
            if (applied.present() == null) {
                rules.after(key, present, ruled.cell(), callback.isCopy());
            }
            return new Applied(Result.STORED, null, applied.present(), ruled);
        } finally {
            lock.unlock();
        }
    }

    private Applied store(MapStore map, StoreRules rules, Mutation mutation, @Nullable WriteGate gate) {
        LogFrame frame = new LogFrame(node, buffers.get()).encode(mutation.map(), mutation.key(), mutation.cell());
        keepArrayOf(frame);
        appendLock.lock();
        try {
            ensureOpen.run();
            // Before the gate, which takes note of what it admits.
            Applied refused = map.cleared().isDropped()
                    ? Applied.failed(DroppedMaps.refusal(map.descriptor()))
                    : refuseNow(map, rules);
            if (refused != null) {
                return refused;
            }
            return gate == null ? applyWatched(map, frame, mutation) : applyIf(gate, map, frame, mutation);
        } finally {
            appendLock.unlock();
            flushIfDue();
        }
    }

    private Applied applyIf(WriteGate gate, MapStore map, LogFrame frame, Mutation mutation) {
        if (!gate.admits(mutation)) {
            return Applied.NOT_ADMITTED;
        }
        boolean isStored = false;
        try {
            Applied applied = applyWatched(map, frame, mutation);
            isStored = applied.result() == Result.STORED;
            return applied;
        } finally {
            if (!isStored) {
                gate.onNotStored(mutation);
            }
        }
    }

    /** See {@link StorageEngine#writeAllIf}. */
    boolean writeAll(List<Mutation> batch, WriteGate gate, WriteCallback callback) {
        requireBatch(batch);
        ensureOpen.run();
        MapStore map = maps.require(batch.get(0).map());
        KvException refusal = refusal();
        if (refusal != null) {
            callback.onFailed(refusal);
            return true;
        }
        Applied applied;
        do {
            StoreRules rules = map.rules();
            applied = rules.isEmpty() ? storeAll(map, rules, batch, gate) : storeAllByRules(map, rules, batch, gate);
        } while (applied.result() == Result.RULES_CHANGED);
        if (isTaken(applied, callback)) {
            throttle.pass(sizeBytes(batch), () -> syncer.appended(callback, null));
        }
        return applied.result() != Result.NOT_ADMITTED;
    }

    /** Holds the locks of all keys at once, since the gate admits all records of a batch or none. */
    private Applied storeAllByRules(MapStore map, StoreRules rules, List<Mutation> batch, WriteGate gate) {
        List<ReentrantLock> locks = rules.locksOf(batch);
        locks.forEach(ReentrantLock::lock);
        try {
            List<@Nullable Cell> presents = new ArrayList<>(batch.size());
            List<Mutation> ruled;
            try {
                ruled = beforeAll(map, rules, batch, presents);
            } catch (KvException e) {
                return Applied.failed(e);
            }
            Applied applied = storeAll(map, rules, ruled, gate);
            for (int i = 0; applied.result() == Result.STORED && i < ruled.size(); i++) {
                rules.after(ruled.get(i).key(), presents.get(i), ruled.get(i).cell(), true);
            }
            return applied;
        } finally {
            locks.forEach(ReentrantLock::unlock);
        }
    }

    /** Returns what the rules make of a batch, and adds to {@code presents} the cell that each record meets. */
    private static List<Mutation> beforeAll(
            MapStore map, StoreRules rules, List<Mutation> batch, List<@Nullable Cell> presents) {
        boolean needsPresent = rules.needsPresentInBatches();
        Map<Key, Cell> earlierInBatch = new HashMap<>();
        List<Mutation> ruled = new ArrayList<>(batch.size());
        for (Mutation mutation : batch) {
            Key key = mutation.key();
            Cell present = earlierInBatch.get(key);
            if (present == null && needsPresent) {
                present = map.readDespiteLosses(key);
            }
            Cell cell = rules.before(key, present, mutation.cell());
            if (needsPresent) {
                earlierInBatch.put(key, present == null ? cell : Cell.newest(present, cell));
            }
            presents.add(present);
            ruled.add(new Mutation(mutation.map(), key, cell));
        }
        return ruled;
    }

    private Applied storeAll(MapStore map, StoreRules rules, List<Mutation> batch, WriteGate gate) {
        LogFrame frame = new LogFrame(node, buffers.get()).encodeAll(batch);
        keepArrayOf(frame);
        long bytes = sizeBytes(batch);
        appendLock.lock();
        try {
            ensureOpen.run();
            // Copies of a dropped map are discarded, so that the repair that brings them can end.
            Applied refused = map.cleared().isDropped() ? Applied.DISCARDED : refuseNow(map, rules);
            if (refused != null) {
                return refused;
            }
            for (int i = 0; i < batch.size(); i++) {
                if (!gate.admits(batch.get(i))) {
                    return Applied.NOT_ADMITTED;
                }
            }
            return applyAll(map, frame, batch, bytes);
        } finally {
            appendLock.unlock();
            flushIfDue();
        }
    }

    private void keepArrayOf(LogFrame frame) {
        if (frame.hasGrown()) {
            buffers.set(frame.array());
        }
    }

    private static void requireBatch(List<Mutation> batch) {
        if (batch.isEmpty() || batch.size() > StorageEngine.BATCH_RECORDS_MAX) {
            throw new IllegalArgumentException("a batch has 1 to " + StorageEngine.BATCH_RECORDS_MAX + " records, not "
                    + batch.size() + "; write them in several");
        }
        for (Mutation mutation : batch) {
            if (!mutation.map().equals(batch.get(0).map())) {
                throw new IllegalArgumentException(
                        "a batch is of one map, not of " + batch.get(0).map() + " and " + mutation.map());
            }
        }
    }

    private @Nullable KvException refusal() {
        if (latch.isClosed()) {
            return latch.refusal();
        }
        if (throttle.isFull()) {
            return new OverloadedException("writes come faster than they can be written to disk; retry later");
        }
        return syncer.isFull()
                ? new OverloadedException(LogSyncer.WAITING_WRITES_MAX + " writes wait for a sync of the log")
                : null;
    }

    private enum Result {
        STORED,
        DISCARDED,
        FAILED,
        NOT_ADMITTED,
        /** The write has passed other rules than its map has now, and must begin again. */
        RULES_CHANGED
    }

    /**
     * What became of a write under the append lock.
     *
     * @param present the cell that won over the one written, if there is one
     * @param replacement what the rules of the map have stored in place of the write, if it has rules
     */
    private record Applied(
            Result result,
            @Nullable KvException failure,
            @Nullable Cell present,
            @Nullable Mutation replacement) {
        private static final Applied CLEAN = new Applied(Result.STORED, null, null, null);
        private static final Applied DISCARDED = new Applied(Result.DISCARDED, null, null, null);
        private static final Applied NOT_ADMITTED = new Applied(Result.NOT_ADMITTED, null, null, null);
        private static final Applied RULES_CHANGED = new Applied(Result.RULES_CHANGED, null, null, null);

        static Applied failed(KvException failure) {
            return new Applied(Result.FAILED, failure, null, null);
        }
    }

    private Applied applyWatched(MapStore map, LogFrame frame, Mutation mutation) {
        try {
            watch.beforeWrite(mutation.map(), mutation.key());
            return apply(map, frame, mutation);
        } finally {
            watch.afterWrite(mutation.map(), mutation.key());
        }
    }

    /** Has all memory before anything changes, so that an error leaves nothing of the write, or all of it. */
    private Applied apply(MapStore map, LogFrame frame, Mutation mutation) {
        map.prepare(mutation.key(), mutation.cell());
        noteStamp(mutation);
        Applied failed = append(frame, sizeBytes(mutation));
        if (failed != null) {
            return failed;
        }
        unsynced.appended(mutation.map(), mutation.key());
        Cell present = map.putPrepared(log.endPosition());
        clearings.written(mutation.map(), mutation.key(), mutation.cell());
        setAside();
        return present == null ? Applied.CLEAN : new Applied(Result.STORED, null, present, null);
    }

    /** After an error, as for lack of memory, the log has all records of the batch, and the map some of them. */
    private Applied applyAll(MapStore map, LogFrame frame, List<Mutation> batch, long bytes) {

        Applied failed = append(frame, bytes);
        if (failed != null) {
            return failed;
        }
        long position = log.endPosition();
        for (int i = 0; i < batch.size(); i++) {
            Mutation mutation = batch.get(i);
            noteStamp(mutation);
            try {
                watch.beforeWrite(mutation.map(), mutation.key());
                unsynced.appended(mutation.map(), mutation.key());
                map.put(mutation.key(), mutation.cell(), position);
                clearings.written(mutation.map(), mutation.key(), mutation.cell());
            } finally {
                watch.afterWrite(mutation.map(), mutation.key());
            }
        }
        // Not between two of them: what is set aside has all of the log up to its end, and a frame has one end.
        setAside();
        return Applied.CLEAN;
    }

    private void noteStamp(Mutation mutation) {
        oldestWrittenMicros =
                Math.min(oldestWrittenMicros, mutation.cell().version().timestampMicros());
    }

    /** The caller holds the append lock. */
    long takeOldestWrittenMicros() {
        long taken = oldestWrittenMicros;
        oldestWrittenMicros = Long.MAX_VALUE;
        return taken;
    }

    /** Why nothing is taken; null if it is. The caller holds the append lock. */
    @SuppressWarnings("ReferenceEquality") // each change makes other rules
    private @Nullable Applied refuseNow(MapStore map, StoreRules passed) {
        if (map.rules() != passed) {
            return Applied.RULES_CHANGED;
        }
        KvException readOnly = latch.refusal();
        if (readOnly != null) {
            return Applied.failed(readOnly);
        }
        if (!budget.isExhausted()) {
            return null;
        }
        flushDue = true;
        rotateIfPassed();
        String text = "memtables of " + budget.totalBytes() + " bytes wait to be written to disk, of which "
                + budget.boundBytes() + " are allowed; retry later";
        return Applied.failed(new OverloadedException(text));
    }

    /** Why the frame is not in the log; null if it is. */
    private @Nullable Applied append(LogFrame frame, long bytes) {
        int logBytes;
        try {
            logBytes = log.append(frame);
        } catch (IOException e) {
            return Applied.failed(latch.close("appending to the commit log", e));
        }
        figures.written(bytes, logBytes);
        return null;
    }

    /** Sets memtables aside that are full, or keep the log long. */
    private void setAside() {
        rotateIfPassed();
        int segmentId = LogPosition.segmentId(log.endPosition());
        if (segmentId != lastSegmentId) {
            shortenLog();
            lastSegmentId = segmentId;
            // The flusher states that the segment was begun.
            flushDue = true;
        }
    }

    private void rotateIfPassed() {
        MapStore largest = budget.isPassed() ? maps.largestToRotate() : null;
        if (largest != null) {
            largest.rotate(log.endPosition());
            flushDue = true;
        }
    }

    /** Sets the memtables aside that keep a log that grew too long from shrinking. */
    private void shortenLog() {
        long bytesMax = LOG_RETENTION_FACTOR * Math.max(config.memtableBytes(), config.logSegmentBytes());
        if (log.sizeBytes() <= bytesMax) {
            return;
        }
        flushDue = true;
        for (MapStore map : maps.all()) {
            Memtable active = map.view().active();
            if (LogPosition.segmentId(active.firstPosition()) == log.oldestSegmentId() && map.canRotate()) {
                map.rotate(log.endPosition());
            }
        }
    }

    /** Whatever the write came to: what was set aside must not wait for the next write. */
    private void flushIfDue() {
        if (flushDue) {
            flushDue = false;
            flusher.schedule();
        }
    }

    /** False if the gate has not admitted the write, or if it failed, which its caller is told. */
    private boolean isTaken(Applied applied, WriteCallback callback) {
        if (applied.failure() != null) {
            callback.onFailed(applied.failure());
            return false;
        }
        return applied.result() != Result.NOT_ADMITTED;
    }

    private void acknowledge(MapStore map, Mutation mutation, Applied applied, WriteCallback callback) {
        Version newer;
        try {
            newer = map.newerThan(mutation.key(), mutation.cell(), applied.present());
        } catch (KvException e) {
            // The write is in the log, but what it met cannot be told, and the caller may depend on it.
            callback.onFailed(new CorruptDataException(
                    "the write is stored, but not what it met: " + e.getMessage(), KvException.Outcome.UNKNOWN, e));
            return;
        }
        // Acknowledged after the append: the caller counts this as a durable replica.
        throttle.pass(sizeBytes(mutation), () -> syncer.appended(callback, newer));
    }

    private static long sizeBytes(List<Mutation> batch) {
        long bytes = 0;
        for (int i = 0; i < batch.size(); i++) {
            bytes += sizeBytes(batch.get(i));
        }
        return bytes;
    }

    private static long sizeBytes(Mutation mutation) {
        Cell cell = mutation.cell();
        return mutation.key().length() + (cell.isTombstone() ? 0L : cell.value().length);
    }
}
