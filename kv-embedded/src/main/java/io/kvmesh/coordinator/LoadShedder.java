package io.kvmesh.coordinator;

import io.kvmesh.api.OverloadedException;
import io.kvmesh.runtime.Clock;
import java.util.concurrent.TimeUnit;

/**
 * Refuses asynchronous calls at the door while they come faster than the mesh answers. Guarded by its own monitor.
 * Blocking calls wait instead: see {@link CallSlots}.
 *
 * <ol>
 *   <li>All calls are admitted until one fails while a peer's whole budget of them is under way. So a burst or a
 *       pipeline that fits the budget is never refused here.
 *   <li>Then only a few calls may be under way. Their mean latency is the <em>base</em>: that of the mesh without a
 *       queue.
 *   <li>The limit grows while the mean latency stays near the base, and shrinks otherwise.
 *   <li>After a second without a refusal all calls are admitted again.
 * </ol>
 */
public final class LoadShedder {
    /** So many calls share frames, and still make no queue worth the name. */
    static final int LIMIT_MIN = 32;

    static final long WINDOW_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    static final long CALM_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final int NO_LIMIT = Integer.MAX_VALUE;

    /** The mean latency may be so many times the base. */
    private static final int SLOWDOWN_MAX = 2;

    private final Clock clock;
    private final int budget;
    private int underWay;
    private int limit = NO_LIMIT;
    private long baseNanos;
    private long limitedNanos;
    private long refusedNanos;
    private long windowBeganNanos;
    private long windowSumNanos;
    private int windowCalls;

    /** @param budget how many requests to one peer may await their answers */
    LoadShedder(Clock clock, int budget) {
        this.clock = clock;
        this.budget = budget;
    }

    /**
     * Admits a call, which must {@link #leave} once. Returns when it began.
     *
     * @throws OverloadedException if it is refused
     */
    public long enter() {
        long nowNanos = clock.monotonicNanos();
        if (!admits(nowNanos)) {
            throw new OverloadedException("asynchronous calls come faster than the mesh answers them. Nothing was"
                    + " done; retry after a pause, and keep fewer calls under way.");
        }
        return nowNanos;
    }

    private synchronized boolean admits(long nowNanos) {
        if (limit != NO_LIMIT && nowNanos - refusedNanos > CALM_NANOS) {
            limit = NO_LIMIT;
        }
        if (underWay >= limit) {
            refusedNanos = nowNanos;
            return false;
        }
        underWay++;
        return true;
    }

    /** An admitted call has ended. */
    public synchronized void leave(long beganNanos, boolean failed) {
        long nowNanos = clock.monotonicNanos();
        if (failed && underWay >= Math.max(budget, LIMIT_MIN) && limit > LIMIT_MIN) {
            limitedNanos = nowNanos;
            refusedNanos = nowNanos;
            beginWindow(LIMIT_MIN, nowNanos);
        }
        underWay--;
        // Calls from before the limit have stood in the long queue.
        if (limit != NO_LIMIT && beganNanos - limitedNanos > 0) {
            measure(nowNanos - beganNanos, nowNanos);
        }
    }

    private void measure(long tookNanos, long nowNanos) {
        windowSumNanos += tookNanos;
        windowCalls++;
        if (nowNanos - windowBeganNanos < WINDOW_NANOS || windowCalls < LIMIT_MIN) {
            return;
        }
        long meanNanos = windowSumNanos / windowCalls;
        // A stall may have made the base too long.
        baseNanos = limit == LIMIT_MIN ? meanNanos : Math.min(baseNanos, meanNanos);
        int next = meanNanos <= SLOWDOWN_MAX * baseNanos ? limit + limit / 4 : limit / 2;
        beginWindow(Math.max(LIMIT_MIN, Math.min(next, budget)), nowNanos);
    }

    private void beginWindow(int newLimit, long nowNanos) {
        limit = newLimit;
        windowBeganNanos = nowNanos;
        windowSumNanos = 0;
        windowCalls = 0;
    }
}
