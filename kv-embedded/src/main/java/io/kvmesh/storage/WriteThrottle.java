package io.kvmesh.storage;

import io.kvmesh.runtime.Clock;
import io.kvmesh.runtime.Job;
import io.kvmesh.runtime.Lane;
import io.kvmesh.runtime.Scheduler;
import java.util.ArrayDeque;
import java.util.List;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;

/**
 * Slows writers down while other work falls behind, by holding their acknowledgements back. Safe for any thread; no
 * thread waits here.
 *
 * <p>A write is in the log and in the memtable before it comes here, so what is held back takes no memory beyond the
 * memtables' bound, and its order does not matter.
 *
 * <ol>
 *   <li>The greatest delay that any pressure asks for is put on the end of one line that all writers share, so that
 *       their number makes no difference.
 *   <li>A write whose place in the line is near is acknowledged at once; the line remembers.
 *   <li>Others wait for their place, or until no pressure is left. A timer runs for the first of them. To acknowledge
 *       them takes no memory here.
 *   <li>When the line is too long, further writes are refused before they are applied.
 * </ol>
 */
final class WriteThrottle {
    /** Who would wait shorter than this does not wait, as a timer costs more. */
    static final long GRACE_NANOS = 1_000_000L;
    /** Well below the time after which callers give up. */
    static final long STALL_NANOS_MAX = 500_000_000L;

    static final int STALLED_WRITES_MAX = 65_536;

    private record Stalled(long sinceNanos, long dueNanos, Runnable acknowledgement) {}

    private final Clock clock;
    private final Job releasing;
    private final List<WritePressure> pressures;
    private final LongAdder stalledWrites = new LongAdder();
    private final LongAdder stallNanos = new LongAdder();
    /** Guarded by this. The first in line is due first. */
    private final ArrayDeque<Stalled> stalled = new ArrayDeque<>();
    /** Where the line ends. Guarded by this. */
    private long lineNanos;

    /** Guarded by this. */
    private boolean closed;

    private volatile boolean full;

    /** The throttle of an engine that is written whenever this one is, by writers that do not wait for it. */
    private volatile @Nullable WriteThrottle followed;

    WriteThrottle(Clock clock, Scheduler scheduler, List<WritePressure> pressures) {
        this.clock = clock;
        this.releasing = scheduler.job(Lane.LOG, "acknowledging stalled writes", GRACE_NANOS, this::release);
        this.pressures = List.copyOf(pressures);
        this.lineNanos = clock.monotonicNanos();
    }

    /** From now on a write here also waits until the line of another throttle has passed. */
    void follow(WriteThrottle other) {
        followed = other;
    }

    /** Whether so many writes wait, or so long, that further ones should be refused. */
    boolean isFull() {
        return full;
    }

    /** Runs the acknowledgement of an applied write of that many bytes, now or later on the log lane. */
    void pass(long bytes, Runnable acknowledgement) {
        long delayNanos = delayNanos(bytes);
        long followedNanos = followedDelayNanos();
        if ((delayNanos == 0 && followedNanos == 0) || !stall(delayNanos, followedNanos, acknowledgement)) {
            acknowledgement.run();
        }
    }

    /** How long the line of the followed throttle is; 0 while it has no pressure. */
    private long followedDelayNanos() {
        WriteThrottle other = followed;
        return other == null || other.delayNanos(1) == 0 ? 0 : Math.max(1, other.lineLengthNanos());
    }

    private synchronized long lineLengthNanos() {
        return lineNanos - clock.monotonicNanos();
    }

    private long delayNanos(long bytes) {
        long delayNanos = 0;
        for (WritePressure pressure : pressures) {
            delayNanos = Math.max(delayNanos, pressure.delayNanos(bytes));
        }
        return delayNanos;
    }

    /** False if the write need not wait. */
    private synchronized boolean stall(long delayNanos, long followedNanos, Runnable acknowledgement) {
        long nowNanos = clock.monotonicNanos();
        // No write makes the line longer than the bound, so that nobody waits longer.
        long endNanos = Math.max(Math.max(lineNanos, nowNanos) + delayNanos, nowNanos + followedNanos);
        lineNanos = Math.min(endNanos, nowNanos + STALL_NANOS_MAX);
        if (closed || lineNanos - nowNanos <= GRACE_NANOS) {
            return false;
        }
        stalledWrites.increment();
        stalled.addLast(new Stalled(nowNanos, lineNanos, acknowledgement));
        full = isTooLong(nowNanos);
        if (stalled.size() == 1) {
            releasing.runAfter(lineNanos - nowNanos);
        }
        return true;
    }

    private boolean isTooLong(long nowNanos) {
        return stalled.size() >= STALLED_WRITES_MAX || lineNanos - nowNanos >= STALL_NANOS_MAX;
    }

    private long release() {
        long nowNanos = clock.monotonicNanos();
        boolean eased = delayNanos(1) == 0 && followedDelayNanos() == 0;
        acknowledge(eased ? ease(nowNanos) : firstDueNanos(nowNanos), nowNanos);
        return nextDelayNanos(nowNanos);
    }

    /** Until when all are due, since nobody has to wait any more. */
    private synchronized long ease(long nowNanos) {
        lineNanos = nowNanos;
        return Long.MAX_VALUE;
    }

    /** Until when writes are due. The first one's time has come, whatever the clock says. */
    private synchronized long firstDueNanos(long nowNanos) {
        return stalled.isEmpty() ? nowNanos : Math.max(nowNanos, stalled.getFirst().dueNanos);
    }

    private synchronized long nextDelayNanos(long nowNanos) {
        full = !stalled.isEmpty() && isTooLong(nowNanos);
        return stalled.isEmpty() ? Job.WHEN_ASKED : Math.max(1, stalled.getFirst().dueNanos - nowNanos);
    }

    /** The next one in line that is due; null if there is none. */
    private synchronized @Nullable Stalled pollDue(long dueNanos) {
        return !stalled.isEmpty() && stalled.getFirst().dueNanos <= dueNanos ? stalled.removeFirst() : null;
    }

    /** Runs all that are due, also when one of them throws, which is then thrown on. */
    private void acknowledge(long dueNanos, long nowNanos) {
        Throwable thrown = null;
        for (Stalled write = pollDue(dueNanos); write != null; write = pollDue(dueNanos)) {
            try {
                write.acknowledgement.run();
                stallNanos.add(nowNanos - write.sinceNanos);
            } catch (RuntimeException | Error e) {
                thrown = e;
            }
        }
        LogSyncer.rethrow(thrown);
    }

    /** How many acknowledgements were held back. */
    long stalledWrites() {
        return stalledWrites.sum();
    }

    /** How long acknowledgements were held back, all together. */
    long stallNanos() {
        return stallNanos.sum();
    }

    /** Leaves nobody waiting, now or later. */
    void close() {
        synchronized (this) {
            closed = true;
            full = false;
        }
        acknowledge(Long.MAX_VALUE, clock.monotonicNanos());
    }

    /** Work that falls behind when writes come too fast. Safe for any thread. */
    @FunctionalInterface
    interface WritePressure {

        /**
         * How long all writers together should take for that many bytes, so that the work keeps up; 0 while it does.
         * Asked at every write.
         */
        long delayNanos(long bytes);
    }

    /**
     * Slows writers down when merging falls behind, since every table more makes each read slower. Safe for any thread.
     *
     * <p>A burst makes nobody wait: four tables of one size are merged as soon as they are there, and only at several
     * times as many the speed is limited, and halved for each two tables more.
     */
    static final class CompactionPressure implements WritePressure {
        /** Writes are slowed down when more tables of one level than this lie over one partition. */
        static final int SLOWED_TABLES = 16;

        private static final int TABLES_PER_HALVING = 2;
        private static final int HALVINGS_MAX = 8;
        private static final long NANOS_PER_SECOND = 1_000_000_000L;

        private volatile int overlappingTables;

        /** Whether half as many tables overlap as slow writers down. */
        boolean isNear() {
            return overlappingTables >= SLOWED_TABLES / 2;
        }

        /** States how many tables of one level lie over one partition at most. */
        void overlappingTables(int tables) {
            overlappingTables = tables;
        }

        @Override
        public long delayNanos(long bytes) {
            int beyond = overlappingTables - SLOWED_TABLES;
            if (beyond <= 0) {
                return 0;
            }
            int halvings = Math.min(HALVINGS_MAX, beyond / TABLES_PER_HALVING);
            return bytes * NANOS_PER_SECOND / (MemtableBudget.SLOWED_BYTES_PER_SECOND >> halvings);
        }
    }
}
