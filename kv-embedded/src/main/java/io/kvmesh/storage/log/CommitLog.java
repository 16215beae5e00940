package io.kvmesh.storage.log;

import io.kvmesh.api.Durability;
import io.kvmesh.model.MapId;
import io.kvmesh.model.NodeId;
import io.kvmesh.runtime.FileSystem;
import io.kvmesh.runtime.FileSystem.AppendFile;
import io.kvmesh.runtime.FileSystem.SegmentFile;
import io.kvmesh.runtime.Lane;
import io.kvmesh.runtime.Scheduler;
import io.kvmesh.storage.log.LogFormat.SegmentHeader;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The commit log shared by all maps. Appends are guarded by the append lock, which the caller holds; everything else is
 * safe for any thread.
 *
 * <ol>
 *   <li>A frame is copied into the active segment; from then on it survives a crash of the process.
 *   <li>When the active segment is half full, the next one is prepared on the log lane, since filling it with zeros
 *       and faulting its pages in takes long. When it is not ready in time, the appending thread makes it.
 *   <li>{@link #sync()} makes everything appended before durable, without holding the append lock meanwhile.
 *   <li>{@link #dropBefore} deletes the segments that no memtable needs, or keeps them to be the next ones.
 * </ol>
 */
public final class CommitLog {
    private static final Logger LOG = LoggerFactory.getLogger(CommitLog.class);
    /** The first segment after an opening is small, so that opening is quick and a small store stays small. */
    private static final int FIRST_SEGMENT_BYTES_MAX = 1024 * 1024;

    private static final int GROWTH_FACTOR = 4;
    private static final int EMPTY_LOG_SEGMENT_ID = 1;
    private static final int EMPTY_LOG_BYTES = LogFormat.SEGMENT_HEADER_BYTES + FrameHeader.MARK_BYTES_MAX;

    private final FileSystem files;
    private final Scheduler scheduler;
    private final Path directory;
    private final NodeId node;
    private final int segmentBytes;
    private final Durability durability;

    /** Where this opening began, or the log was last renewed. */
    private volatile int firstSegmentId;

    private final ReentrantLock appendLock;
    /** Taken before the append lock; held while files are synced, closed or deleted. */
    private final ReentrantLock syncLock = new ReentrantLock();
    /** Taken after the append lock; held while a segment is created. */
    private final ReentrantLock prepareLock = new ReentrantLock();

    /** Segments of earlier openings that are still needed, with their sizes. Guarded by the append lock. */
    private final TreeMap<Integer, Long> olderSegments;
    /** Segments of this opening, the active one last. Guarded by the append lock. */
    private final ArrayList<LogSegment> segments = new ArrayList<>();

    private final SpareSegments spares;
    /** Files that are to be deleted, the rest of them by the next opening. Guarded by the sync lock. */
    private final List<Path> unneeded = new ArrayList<>();

    private final Runnable preparing = this::prepare;
    private LogSegment active;
    private @Nullable LogSegment prepared;
    private boolean prepareRequested;
    private int createdSegmentId;
    /** Whether the last attempt to create a segment failed, and may have left its file. */
    private boolean createFailed;

    private volatile long syncedPosition;
    /** The active segment when spares were looked after last. Guarded by the sync lock. */
    private int trimmedAtSegmentId;
    /** Set when the disk fails; from then on the log takes no more frames. Guarded by the append lock. */
    private boolean appendFailed;
    /** Set when the disk fails; a later sync could succeed without the bytes that this one lost. */
    private boolean syncFailed;
    /** Guarded by the sync lock. */
    private boolean released;

    /**
     * Starts a new segment behind those of earlier openings.
     *
     * @param durability whether there will be a sync for each write
     * @param olderSegments the files of earlier openings with their sizes
     */
    public CommitLog(
            FileSystem files,
            Scheduler scheduler,
            Path directory,
            NodeId node,
            int segmentBytes,
            Durability durability,
            ReentrantLock appendLock,
            SortedMap<Integer, Long> olderSegments,
            int firstSegmentId)
            throws IOException {
        this.files = files;
        this.scheduler = scheduler;
        this.directory = directory;
        this.node = node;
        this.segmentBytes = segmentBytes;
        this.durability = durability;
        this.appendLock = appendLock;
        this.olderSegments = new TreeMap<>(olderSegments);
        this.firstSegmentId = firstSegmentId;
        this.createdSegmentId = firstSegmentId - 1;
        this.spares = new SpareSegments(segmentBytes);
        this.active = create(Math.min(segmentBytes, FIRST_SEGMENT_BYTES_MAX));
        segments.add(active);
        this.syncedPosition = LogPosition.of(firstSegmentId, 0);
    }

    /**
     * Copies a frame into the log and returns how many bytes it took. The caller holds the append lock. After an error,
     * as for lack of memory, the log is as before, and takes further frames.
     */
    public int append(LogFrame frame) throws IOException {
        if (appendFailed) {
            throw new IOException("an earlier append to the log failed");
        }
        if (!prepareRequested && active.usedBytes() + frame.lengthMax() > active.sizeBytes() / 2) {
            prepareRequested = true;
            // A refused task is no loss: the segment is then made when it is needed.
            scheduler.offer(Lane.LOG, preparing);
        }
        try {
            while (!active.hasRoomFor(frame.lengthMax())) {
                roll(frame.lengthMax());
            }
            active.append(frame, syncedPosition);
        } catch (IOException | RuntimeException e) {
            appendFailed = true;
            throw e;
        }
        return frame.length();
    }

    /**
     * Goes on after a failure, in a new segment that recovery takes for that of a new opening. What the earlier ones
     * hold must be in SSTables: it may never reach the disk.
     */
    public void renew() throws IOException {
        syncLock.lock();
        appendLock.lock();
        prepareLock.lock();
        try {
            appendFailed = true;
            segments.ensureCapacity(segments.size() + 2);
            if (prepared != null) {
                segments.add(prepared);
                prepared = null;
            }
            prepareRequested = false;
            firstSegmentId = createdSegmentId + 1;
            active = create(Math.min(segmentBytes, FIRST_SEGMENT_BYTES_MAX));
            segments.add(active);
            active.sync();
            syncedPosition = active.endPosition();
            appendFailed = false;
            syncFailed = false;
        } finally {
            prepareLock.unlock();
            appendLock.unlock();
            syncLock.unlock();
        }
    }

    /** The first of the segments that recovery takes for those of one opening. */
    public int firstSegmentId() {
        return firstSegmentId;
    }

    /** Where the next frame will stand. The caller holds the append lock. */
    public long endPosition() {
        return active.endPosition();
    }

    private void roll(int frameBytes) throws IOException {
        int neededBytes = LogFormat.SEGMENT_HEADER_BYTES + frameBytes + FrameHeader.MARK_BYTES_MAX;
        prepareLock.lock();
        try {
            LogSegment next = prepared != null ? prepared : create(Math.max(nextSegmentBytes(), neededBytes));
            prepared = next;
            segments.ensureCapacity(segments.size() + 1);
            // The last step that can fail: behind the mark nobody looks for frames in this segment.
            active.appendMark(FrameHeader.TYPE_CONTINUED, syncedPosition);
            prepared = null;
            segments.add(next);
            active = next;
            prepareRequested = false;
        } finally {
            prepareLock.unlock();
        }
    }

    private int nextSegmentBytes() {
        return (int) Math.min(segmentBytes, active.sizeBytes() * GROWTH_FACTOR);
    }

    private void prepare() {
        int sizeBytes;
        appendLock.lock();
        try {
            sizeBytes = nextSegmentBytes();
        } finally {
            appendLock.unlock();
        }
        prepareLock.lock();
        try {
            if (prepared == null && prepareRequested) {
                LogSegment next = create(sizeBytes);
                prepared = next;
                // With a sync for each write, a page faults again after each sync anyway.
                if (durability == Durability.PERIODIC) {
                    next.content.touchPages();
                }
            }
        } catch (IOException e) {
            // Not final: the append that needs the segment meets the failure and reports it, if it still is one.
            LOG.debug("The next log segment is not ready", e);
        } finally {
            prepareLock.unlock();
        }
    }

    private LogSegment create(int sizeBytes) throws IOException {
        int segmentId = Math.addExact(createdSegmentId, 1);
        if (createFailed) {
            files.delete(LogFormat.file(directory, segmentId));
        }
        createFailed = true;
        SegmentHeader header = new SegmentHeader(segmentId, firstSegmentId, node);
        LogSegment created = recycle(header, sizeBytes);
        if (created == null) {
            created = LogSegment.create(files, directory, header, sizeBytes, durability);
        }
        createdSegmentId = segmentId;
        createFailed = false;
        return created;
    }

    /** Another program may look at a spare, and on Windows keep others from it: that is no reason to fail a write. */
    private @Nullable LogSegment recycle(SegmentHeader header, int sizeBytes) {
        Path spare = spares.take(sizeBytes);
        if (spare == null) {
            return null;
        }
        try {
            return LogSegment.recycle(files, directory, header, spare);
        } catch (IOException e) {
            LOG.debug("The log segment {} cannot be used again now", spare, e);
            if (files.exists(spare)) {
                spares.offer(spare, segmentBytes);
            }
            return null;
        }
    }

    /** Up to where the log is on stable storage; 0 before its first sync. Any thread. */
    public long syncedPosition() {
        long position = syncedPosition;
        return LogPosition.offset(position) == 0 ? 0 : position;
    }

    /**
     * Makes everything appended before the call durable. After an exception the log must be renewed. Once
     * the files are released there is nothing left to do, as {@link #finish} has done it.
     */
    public void sync() throws IOException {
        syncLock.lock();
        try {
            if (released) {
                requireSynced();
                return;
            }
            long end;
            List<LogSegment> unsynced = new ArrayList<>();
            appendLock.lock();
            try {
                end = endPosition();
                for (LogSegment segment : segments) {
                    if (segment.endPosition() > syncedPosition) {
                        unsynced.add(segment);
                    }
                }
            } finally {
                appendLock.unlock();
            }
            syncAll(unsynced);
            syncedPosition = end;
        } finally {
            syncLock.unlock();
        }
    }

    private void requireSynced() throws IOException {
        if (syncFailed) {
            throw new IOException("an earlier sync of the log failed");
        }
    }

    private void syncAll(List<LogSegment> unsynced) throws IOException {
        requireSynced();
        try {
            for (LogSegment segment : unsynced) {
                segment.sync();
            }
        } catch (IOException | RuntimeException e) {
            syncFailed = true;
            throw e;
        }
    }

    /**
     * Deletes the segments before this one, or keeps them as spares. What they hold must be in SSTables, and the
     * manifest must say so durably: a spare is overwritten.
     */
    public void dropBefore(int segmentId) throws IOException {
        syncLock.lock();
        try {
            for (Map.Entry<Path, Long> dropped : takeBefore(segmentId).entrySet()) {
                // A store that lost this directory to this one may still write into the segments that it had begun.
                boolean isOwn = LogFormat.segmentIdOf(dropped.getKey()) >= firstSegmentId;
                if (!isOwn || !spares.offer(dropped.getKey(), dropped.getValue())) {
                    unneeded.add(dropped.getKey());
                }
            }
            deleteUnneeded();
        } finally {
            syncLock.unlock();
        }
    }

    /**
     * Deletes what it can, and keeps the rest for the next call: Windows deletes no file while a mapping of it is
     * there, which the garbage collector ends. Nothing depends on it, since the log's floor has passed these files.
     */
    private void deleteUnneeded() {
        Iterator<Path> left = unneeded.iterator();
        while (left.hasNext()) {
            Path file = left.next();
            try {
                files.delete(file);
                left.remove();
            } catch (IOException e) {
                LOG.debug("The log segment {} is deleted later", file, e);
            }
        }
    }

    /** Deletes files of earlier openings that could not be deleted so far, now or later. */
    public void deleteLater(List<Path> leftovers) {
        syncLock.lock();
        try {
            unneeded.addAll(leftovers);
        } finally {
            syncLock.unlock();
        }
    }

    /** Gives the space of spares back if no segment was begun since the last call. */
    public void trim() {
        syncLock.lock();
        try {
            int lastBegun;
            appendLock.lock();
            try {
                lastBegun = active.segmentId();
            } finally {
                appendLock.unlock();
            }
            if (lastBegun == trimmedAtSegmentId) {
                deleteSpares();
            }
            trimmedAtSegmentId = lastBegun;
        } finally {
            syncLock.unlock();
        }
    }

    private void deleteSpares() {
        for (Path spare = spares.take(0); spare != null; spare = spares.take(0)) {
            unneeded.add(spare);
        }
        deleteUnneeded();
    }

    /** The files before a segment, with their sizes, of which the log knows nothing any more. */
    private SortedMap<Path, Long> takeBefore(int segmentId) throws IOException {
        TreeMap<Path, Long> dropped = new TreeMap<>();
        appendLock.lock();
        try {
            var older = olderSegments.headMap(segmentId);
            older.forEach((id, sizeBytes) -> dropped.put(LogFormat.file(directory, id), sizeBytes));
            older.clear();
            while (segments.get(0).segmentId() < segmentId && segments.get(0) != active) {
                LogSegment segment = segments.remove(0);
                segment.close();
                dropped.put(segment.file(), segment.sizeBytes());
            }
        } finally {
            appendLock.unlock();
        }
        return dropped;
    }

    /** The oldest segment that exists. The caller holds the append lock. */
    public int oldestSegmentId() {
        return olderSegments.isEmpty() ? segments.get(0).segmentId() : olderSegments.firstKey();
    }

    /** The space that dropped segments take which wait to become new ones. */
    public long spareBytes() {
        return spares.sizeBytes();
    }

    /** The space that the log takes, without spares. The caller holds the append lock. */
    public long sizeBytes() {
        long bytes = 0;
        for (long older : olderSegments.values()) {
            bytes += older;
        }
        for (LogSegment segment : segments) {
            bytes += segment.sizeBytes();
        }
        return bytes;
    }

    /**
     * Syncs, and unless an append failed marks the end of the log as intended. The mark itself is not synced: the
     * caller states the end in the manifest. The caller sees to it that nothing is appended any more.
     */
    public void finish() throws IOException {
        sync();
        appendLock.lock();
        try {
            if (appendFailed) {
                return;
            }
            // Every segment keeps room for a mark.
            active.appendMark(FrameHeader.TYPE_CLOSED, syncedPosition);
        } finally {
            appendLock.unlock();
        }
    }

    /** Releases the files. Syncs nothing. */
    public void release() throws IOException {
        syncLock.lock();
        appendLock.lock();
        prepareLock.lock();
        try {
            released = true;
            for (LogSegment segment : segments) {
                segment.close();
            }
            LogSegment unused = prepared;
            prepared = null;
            prepareRequested = false;
            if (unused != null) {
                unused.close();
                unneeded.add(unused.file());
            }
            deleteSpares();
        } finally {
            prepareLock.unlock();
            appendLock.unlock();
            syncLock.unlock();
        }
    }

    /**
     * Writes the log of a closed store whose records are all in tables, durably. The directory must exist and be empty.
     * The file is appended to and not mapped, since Windows would not delete it for a while.
     */
    public static void writeEmpty(FileSystem files, Path directory, NodeId node) throws IOException {
        byte[] header = new SegmentHeader(EMPTY_LOG_SEGMENT_ID, EMPTY_LOG_SEGMENT_ID, node).encode();
        long endPosition = LogPosition.of(EMPTY_LOG_SEGMENT_ID, header.length);
        LogFrame mark = LogFrame.mark(FrameHeader.TYPE_CLOSED, endPosition, endPosition);
        byte[] bytes = Arrays.copyOf(header, EMPTY_LOG_BYTES);
        System.arraycopy(mark.array(), mark.offset(), bytes, header.length, mark.length());
        try (AppendFile file = files.create(LogFormat.file(directory, EMPTY_LOG_SEGMENT_ID))) {
            file.append(bytes, 0, bytes.length);
            file.sync();
        }
        files.syncDirectory(directory);
    }

    /**
     * Files of dropped segments that wait to become new ones, which saves filling those with zeros and lets their syncs
     * change no metadata. Safe for any thread.
     *
     * <p>A spare keeps its old name, which the log's floor has passed: an opening that finds it deletes it.
     */
    static final class SpareSegments {
        /** One to be prepared, and one more for when two segments are dropped at once. */
        static final int SPARES_MAX = 2;

        private final long segmentBytes;
        private final ArrayDeque<Path> files = new ArrayDeque<>();

        /** @param segmentBytes only segments of this size are kept */
        SpareSegments(long segmentBytes) {
            this.segmentBytes = segmentBytes;
        }

        /** Keeps the file of a dropped segment, or leaves it to the caller to delete it. */
        synchronized boolean offer(Path file, long sizeBytes) {
            if (sizeBytes != segmentBytes || files.size() >= SPARES_MAX) {
                return false;
            }
            files.addLast(file);
            return true;
        }

        /** A file with at least that many bytes, which is the caller's from here on; null if there is none. */
        synchronized @Nullable Path take(long sizeBytes) {
            return sizeBytes > segmentBytes ? null : files.pollFirst();
        }

        /** The space that the spares take. */
        synchronized long sizeBytes() {
            return files.size() * segmentBytes;
        }
    }

    /** One segment of the log that this store writes. Guarded by the append lock, except {@link #sync()}. */
    private static final class LogSegment {
        private final int segmentId;
        private final Path file;
        private final SegmentFile content;
        private final HashMap<MapId, MapNumber> mapNumbers = new HashMap<>();
        /** How many maps have a number. */
        private int numberedMaps;

        private long lastStampMicros;
        private int usedBytes = LogFormat.SEGMENT_HEADER_BYTES;

        /** What frames of this segment have for a map, once one of them has named it. */
        private static final class MapNumber {
            int number = LogFrame.MAP_UNNUMBERED;
        }

        private LogSegment(int segmentId, Path file, SegmentFile content) {
            this.segmentId = segmentId;
            this.file = file;
            this.content = content;
        }

        /** Creates the file, durably, so that no later segment can exist without it. */
        static LogSegment create(
                FileSystem files, Path directory, SegmentHeader header, int sizeBytes, Durability durability)
                throws IOException {
            Path file = LogFormat.file(directory, header.segmentId());
            SegmentFile content = durability == Durability.SYNC
                    ? files.createSegment(file, sizeBytes)
                    : files.createRarelySyncedSegment(file, sizeBytes);
            return begin(files, directory, header, file, content);
        }

        /**
         * As {@link #create}, but makes the segment of the file of a dropped one. What that one held stays behind the
         * header until it is overwritten; its frames name another segment, so none of them is taken for one of this.
         */
        static LogSegment recycle(FileSystem files, Path directory, SegmentHeader header, Path spare)
                throws IOException {
            Path file = LogFormat.file(directory, header.segmentId());
            files.rename(spare, file);
            SegmentFile content;
            try {
                content = files.openSegment(file);
            } catch (Throwable e) {
                deleteAfter(e, files, file);
                throw e;
            }
            return begin(files, directory, header, file, content);
        }

        private static void deleteAfter(Throwable failure, FileSystem files, Path file) {
            try {
                files.delete(file);
            } catch (IOException e) {
                failure.addSuppressed(e);
            }
        }

        private static LogSegment begin(
                FileSystem files, Path directory, SegmentHeader header, Path file, SegmentFile content)
                throws IOException {
            try {
                byte[] bytes = header.encode();
                content.write(0, bytes, 0, bytes.length);
                files.syncDirectory(directory);
                return new LogSegment(header.segmentId(), file, content);
            } catch (Throwable e) {
                try {
                    content.close();
                    files.delete(file);
                } catch (IOException suppressed) {
                    e.addSuppressed(suppressed);
                }
                throw e;
            }
        }

        int segmentId() {
            return segmentId;
        }

        Path file() {
            return file;
        }

        long sizeBytes() {
            return content.sizeBytes();
        }

        int usedBytes() {
            return usedBytes;
        }

        /** Whether a frame of this size fits and leaves room for the mark that ends every segment. */
        boolean hasRoomFor(int frameBytes) {
            return usedBytes + (long) frameBytes + FrameHeader.MARK_BYTES_MAX <= content.sizeBytes();
        }

        long endPosition() {
            return LogPosition.of(segmentId, usedBytes);
        }

        /** Needs no memory once the frame is written. */
        void append(LogFrame frame, long syncedPosition) throws IOException {
            MapNumber map = mapNumbers.get(frame.map());
            if (map == null) {
                map = new MapNumber();
                mapNumbers.put(frame.map(), map);
            }
            frame.complete(endPosition(), syncedPosition, map.number, lastStampMicros);
            write(frame);
            lastStampMicros = frame.lastStampMicros();
            if (map.number == LogFrame.MAP_UNNUMBERED) {
                map.number = numberedMaps++;
            }
        }

        /** Ends the segment with a mark of this type, for which each has room. */
        void appendMark(int type, long syncedPosition) throws IOException {
            write(LogFrame.mark(type, endPosition(), syncedPosition));
        }

        private void write(LogFrame frame) throws IOException {
            content.write(usedBytes, frame.array(), frame.offset(), frame.length());
            usedBytes += frame.length();
        }

        /** One thread at a time. */
        void sync() throws IOException {
            content.sync();
        }

        void close() throws IOException {
            content.close();
        }
    }
}
