package io.kvmesh.runtime;

import java.util.concurrent.TimeUnit;

/**
 * Lets other threads run before this one waits, as long as that pays. Safe for any thread; threads that race may lose a
 * count.
 *
 * <p>Where more threads are ready than there are processors, the others add to a batch or bring the answer meanwhile,
 * and nobody has to be woken. But a thread that computes keeps the processor for a whole slice, which a sleeping thread
 * would have cut short. So yields are timed, and stop for a while when most of their time goes into slow ones.
 */
public final class Yielding {
    /** Below the time for which systems leave the processor to a thread that computes. */
    static final long SLOW_NANOS = TimeUnit.MICROSECONDS.toNanos(1_500);

    /** Time in quick yields makes up for so many times as much in slow ones. */
    private static final int QUICK_WEIGHT = 2;

    /** Yields stop when slow ones have lost so much time that quick ones did not make up for. */
    static final long LOSS_NANOS_MAX = TimeUnit.MILLISECONDS.toNanos(40);

    static final long PAUSE_NANOS_MIN = TimeUnit.MILLISECONDS.toNanos(50);
    static final long PAUSE_NANOS_MAX = TimeUnit.SECONDS.toNanos(5);

    private final Clock clock;
    private volatile long resumedNanos;
    private volatile long pauseNanos = PAUSE_NANOS_MIN;
    private volatile long lossNanos;

    public Yielding(Clock clock) {
        this.clock = clock;
        this.resumedNanos = clock.monotonicNanos();
    }

    /**
     * Returns whether it has yielded.
     *
     * @param crowd how many threads yield at about this time, and so see the same stall
     */
    @SuppressWarnings("ThreadPriorityCheck") // only speed depends on what the system makes of a yield
    public boolean yieldIfItPays(int crowd) {
        long beganNanos = clock.monotonicNanos();
        if (beganNanos - resumedNanos < 0) {
            return false;
        }
        Thread.yield();
        long nowNanos = clock.monotonicNanos();
        long tookNanos = nowNanos - beganNanos;
        long loss = lossNanos;
        if (tookNanos >= SLOW_NANOS) {
            onSlow(tookNanos / crowd, nowNanos);
        } else if (loss > 0) {
            lossNanos = Math.max(0, loss - QUICK_WEIGHT * tookNanos / crowd);
        }
        return true;
    }

    /** A pause is twice the last one if the yields between them went well only for a moment. */
    private synchronized void onSlow(long tookNanos, long nowNanos) {
        long loss = lossNanos + tookNanos;
        if (nowNanos - resumedNanos < 0) {
            return;
        }
        if (loss >= LOSS_NANOS_MAX) {
            boolean isAgain = nowNanos - resumedNanos < 4 * LOSS_NANOS_MAX;
            pauseNanos = isAgain ? Math.min(PAUSE_NANOS_MAX, 2 * pauseNanos) : PAUSE_NANOS_MIN;
            resumedNanos = nowNanos + pauseNanos;
        }
        lossNanos = loss >= LOSS_NANOS_MAX ? 0 : loss;
    }
}
