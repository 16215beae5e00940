package io.kvmesh.storage.log;

import io.kvmesh.api.CorruptDataException;
import io.kvmesh.codec.MalformedBytesException;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.MapId;
import io.kvmesh.model.NodeId;
import io.kvmesh.runtime.FileSystem;
import io.kvmesh.runtime.FileSystem.ReadFile;
import io.kvmesh.storage.log.LogFormat.SegmentHeader;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Reads the log of earlier openings back. Used by one thread, once.
 *
 * <ol>
 *   <li>The segments from the oldest needed one to the newest known one must all be there, and those behind without a
 *       gap.
 *   <li>Frames are read in order up to a mark or to the first place where no intact frame stands.
 *   <li>Such a place is the torn end of what that opening wrote, unless an intact frame behind it promises that the
 *       place had been synced, or the manifest says that the opening was closed behind it: then it is damage, and the
 *       directory is refused.
 *   <li>What the same opening wrote behind its torn end is not read. The next opening's segments are.
 * </ol>
 */
public final class LogRecovery {
    /** How much of a segment is replayed before progress is told again. */
    private static final int PROGRESS_BYTES = 1024 * 1024;

    private final FileSystem files;
    private final Path directory;
    private final NodeId node;
    private final LogExtent extent;
    private final TreeMap<Integer, Long> segmentBytes = new TreeMap<>();
    private final List<Path> leftovers = new ArrayList<>();
    private final LogSink sink;

    /** Where no intact frame stood; segments of the same opening behind such a place are not replayed. */
    private final TreeSet<Long> tornPositions = new TreeSet<>();

    /** Whether the frames read last are to be continued or closed by those that follow. */
    private boolean openEnded;

    private boolean finishedInOrder = true;
    private long endPosition;
    private long replayedBytes;
    private long bytesTotal;

    /** @param extent what the manifest knows of the log */
    public LogRecovery(FileSystem files, Path directory, NodeId node, LogExtent extent, LogSink sink) {
        this.files = files;
        this.directory = directory;
        this.node = node;
        this.extent = extent;
        this.sink = sink;
    }

    /** What takes the records. */
    public interface LogSink {
        /** Takes one record; its end position is the place in the log behind it. */
        void accept(MapId map, Key key, Cell cell, long endPosition) throws IOException;

        /** Called before each segment and now and then within it, for reports of progress. */
        void progress(long bytesDone, long bytesTotal);
    }

    /**
     * Replays all segments that are needed and deletes those before them, which a crash left behind, or could not be
     * deleted before. Nor may they be now, see {@link #leftovers()}.
     *
     * @throws CorruptDataException naming file and offset of the damage
     */
    public void replay() throws IOException {
        for (Path file : files.list(directory)) {
            int segmentId = LogFormat.segmentIdOf(file);
            if (segmentId >= 0 && segmentId < extent.oldestNeeded()) {
                try {
                    files.delete(file);
                } catch (IOException e) {
                    leftovers.add(file);
                }
            }
        }
        inspect();
    }

    /** Segments that are not needed and could not be deleted. */
    public List<Path> leftovers() {
        return List.copyOf(leftovers);
    }

    /** As {@link #replay()}, but leaves segments that are not needed where they are. */
    void inspect() throws IOException {
        for (int segmentId : requireAll(files, directory, extent)) {
            segmentBytes.put(segmentId, files.sizeBytes(LogFormat.file(directory, segmentId)));
        }
        bytesTotal = segmentBytes.values().stream().mapToLong(Long::longValue).sum();
        for (int segmentId : segmentBytes.keySet()) {
            sink.progress(replayedBytes, bytesTotal);
            replaySegment(segmentId);
        }
    }

    /** The places where an opening ended without a close, in their order. */
    SortedSet<Long> tornPositions() {
        return Collections.unmodifiableSortedSet(tornPositions);
    }

    /** The segments found, with their sizes. */
    public SortedMap<Integer, Long> segments() {
        return new TreeMap<>(segmentBytes);
    }

    /** The segment that a new log starts with. */
    public int nextSegmentId() {
        return segmentBytes.isEmpty() ? Math.max(1, extent.oldestNeeded()) : segmentBytes.lastKey() + 1;
    }

    /** Behind the last frame that was read, or where the first one of a segment without frames would stand. */
    public long endPosition() {
        return endPosition;
    }

    /** Whether all openings ended with a close, so that all they wrote is durable. */
    public boolean finishedInOrder() {
        return finishedInOrder && !openEnded;
    }

    /** Whether a file of the log's directory has the name of a segment. */
    public static boolean isSegment(Path file) {
        return LogFormat.segmentIdOf(file) >= 0;
    }

    /**
     * The segments that are needed, all of which must be there.
     *
     * @throws CorruptDataException naming the first one that is missing
     */
    public static SortedSet<Integer> requireAll(FileSystem files, Path directory, LogExtent extent) throws IOException {
        TreeSet<Integer> needed = new TreeSet<>();
        for (Path file : files.list(directory)) {
            int segmentId = LogFormat.segmentIdOf(file);
            if (segmentId >= extent.oldestNeeded()) {
                needed.add(segmentId);
            }
        }
        int newest = needed.isEmpty() ? extent.newestKnown() : Math.max(needed.last(), extent.newestKnown());
        for (int segmentId = extent.oldestNeeded(); segmentId <= newest; segmentId++) {
            if (!needed.contains(segmentId)) {
                throw new CorruptDataException("log segment " + LogFormat.file(directory, segmentId)
                        + " is missing, but is needed to recover: restore it, or the whole directory from a backup");
            }
        }
        return needed;
    }

    private void replaySegment(int segmentId) throws IOException {
        Path file = LogFormat.file(directory, segmentId);
        byte[] bytes = readAll(file);
        long bytesBefore = replayedBytes;
        replayedBytes += bytes.length;
        SegmentHeader header = SegmentHeader.decode(file, bytes, bytes.length);
        if (header == null || header.segmentId() != segmentId) {
            // Its opening is unknown; that of the frames behind decides.
            torn(segmentId, 0);
            requireUnpromised(file, segmentId, segmentId, bytes, 0);
            return;
        }
        if (header.firstSegmentId() == segmentId) {
            finishedInOrder &= !openEnded;
            openEnded = false;
        }
        if (!header.node().equals(node)) {
            throw new CorruptDataException("log segment " + file + " belongs to member " + header.node() + ", not to "
                    + node + ": it was copied here from another directory");
        }
        if (tornPositions.ceiling(LogPosition.of(header.firstSegmentId(), 0)) != null) {
            requireUnpromised(file, segmentId, header.firstSegmentId(), bytes, LogFormat.SEGMENT_HEADER_BYTES);
            return;
        }
        try {
            replayFrames(file, header, bytes, bytesBefore);
        } catch (MalformedBytesException e) {
            throw new CorruptDataException(
                    "log segment " + file + " has a frame with a right checksum that cannot be read: " + e.getMessage(),
                    e);
        }
    }

    private void replayFrames(Path file, SegmentHeader header, byte[] bytes, long bytesBefore) throws IOException {
        int toldBytes = 0;
        endPosition = LogPosition.of(header.segmentId(), LogFormat.SEGMENT_HEADER_BYTES);
        LogFrameReader reader = new LogFrameReader(header, bytes);
        while (reader.next()) {
            endPosition = LogPosition.of(header.segmentId(), reader.offset());
            if (reader.isMark()) {
                openEnded = !reader.isClosedMark();
                return;
            }
            sink.accept(reader.map(), reader.key(), reader.cell(), reader.endPosition());
            if (reader.offset() - toldBytes >= PROGRESS_BYTES) {
                toldBytes = reader.offset();
                sink.progress(bytesBefore + toldBytes, bytesTotal);
            }
        }
        torn(header.segmentId(), reader.offset());
        requireUnpromised(file, header.segmentId(), header.firstSegmentId(), bytes, reader.offset());
    }

    private void torn(int segmentId, int offset) {
        long position = LogPosition.of(segmentId, offset);
        if (extent.isBeforeAnEnd(position)) {
            throw damaged(position, "but the store was closed in order after writing behind that");
        }
        if (extent.isAtAnEnd(position)) {
            // The mark was not synced: that what was written before it is on stable storage is in the manifest.
            openEnded = false;
            return;
        }
        tornPositions.add(position);
        finishedInOrder = false;
    }

    /**
     * Refuses the log if a frame in the rest of this segment promises that a torn place had been synced. Such a frame
     * speaks only of what its own opening wrote.
     */
    private void requireUnpromised(Path file, int segmentId, int firstSegmentId, byte[] bytes, int from) {
        Long tornPosition = tornPositions.ceiling(LogPosition.of(firstSegmentId, 0));
        if (tornPosition == null || LogFrameReader.syncedPositionMax(segmentId, bytes, from) <= tornPosition) {
            return;
        }
        throw damaged(tornPosition, "which had been synced according to " + file);
    }

    private CorruptDataException damaged(long position, String reason) {
        return new CorruptDataException("log segment " + LogFormat.file(directory, LogPosition.segmentId(position))
                + " is damaged at offset " + LogPosition.offset(position) + ", " + reason
                + ": restore the directory from a backup, or remove it and let the other replicas fill it again");
    }

    private byte[] readAll(Path file) throws IOException {
        try (ReadFile content = files.open(file)) {
            byte[] bytes = new byte[Math.toIntExact(content.sizeBytes())];
            content.readFully(0, bytes, 0, bytes.length);
            return bytes;
        }
    }

    /**
     * Walks the records in the intact frames of one segment, from its start, since maps and stamps refer to what came
     * before. Not safe for several threads.
     */
    private static final class LogFrameReader {
        private final int segmentId;
        private final FrameHeader header;
        private final LogRecord record;
        /** By their number in this segment. */
        private final List<MapId> maps = new ArrayList<>();

        private MapId map = new MapId(0);
        /** Where the frame behind the present one should stand. */
        private int offset;

        private boolean insideFrame;

        /** A reader that stands before the first frame of a segment. */
        LogFrameReader(SegmentHeader segment, byte[] bytes) {
            this.segmentId = segment.segmentId();
            this.header = new FrameHeader(segmentId, bytes);
            this.record = new LogRecord(segment.node(), bytes);
            this.offset = LogFormat.SEGMENT_HEADER_BYTES;
        }

        /** Moves to the next record or mark; false if no intact frame stands where it should be. */
        boolean next() {
            if (insideFrame) {
                record.readNext(offset);
            } else if (!beginFrame()) {
                return false;
            }
            insideFrame = !isMark() && record.endOffset() < offset;
            return true;
        }

        private boolean beginFrame() {
            if (!header.isIntactAt(offset)) {
                return false;
            }
            offset = header.endOffset();
            if (!header.isMark()) {
                map = mapOfFrame();
                record.readFirst(header.recordsAt(), offset, header.stampStep());
            }
            return true;
        }

        private MapId mapOfFrame() {
            if (header.isMapNamed()) {
                maps.add(header.namedMap());
                return header.namedMap();
            }
            long number = header.mapNumber();
            if (number < 0 || number >= maps.size()) {
                throw new MalformedBytesException(
                        "a frame of log segment " + segmentId + " has map " + number + " of " + maps.size());
            }
            return maps.get((int) number);
        }

        /** Where the frame behind the present one should stand. */
        int offset() {
            return offset;
        }

        /** Whether there is a mark instead of a record. */
        boolean isMark() {
            return header.isMark();
        }

        boolean isClosedMark() {
            return header.isClosedMark();
        }

        MapId map() {
            return map;
        }

        Key key() {
            return record.key();
        }

        Cell cell() {
            return record.cell();
        }

        /** The place in the log behind the record. */
        long endPosition() {
            return LogPosition.of(segmentId, record.endOffset());
        }

        /** The greatest synced position that any intact frame at or behind an offset promises, or 0. */
        static long syncedPositionMax(int segmentId, byte[] bytes, int from) {
            return new FrameHeader(segmentId, bytes).syncedPositionMax(Math.max(from, LogFormat.SEGMENT_HEADER_BYTES));
        }
    }
}
