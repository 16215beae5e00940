package io.kvmesh.runtime;

import io.kvmesh.api.KvException;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Work in the background that does not end before its member does, whatever it throws. Guarded by its own monitor,
 * which is not held while the work is done.
 *
 * <ol>
 *   <li>It runs when somebody asks for it, and at the time that its last run told. It may also run earlier, and looks
 *       then what there is to do.
 *   <li>One run follows the other, and is for all who have asked before it. Who asks during a run gets another one.
 *   <li>A run that throws is followed by another one after a pause. To plan a run takes no memory.
 *   <li>A job that fails several times in a row has a {@link #problem()}, which the member's health shows.
 * </ol>
 *
 * A job that waits for other members is made by {@link Jobs}, and has a thread of its own. A job that works on the
 * state of a lane is made by {@link Scheduler#job}, runs on that lane, and waits for nothing but the disk.
 */
public final class Job {
    /** Told by a run after which there is nothing to do until somebody asks. */
    public static final long WHEN_ASKED = Long.MAX_VALUE;

    /** One failure may be of the moment. */
    public static final int FAILURES_TOLD_MIN = 3;

    /** A job that asks others pauses twice as long after each failure, up to this. */
    private static final long RESTART_NANOS_MAX = TimeUnit.MINUTES.toNanos(1);

    /** Longer delays are cut to this, so that the sum with the present does not overflow. */
    private static final long DELAY_NANOS_MAX = Long.MAX_VALUE / 4;

    private static final Logger LOG = LoggerFactory.getLogger(Job.class);

    private final Scheduler scheduler;
    private final Lane lane;
    private final String what;
    private final long restartNanos;
    private final Work work;
    private final Run run = new Run();
    private final Scheduler.Timer timer;

    /** The delay with which the next run was planned. Read without the monitor, since each write of a store asks. */
    private volatile long plannedNanos = WHEN_ASKED;

    private boolean running;

    /** Whether the time of the next run came during the present one. */
    private boolean overdue;

    private int failures;
    private volatile @Nullable Throwable lastingFailure;

    /** What a job does when it runs. */
    @FunctionalInterface
    public interface Work {
        /**
         * Does what there is to do.
         *
         * @return after how many nanoseconds it is to run again; {@link Job#WHEN_ASKED} if only when somebody asks
         */
        long run();
    }

    Job(Scheduler scheduler, Lane lane, String what, long restartNanos, Work work) {
        this.scheduler = scheduler;
        this.lane = lane;
        this.what = what;
        this.restartNanos = restartNanos;
        this.work = work;
        this.timer = scheduler.timer(lane, run);
    }

    /** Lets it run soon. No effect when the member stops. */
    public void runSoon() {
        runAfter(0);
    }

    /** Lets it run after a delay, unless a run is planned with a delay that is no longer. */
    public void runAfter(long delayNanos) {
        if (delayNanos < plannedNanos) {
            plan(Math.max(0, delayNanos));
        }
    }

    private synchronized void plan(long delayNanos) {
        long before = plannedNanos;
        if (delayNanos >= before) {
            return;
        }
        plannedNanos = delayNanos;
        try {
            if (delayNanos > 0 || !isTakenByLane()) {
                timer.start(Math.min(delayNanos, DELAY_NANOS_MAX));
            }
        } catch (RuntimeException | Error e) {
            // Whoever asks next tries again, or the job would never run any more.
            plannedNanos = before;
            throw e;
        }
    }

    /** Offers a run without the timer, which is faster. The lane of jobs would start a thread in the caller's time. */
    private boolean isTakenByLane() {
        try {
            return lane != Lane.JOB && scheduler.offer(lane, run);
        } catch (OutOfMemoryError e) {
            return false;
        }
    }

    /** Whether it runs, or is about to. */
    public synchronized boolean isAtWork() {
        return running || plannedNanos == 0;
    }

    /** What is wrong with it, in a sentence; empty if it does its work. */
    public Optional<String> problem() {
        Throwable failure = lastingFailure;
        return failure == null
                ? Optional.empty()
                : Optional.of(what + " fails again and again: "
                        + (failure instanceof KvException ? failure.getMessage() : failure));
    }

    /** The task that comes to the lane. Its text is the name of the job. */
    private final class Run implements Runnable {
        @Override
        public void run() {
            if (!begins()) {
                return;
            }
            // If not even the failure can be dealt with.
            long pauseNanos = restartNanos;
            try {
                pauseNanos = work.run();
                succeeded();
            } catch (CancellationException e) {
                LOG.debug("{} ends with the member", what);
            } catch (KvException e) {
                pauseNanos = failed(e);
                LOG.warn("{} failed, and is tried again after {} ms", what, pauseNanos / 1_000_000, e);
            } catch (Throwable e) {
                pauseNanos = failed(e);
                // The lane reports it.
                throw e;
            } finally {
                ended(pauseNanos);
            }
        }

        @Override
        public String toString() {
            return what;
        }
    }

    private synchronized boolean begins() {
        if (plannedNanos == WHEN_ASKED) {
            return false;
        }
        plannedNanos = WHEN_ASKED;
        overdue = running;
        running = true;
        return !overdue;
    }

    private synchronized void succeeded() {
        failures = 0;
        lastingFailure = null;
    }

    /** How long it pauses. */
    private synchronized long failed(Throwable failure) {
        long doubledNanos = Math.min(restartNanos << Math.min(failures, 6), RESTART_NANOS_MAX);
        failures++;
        lastingFailure = failures < FAILURES_TOLD_MIN ? null : failure;
        return lane == Lane.JOB ? doubledNanos : restartNanos;
    }

    private synchronized void ended(long pauseNanos) {
        running = false;
        runAfter(overdue ? 0 : pauseNanos);
    }
}
