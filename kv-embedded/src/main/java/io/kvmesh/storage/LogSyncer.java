package io.kvmesh.storage;

import io.kvmesh.api.Durability;
import io.kvmesh.api.KvException;
import io.kvmesh.model.Version;
import io.kvmesh.runtime.Clock;
import io.kvmesh.runtime.Job;
import io.kvmesh.runtime.Lane;
import io.kvmesh.runtime.Scheduler;
import io.kvmesh.storage.log.CommitLog;
import java.io.IOException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides when a write is acknowledged and when the log is synced. Safe for any thread.
 *
 * <p>PERIODIC: at once; the first write after a sync schedules the next one, so that an idle store has no timer. SYNC:
 * when a sync that began after the write's append has ended; all writes that came meanwhile share the next sync.
 *
 * <p>Syncs run on the log lane. A single writer that waits anyway syncs in its own thread while the disk is quick:
 * waking the lane and being woken by it would take a third of its time.
 */
final class LogSyncer {
    private static final Logger LOG = LoggerFactory.getLogger(LogSyncer.class);

    /** How many writes may wait for a sync. */
    static final int WAITING_WRITES_MAX = 65_536;

    /** How long to wait after an error, as for lack of memory, before the log is synced again. */
    private static final long RETRY_NANOS = 100_000_000L;

    /** Beside a slower sync the way over the lane hardly counts, and it lets a caller give up on a stalled disk. */
    static final long QUICK_NANOS = 1_000_000L;

    /** A write that waits, and leads to the one that came after it: to join two lines of them takes no memory. */
    private static final class Waiting {
        final WriteCallback callback;
        final @Nullable Version newer;

        @Nullable
        Waiting next;

        Waiting(WriteCallback callback, @Nullable Version newer) {
            this.callback = callback;
            this.newer = newer;
        }
    }

    private final CommitLog log;
    private final Clock clock;
    private final ReadOnlyLatch latch;
    private final Durability durability;
    private final long syncIntervalNanos;
    private final Job syncing;
    private final Object monitor = new Object();
    /** Guarded by the monitor, as what follows. */
    private @Nullable Waiting first;

    private @Nullable Waiting last;
    private int waitingWrites;

    private int syncsUnderWay;

    /** Whether the last sync was quick, and was for one write. */
    private boolean singleAndQuick;

    private boolean closed;

    private volatile boolean full;

    LogSyncer(
            CommitLog log,
            Clock clock,
            Scheduler scheduler,
            ReadOnlyLatch latch,
            Durability durability,
            long syncIntervalNanos) {
        this.log = log;
        this.clock = clock;
        this.latch = latch;
        this.durability = durability;
        this.syncIntervalNanos = syncIntervalNanos;
        this.syncing = scheduler.job(Lane.LOG, "syncing the log", RETRY_NANOS, this::run);
    }

    /** Whether so many writes wait for a sync that further ones should be refused. */
    boolean isFull() {
        return full;
    }

    /** Takes over a write that was appended and applied, and sees to its acknowledgement. */
    void appended(WriteCallback callback, @Nullable Version newer) {
        if (durability == Durability.PERIODIC && !callback.needsSync()) {
            syncing.runAfter(syncIntervalNanos);
            callback.onWritten(newer);
            return;
        }
        Waiting write = new Waiting(callback, newer);
        boolean late;
        boolean single;
        synchronized (monitor) {
            if (last == null) {
                first = write;
            } else {
                last.next = write;
            }
            last = write;
            waitingWrites++;
            full = waitingWrites >= WAITING_WRITES_MAX;
            late = closed;
            single = singleAndQuick && waitingWrites == 1 && syncsUnderWay == 0;
        }
        if (late) {
            // The write was appended before the store closed; nobody else will sync any more.
            run();
        } else if (single && callback.isAwaited()) {
            runHere();
        } else {
            syncing.runSoon();
        }
    }

    private void runHere() {
        try {
            run();
        } catch (RuntimeException | Error e) {
            // As for lack of memory: the writes that were put back must not wait for the next one.
            syncing.runSoon();
            throw e;
        }
    }

    /** A write that is appended from here on may not be covered, and asks for the next run. */
    private long run() {
        try {
            sync();
        } catch (IOException e) {
            // Those who waited were told, and so will be whoever writes next.
            LOG.debug("A sync of the log has failed", e);
        }
        return Job.WHEN_ASKED;
    }

    /** Syncs what was written so far, in the calling thread. */
    void syncNow() {
        try {
            sync();
        } catch (IOException e) {
            throw latch.close("syncing the commit log", e);
        }
    }

    /** Syncs what was written so far and leaves nobody waiting, now or later. */
    void close() throws IOException {
        synchronized (monitor) {
            closed = true;
        }
        sync();
    }

    /** Syncs the log in the calling thread and acknowledges what that covers. */
    private void sync() throws IOException {
        long beganNanos = clock.monotonicNanos();
        Waiting covered = takeWaiting();
        IOException failure = null;
        KvException reason = null;
        boolean ended = false;
        try {
            try {
                log.sync();
            } catch (IOException e) {
                failure = e;
                reason = latch.close("syncing the commit log", e);
            }
            ended = true;
        } finally {
            noteEnd(covered != null && covered.next == null && clock.monotonicNanos() - beganNanos < QUICK_NANOS);
            if (!ended) {
                putBack(covered);
            }
        }
        tellAll(covered, reason);
        if (failure != null) {
            throw failure;
        }
    }

    private @Nullable Waiting takeWaiting() {
        synchronized (monitor) {
            Waiting taken = first;
            first = null;
            last = null;
            waitingWrites = 0;
            full = false;
            syncsUnderWay++;
            return taken;
        }
    }

    private void noteEnd(boolean wasSingleAndQuick) {
        synchronized (monitor) {
            syncsUnderWay--;
            singleAndQuick = wasSingleAndQuick;
        }
    }

    /** In front of those that have come since. */
    private void putBack(@Nullable Waiting taken) {
        synchronized (monitor) {
            Waiting end = null;
            for (Waiting each = taken; each != null; each = each.next) {
                end = each;
                waitingWrites++;
            }
            if (end != null) {
                end.next = first;
                last = last == null ? end : last;
                first = taken;
            }
        }
    }

    /** Tells all of them, also when one of them throws, which is then thrown on. */
    private static void tellAll(@Nullable Waiting covered, @Nullable KvException failure) {
        Throwable thrown = null;
        for (Waiting write = covered; write != null; write = write.next) {
            try {
                if (failure == null) {
                    write.callback.onWritten(write.newer);
                } else {
                    write.callback.onFailed(failure);
                }
            } catch (RuntimeException | Error e) {
                thrown = e;
            }
        }
        rethrow(thrown);
    }

    /** Throws an unchecked exception or an error, if there is one. */
    static void rethrow(@Nullable Throwable thrown) {
        if (thrown instanceof Error error) {
            throw error;
        }
        if (thrown != null) {
            throw (RuntimeException) thrown;
        }
    }
}
