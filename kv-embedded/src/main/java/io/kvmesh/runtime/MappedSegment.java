package io.kvmesh.runtime;

import io.kvmesh.runtime.FileSystem.SegmentFile;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.MappedByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.jspecify.annotations.Nullable;

/**
 * A file of the operating system that is written through a mapping. As safe as {@link SegmentFile} says.
 *
 * <p>The mapping itself is released when the garbage collector finds it unused. Until then a deleted segment's disk
 * space does not come back, and Windows refuses to delete it.
 */
final class MappedSegment implements SegmentFile {
    /** The smallest page of any system. */
    private static final int PAGE_BYTES = 4 << 10;

    private final Path file;
    private final long sizeBytes;
    private final boolean flushesDrive;
    private volatile @Nullable MappedByteBuffer buffer;
    /** The range that was written since the last sync; guarded by this. */
    private int dirtyFrom = Integer.MAX_VALUE;

    private int dirtyTo;

    /** @param flushesDrive whether a sync of the mapping leaves bytes in the cache of the drive */
    MappedSegment(Path file, MappedByteBuffer buffer, boolean flushesDrive) {
        this.file = file;
        this.sizeBytes = buffer.capacity();
        this.flushesDrive = flushesDrive;
        this.buffer = buffer;
    }

    @Override
    public void write(long position, byte[] bytes, int offset, int length) throws IOException {
        MappedByteBuffer target = buffer;
        if (target == null) {
            throw new ClosedChannelException();
        }
        if (position < 0 || length < 0 || position > sizeBytes - length) {
            throw new IOException(
                    "writing " + length + " bytes at " + position + " exceeds the " + sizeBytes + " bytes of " + file);
        }
        try {
            target.put((int) position, bytes, offset, length);
            takeFault(target);
        } catch (InternalError e) {
            throw failure(e);
        }
        markDirty((int) position, (int) position + length);
    }

    /** Writes, since a page that was only read faults again at its first write. */
    @Override
    public void touchPages() throws IOException {
        MappedByteBuffer target = buffer;
        if (target == null) {
            throw new ClosedChannelException();
        }
        byte[] one = new byte[1];
        try {
            for (long at = 0; at < sizeBytes; at += PAGE_BYTES) {
                target.get((int) at, one).put((int) at, one);
                takeFault(target);
            }
        } catch (InternalError e) {
            throw failure(e);
        }
    }

    /**
     * Throws what the JVM makes of a fault of a mapped page: an {@link InternalError}. The page may have no disk behind
     * it, since the disk failed or is full, or since the file was cut short.
     *
     * <p>Compiled code does not throw that where it wrote, but when it comes back from the JVM, some time later. JDK 17
     * heeds few ways back, and those of native methods are not among them. To make an array of arrays is the cheapest
     * call found that it heeds. This one is empty, as the buffer's own position is always 0; the compiler does not know
     * that, or it would make the array without a call.
     */
    private static void takeFault(MappedByteBuffer written) {
        byte[][] none = new byte[written.position()][0];
        Invariants.check(none.length == 0, "a mapping is written at positions that are given");
    }

    private IOException failure(InternalError fault) {
        return new IOException("the disk failed under " + file, fault);
    }

    private synchronized void markDirty(int from, int to) {
        dirtyFrom = Math.min(dirtyFrom, from);
        dirtyTo = Math.max(dirtyTo, to);
    }

    @Override
    public void sync() throws IOException {
        MappedByteBuffer target = buffer;
        if (target == null) {
            throw new ClosedChannelException();
        }
        int from;
        int to;
        synchronized (this) {
            from = dirtyFrom;
            to = dirtyTo;
            dirtyFrom = Integer.MAX_VALUE;
            dirtyTo = 0;
        }
        if (from >= to) {
            return;
        }
        boolean synced = false;
        try {
            force(target, from, to);
            synced = true;
        } finally {
            if (!synced) {
                // After a lack of memory the next sync must not leave it out.
                markDirty(from, to);
            }
        }
    }

    private void force(MappedByteBuffer target, int from, int to) throws IOException {
        try {
            target.force(from, to - from);
            takeFault(target);
        } catch (UncheckedIOException e) {
            throw e.getCause();
        } catch (InternalError e) {
            throw failure(e);
        }
        if (flushesDrive) {
            // There the JDK has the drive write its cache when a channel is synced, and not when a mapping is.
            DiskFileSystem.uninterrupted(() -> {
                try (FileChannel channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
                    channel.force(false);
                    return true;
                }
            });
        }
    }

    @Override
    public long sizeBytes() {
        return sizeBytes;
    }

    @Override
    public void close() {
        buffer = null;
    }
}
