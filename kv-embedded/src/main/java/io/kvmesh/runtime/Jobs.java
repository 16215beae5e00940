package io.kvmesh.runtime;

import io.kvmesh.api.StoreException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.TimeUnit;

/**
 * The jobs of one member that wait for others, and the way in which their code waits. Guarded by its own monitor, which
 * is not held while anybody waits.
 *
 * <p>The code of a job is straight-line code: it asks, waits here for the answer, and goes on. When the member stops,
 * each wait ends with a {@link CancellationException}. That is no {@code KvException}, so that nobody takes it for an
 * obstacle and goes on.
 */
public final class Jobs implements AutoCloseable {
    /** How long {@link #close()} waits for code that does not wait itself, as in a call of a slow disk. */
    private static final long CLOSE_WAIT_NANOS = TimeUnit.SECONDS.toNanos(5);

    /** After so long whoever was to give an answer has failed, and the job begins anew. */
    private static final long WAIT_NANOS_MAX = TimeUnit.MINUTES.toNanos(10);

    private static final long RESTART_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final Scheduler scheduler;
    private final Clock clock;
    private final Blocking blocking;

    private final List<Signal> awaited = new ArrayList<>();
    private final Signal ended = new Signal();
    private int added;
    private int running;
    private boolean closed;

    public Jobs(Scheduler scheduler, Clock clock, Blocking blocking) {
        this.scheduler = scheduler;
        this.clock = clock;
        this.blocking = blocking;
    }

    /**
     * Adds a job, which runs when it is asked to.
     *
     * @param what goes before "fails" in the health of the member: "comparing replicas"
     */
    public synchronized Job add(String what, Job.Work work) {
        // With a thread for each, no job waits for another one to end.
        Invariants.check(added++ < Lane.JOB.threads(), "there are more jobs than threads for them");
        return scheduler.job(Lane.JOB, what, RESTART_NANOS, () -> {
            if (!begin()) {
                return Job.WHEN_ASKED;
            }
            try {
                return work.run();
            } finally {
                end();
            }
        });
    }

    /**
     * Waits until the signal fired or the monotonic clock reached the deadline. Not for transport threads and other
     * lanes than {@link Lane#JOB}.
     *
     * @return whether the signal fired
     * @throws CancellationException if the member stops
     * @throws StoreException if the calling thread was interrupted; its interrupt status stays set
     */
    public boolean await(Signal signal, long deadlineNanos) {
        synchronized (this) {
            requireOpen();
            awaited.add(signal);
        }
        boolean fired;
        try {
            fired = blocking.await(signal, deadlineNanos);
        } catch (InterruptedException e) {
            throw new StoreException("interrupted while waiting", e);
        } finally {
            synchronized (this) {
                awaited.remove(signal);
            }
        }
        requireOpen();
        return fired;
    }

    /**
     * Waits for a signal that comes unless something has failed, as {@link #await(Signal, long)} does.
     *
     * @throws StoreException if it does not come within minutes
     */
    public void await(Signal signal) {
        if (!await(signal, clock.monotonicNanos() + WAIT_NANOS_MAX)) {
            throw new StoreException(
                    "there is no answer after " + TimeUnit.NANOSECONDS.toMinutes(WAIT_NANOS_MAX) + " minutes");
        }
    }

    /** Lets time pass, as {@link #await(Signal, long)} does. */
    public void pause(long nanos) {
        if (nanos > 0) {
            await(new Signal(), clock.monotonicNanos() + nanos);
        }
    }

    private synchronized void requireOpen() {
        if (closed) {
            throw new CancellationException("the member stops");
        }
    }

    /** Ends what runs where it waits, and starts nothing any more. Returns when nothing runs, within a bound. */
    @Override
    public void close() {
        List<Signal> waits;
        synchronized (this) {
            closed = true;
            waits = List.copyOf(awaited);
            if (running == 0) {
                ended.fire();
            }
        }
        waits.forEach(Signal::fire);
        blocking.awaitInterrupted(ended, clock.monotonicNanos() + CLOSE_WAIT_NANOS);
    }

    /** A run of a job begins, unless the member stops. */
    private synchronized boolean begin() {
        running += closed ? 0 : 1;
        return !closed;
    }

    private synchronized void end() {
        running--;
        if (closed && running == 0) {
            ended.fire();
        }
    }
}
