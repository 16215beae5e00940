package io.kvmesh.transport;

import io.kvmesh.runtime.Clock;
import io.kvmesh.runtime.Job;
import io.kvmesh.runtime.Lane;
import io.kvmesh.runtime.Scheduler;
import java.util.function.Consumer;

/**
 * Ticks all registered operations again and again, as long as there are any, and ends those whose deadline has passed.
 * Safe for any thread; ticks come on the control lane.
 */
final class OperationTicks {
    private final PendingTable pending;
    private final Clock clock;
    private final Consumer<RuntimeException> onFailure;
    private final Job sweep;

    /** @param onFailure learns what an operation threw at its tick */
    OperationTicks(PendingTable pending, Clock clock, Scheduler scheduler, Consumer<RuntimeException> onFailure) {
        this.pending = pending;
        this.clock = clock;
        this.onFailure = onFailure;
        this.sweep =
                scheduler.job(Lane.CONTROL, "ending calls whose time is over", PeerMessenger.TICK_NANOS, this::sweep);
    }

    /** Sees to it that an operation that was registered is ticked. */
    void arm() {
        sweep.runAfter(PeerMessenger.TICK_NANOS);
    }

    private long sweep() {
        long now = clock.monotonicNanos();
        for (PendingOperation operation : pending.snapshot()) {
            if (pending.get(operation.correlation) == operation) {
                tick(operation, now);
            }
        }
        return pending.size() > 0 ? PeerMessenger.TICK_NANOS : Job.WHEN_ASKED;
    }

    private void tick(PendingOperation operation, long now) {
        try {
            operation.handler.onTick(now);
        } catch (RuntimeException e) {
            onFailure.accept(e);
        } finally {
            // An operation that fails with an error at each tick keeps those behind it waiting, but not for ever.
            if (now - operation.deadlineNanos >= 0 && pending.remove(operation.correlation) != null) {
                operation.end();
            }
        }
    }
}
