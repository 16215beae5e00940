package io.kvmesh.runtime;

import io.kvmesh.runtime.FileSystem.FileLock;
import io.kvmesh.runtime.FileSystem.FileLockedException;
import java.io.IOException;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.MappedByteBuffer;
import java.nio.channels.ClosedByInterruptException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLockInterruptionException;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.FileAttribute;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A lock of the operating system on a file. Safe for any thread.
 *
 * <p>POSIX gives a lock to the process, not to the one who asked for it, and releases it when any descriptor of the
 * file is closed. Four things make up for that:
 *
 * <ol>
 *   <li>Whoever asks a second time within the process is refused before the file is opened. The locks held are listed
 *       among the system properties, as these are common to all class loaders, each of which may have this class.
 *   <li>When something else in the process has read the file, another process can take the lock. So the holder writes
 *       its process id into the file, and a newcomer gives up if {@link OpenFiles} still finds the holder.
 *   <li>Not every newcomer can see the holder's process. So the holder renews the lock when it checks the file.
 *   <li>A newcomer may still get in between. So each holder writes a random number into the file, and sees there,
 *       through memory, when another one has done so.
 * </ol>
 */
final class DiskFileLock implements FileLock {
    private static final Logger LOG = LoggerFactory.getLogger(DiskFileLock.class);
    private static final String PROPERTY = "io.kvmesh.locked:";
    private static final VarHandle LONGS = MethodHandles.byteBufferViewVarHandle(long[].class, ByteOrder.BIG_ENDIAN);
    private static final long FREE = 0;
    /** A new owner needs longer than this to get from the lock to the log. To look costs a system call. */
    private static final long LOOK_NANOS = 5_000_000;

    /** The token and the process id. */
    private static final int CONTENT_BYTES = 2 * Long.BYTES;
    /** The file is locked as two regions of this size, so that one stays locked while the other is renewed. */
    private static final long REGION_BYTES = Long.MAX_VALUE / 2;

    private static final long RENEW_NANOS = 100_000_000;

    private final Path file;
    private final String property;
    private final FileChannel channel;
    /** The locks of both regions; null where a renewal has failed. Guarded by this. */
    private final java.nio.channels.@Nullable FileLock[] regions;

    private volatile long renewedNanos = System.nanoTime();
    private final long token;
    /** What tells the file from a later one of the same name; null where the operating system has no such thing. */
    private final @Nullable Object fileKey;
    /** When the file was last looked for, and what came of it. */
    private volatile long lookedNanos = System.nanoTime() - LOOK_NANOS;

    private volatile boolean replaced;
    /** What the file holds; null once this is closed, and for a lock for reading. */
    private volatile @Nullable MappedByteBuffer content;

    private DiskFileLock(
            Path file,
            String property,
            FileChannel channel,
            java.nio.channels.@Nullable FileLock[] regions,
            long token,
            @Nullable MappedByteBuffer content)
            throws IOException {
        this.file = file;
        this.property = property;
        this.channel = channel;
        this.regions = regions;
        this.token = token;
        this.fileKey = Files.readAttributes(file, BasicFileAttributes.class).fileKey();
        this.content = content;
    }

    /** Creates the file with these attributes if needed. */
    static FileLock lock(Path file, FileAttribute<?>... attributes) throws IOException {
        return lock(file, property -> {
            FileChannel channel = FileChannel.open(
                    file,
                    Set.of(StandardOpenOption.CREATE, StandardOpenOption.READ, StandardOpenOption.WRITE),
                    attributes);
            return locked(file, channel, false, regions -> {
                long token = RandomSource.fromSystem().nextLong() | 1;
                // Before it is mapped, as the disk may be full.
                channel.write(
                        ByteBuffer.allocate(CONTENT_BYTES)
                                .putLong(0, token)
                                .putLong(Long.BYTES, ProcessHandle.current().pid()),
                        0);
                MappedByteBuffer content = channel.map(FileChannel.MapMode.READ_WRITE, 0, CONTENT_BYTES);
                return new DiskFileLock(file, property, channel, regions, token, content);
            });
        });
    }

    /** Keeps others from the lock without writing. */
    static FileLock lockForReading(Path file) throws IOException {
        return lock(file, property -> {
            FileChannel channel = FileChannel.open(file, StandardOpenOption.READ);
            return locked(
                    file, channel, true, regions -> new DiskFileLock(file, property, channel, regions, FREE, null));
        });
    }

    private interface Locking {
        DiskFileLock run(String property) throws IOException;
    }

    private interface Beginning {
        DiskFileLock run(java.nio.channels.@Nullable FileLock[] regions) throws IOException;
    }

    private static DiskFileLock lock(Path file, Locking locking) throws IOException {
        Path parent = file.toAbsolutePath().getParent();
        Path name = file.getFileName();
        if (parent == null || name == null) {
            throw new NoSuchFileException(file.toString());
        }
        String property = PROPERTY + parent.toRealPath().resolve(name.toString());
        if (System.getProperties().putIfAbsent(property, "") != null) {
            throw new FileLockedException(file + " is locked by this process");
        }
        boolean locked = false;
        boolean interrupted = false;
        try {
            while (true) {
                try {
                    DiskFileLock lock = locking.run(property);
                    locked = true;
                    return lock;
                } catch (ClosedByInterruptException | FileLockInterruptionException e) {
                    interrupted |= Thread.interrupted();
                }
            }
        } finally {
            if (!locked) {
                System.getProperties().remove(property);
            }
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    private static DiskFileLock locked(Path file, FileChannel channel, boolean shared, Beginning beginning)
            throws IOException {
        boolean locked = false;
        try {
            java.nio.channels.@Nullable FileLock[] regions = new java.nio.channels.FileLock[2];
            for (int i = 0; i < regions.length; i++) {
                regions[i] = channel.tryLock(i * REGION_BYTES, REGION_BYTES, shared);
                if (regions[i] == null) {
                    throw new FileLockedException(file + " is locked by another process");
                }
            }
            requireNoHolder(file, channel);
            DiskFileLock lock = beginning.run(regions);
            locked = true;
            return lock;
        } catch (OverlappingFileLockException e) {
            FileLockedException held = new FileLockedException(file + " is locked by this process");
            held.initCause(e);
            throw held;
        } finally {
            if (!locked) {
                channel.close();
            }
        }
    }

    /** Refuses a file whose holder has lost the operating system's lock and is still running. */
    private static void requireNoHolder(Path file, FileChannel channel) throws IOException {
        ByteBuffer content = ByteBuffer.allocate(CONTENT_BYTES);
        if (channel.read(content, 0) == CONTENT_BYTES && content.getLong(0) != FREE) {
            long processId = content.getLong(Long.BYTES);
            if (OpenFiles.isOpenInOtherProcess(processId, file)) {
                throw new FileLockedException(file + " is locked by another process, with the id " + processId);
            }
        }
    }

    @Override
    public boolean isHeld() {
        MappedByteBuffer present = content;
        try {
            return present != null && (long) LONGS.getVolatile(present, 0) == token;
        } catch (InternalError e) {
            // Somebody has cut the file: whatever stood there was not this one's.
            return false;
        }
    }

    @Override
    public boolean isReplaced() {
        long nowNanos = System.nanoTime();
        if (nowNanos - lookedNanos < LOOK_NANOS) {
            return replaced;
        }
        try {
            replaced = !Objects.equals(
                    fileKey,
                    Files.readAttributes(file, BasicFileAttributes.class).fileKey());
        } catch (IOException e) {
            // Without the file nobody else has locked it.
            replaced = false;
        }
        lookedNanos = nowNanos;
        if (nowNanos - renewedNanos >= RENEW_NANOS) {
            renewedNanos = nowNanos;
            renew();
        }
        return replaced;
    }

    /** The JVM does not notice that the operating system has dropped a lock, so each region is released first. */
    private synchronized void renew() {
        try {
            for (int i = 0; i < regions.length && isHeld(); i++) {
                java.nio.channels.FileLock region = regions[i];
                if (region != null) {
                    region.release();
                }
                regions[i] = channel.tryLock(i * REGION_BYTES, REGION_BYTES, false);
                if (regions[i] == null) {
                    // A newcomer is trying the lock. The other region, if it is still locked, must keep it out.
                    return;
                }
            }
        } catch (IOException e) {
            LOG.debug("The lock of {} is renewed later", file, e);
        }
    }

    @Override
    public synchronized void close() throws IOException {
        if (channel.isOpen()) {
            try {
                MappedByteBuffer present = content;
                if (present != null && isHeld()) {
                    LONGS.setVolatile(present, 0, FREE);
                    LONGS.setVolatile(present, Long.BYTES, FREE);
                }
                content = null;
                channel.close();
            } finally {
                System.getProperties().remove(property);
            }
        }
    }
}
