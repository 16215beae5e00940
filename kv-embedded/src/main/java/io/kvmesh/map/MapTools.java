package io.kvmesh.map;

import io.kvmesh.api.KvCounter;
import io.kvmesh.api.KvLock;
import io.kvmesh.api.KvRateLimiter;
import io.kvmesh.api.SplitKey;
import io.kvmesh.api.StoreException;
import io.kvmesh.coordinator.Step;
import io.kvmesh.runtime.Blocking;
import io.kvmesh.runtime.Clock;
import io.kvmesh.runtime.Signal;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.IntSupplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * What people would otherwise build on top of a map: locks, counters and limits, each a key of a map of its own.
 * Immutable, safe for any thread.
 */
public final class MapTools {
    private static final Duration SPAN_MIN = Duration.ofMillis(1);
    private static final Duration SPAN_MAX = Duration.ofDays(365);
    private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(20);

    /** Into how many keys a split key is cut. Stored sums depend on it, so it can only grow. */
    private static final int SPLIT_PARTS = 64;

    private final Clock clock;
    private final Blocking blocking;

    public MapTools(Clock clock, Blocking blocking) {
        this.clock = clock;
        this.blocking = blocking;
    }

    /**
     * A lock by its name.
     *
     * @param locks has for each lock the latest token and until when that is valid, 0 if it was given back
     */
    public KvLock lock(DistributedKvMap<String, String> locks, String name, Duration lease) {
        requireSpan(lease, "lease");
        return new LeaseLock(locks, name, TimeUnit.NANOSECONDS.toMillis(lease.toNanos()));
    }

    public KvCounter counter(DistributedKvMap<String, Long> counters, String name) {
        return new Counter(counters, name);
    }

    /**
     * A sum by its name. Each member keeps to one part: its own callers share rounds, and it has no rival for ballots.
     *
     * @param parts has {@code name#0} and so on
     * @param rank differs from member to member as a rule
     */
    public SplitKey splitKey(DistributedKvMap<String, Long> parts, String name, IntSupplier rank) {
        return new SplitKey() {
            @Override
            public void add(long delta) {
                parts.merge(name + "#" + rank.getAsInt() % SPLIT_PARTS, delta, Long::sum);
            }

            @Override
            public long sum() {
                List<String> keys = IntStream.range(0, SPLIT_PARTS)
                        .mapToObj(part -> name + "#" + part)
                        .toList();
                return parts.getAll(keys).values().stream()
                        .mapToLong(Long::longValue)
                        .sum();
            }
        };
    }

    /**
     * A limit by its name.
     *
     * @param limits has for each limiter when one more would be let through if callers came evenly, in microseconds
     */
    public KvRateLimiter limiter(DistributedKvMap<String, Long> limits, String name, int permits, Duration span) {
        requireSpan(span, "span");
        if (permits < 1) {
            throw new IllegalArgumentException(permits + " permits must be at least 1");
        }
        long spanMicros = TimeUnit.NANOSECONDS.toMicros(span.toNanos());
        long intervalMicros = Math.max(1, spanMicros / permits);
        // After that it tells nothing that a new one would not.
        DistributedKvMap<String, Long> passing = limits.withTimeToLive(span);
        return () -> Boolean.TRUE.equals(passing.change(name, reached -> {
            long nowMicros = clock.wallMicros();
            long nextMicros = Math.max(nowMicros, reached == null ? 0 : reached);
            return nextMicros - nowMicros > spanMicros - intervalMicros
                    ? Step.keep(false)
                    : passing.write(nextMicros + intervalMicros, true);
        }));
    }

    private static void requireSpan(Duration duration, String name) {
        if (duration.compareTo(SPAN_MIN) < 0 || duration.compareTo(SPAN_MAX) > 0) {
            throw new IllegalArgumentException(name + " " + duration + " must be between 1 ms and 365 days");
        }
    }

    private record Counter(DistributedKvMap<String, Long> counters, String name) implements KvCounter {
        @Override
        public long get() {
            return counters.getOrDefault(name, 0L);
        }

        @Override
        public long add(long delta) {
            Long sum = counters.merge(name, delta, Long::sum);
            return sum == null ? 0 : sum;
        }

        @Override
        public boolean compareAndSet(long expected, long next) {
            return Boolean.TRUE.equals(counters.change(
                    name,
                    present -> (present == null ? 0 : present) == expected
                            ? counters.write(next, true)
                            : Step.keep(false)));
        }
    }

    /** A token and until when it is valid, as text: "17 1766450000000". */
    private record Lease(long token, long untilMillis) {
        static Lease parse(@Nullable String text) {
            if (text == null) {
                return new Lease(0, 0);
            }
            String[] parts = text.split(" ", 2);
            return new Lease(Long.parseLong(parts[0]), Long.parseLong(parts[1]));
        }

        @Override
        public String toString() {
            return token + " " + untilMillis;
        }
    }

    private final class LeaseLock implements KvLock {
        private final DistributedKvMap<String, String> locks;
        private final String name;
        private final long leaseMillis;

        LeaseLock(DistributedKvMap<String, String> locks, String name, long leaseMillis) {
            this.locks = locks;
            this.name = name;
            this.leaseMillis = leaseMillis;
        }

        private long nowMillis() {
            return TimeUnit.MICROSECONDS.toMillis(clock.wallMicros());
        }

        @Override
        public Optional<Hold> tryLock() {
            Long token = locks.change(name, text -> {
                Lease last = Lease.parse(text);
                long nowMillis = nowMillis();
                return last.untilMillis() > nowMillis
                        ? Step.keep(null)
                        : locks.write(
                                new Lease(last.token() + 1, nowMillis + leaseMillis).toString(), last.token() + 1);
            });
            return token == null ? Optional.empty() : Optional.of(new LeaseHold(token));
        }

        @Override
        public Optional<Hold> tryLock(Duration patience) {
            long endNanos = clock.monotonicNanos() + (patience.compareTo(SPAN_MAX) < 0 ? patience : SPAN_MAX).toNanos();
            while (true) {
                Optional<Hold> hold = tryLock();
                long leftNanos = endNanos - clock.monotonicNanos();
                if (hold.isPresent() || leftNanos <= 0) {
                    return hold;
                }
                try {
                    blocking.await(new Signal(), clock.monotonicNanos() + Math.min(leftNanos, RETRY_NANOS));
                } catch (InterruptedException e) {
                    throw new StoreException("interrupted while waiting for lock '" + name + "'", e);
                }
            }
        }

        /** Changes the lease of a token, if that is the latest one. */
        private boolean change(long token, long untilMillis) {
            return Boolean.TRUE.equals(locks.change(
                    name,
                    text -> Lease.parse(text).token() == token
                            ? locks.write(new Lease(token, untilMillis).toString(), true)
                            : Step.keep(false)));
        }

        private final class LeaseHold implements Hold {
            private final long token;
            private volatile boolean closed;

            LeaseHold(long token) {
                this.token = token;
            }

            @Override
            public long token() {
                return token;
            }

            @Override
            public boolean renew() {
                return !closed && change(token, nowMillis() + leaseMillis);
            }

            @Override
            public void close() {
                if (!closed) {
                    closed = true;
                    change(token, 0);
                }
            }
        }
    }
}
