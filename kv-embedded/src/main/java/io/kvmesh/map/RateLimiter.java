package io.kvmesh.map;

import io.kvmesh.api.KvRateLimiter;
import io.kvmesh.coordinator.Step;
import io.kvmesh.runtime.Clock;
import java.time.Duration;
import java.util.concurrent.TimeUnit;

/** A rate limit in one key of a map. Immutable, safe for any thread. */
public final class RateLimiter implements KvRateLimiter {
    private final DistributedKvMap<String, Long> passing;
    private final Clock clock;
    private final String name;
    private final long spanMicros;
    private final long intervalMicros;

    /** @param limits has for each limiter when one more would be let through if callers came evenly, in microseconds */
    public RateLimiter(DistributedKvMap<String, Long> limits, Clock clock, String name, int permits, Duration span) {
        Spans.require(span, "span");
        if (permits < 1) {
            throw new IllegalArgumentException(permits + " permits must be at least 1");
        }
        this.clock = clock;
        this.name = name;
        this.spanMicros = TimeUnit.NANOSECONDS.toMicros(span.toNanos());
        this.intervalMicros = Math.max(1, spanMicros / permits);
        // After that it tells nothing that a new one would not.
        this.passing = limits.withTimeToLive(span);
    }

    @Override
    public boolean tryAcquire() {
        return Boolean.TRUE.equals(passing.change(name, reached -> {
            long nowMicros = clock.wallMicros();
            long nextMicros = Math.max(nowMicros, reached == null ? 0 : reached);
            return nextMicros - nowMicros > spanMicros - intervalMicros
                    ? Step.keep(false)
                    : passing.write(nextMicros + intervalMicros, true);
        }));
    }
}
