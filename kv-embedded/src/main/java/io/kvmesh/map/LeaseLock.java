package io.kvmesh.map;

import io.kvmesh.api.KvLock;
import io.kvmesh.api.StoreException;
import io.kvmesh.coordinator.Step;
import io.kvmesh.runtime.Blocking;
import io.kvmesh.runtime.Clock;
import io.kvmesh.runtime.Signal;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** A lock with a lease in one key of a map. Immutable, safe for any thread. */
public final class LeaseLock implements KvLock {
    private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(20);

    private final Clock clock;
    private final Blocking blocking;
    private final DistributedKvMap<String, String> locks;
    private final String name;
    private final long leaseMillis;

    /** @param locks has for each lock the latest token and until when that is valid, 0 if it was given back */
    public LeaseLock(
            DistributedKvMap<String, String> locks, Clock clock, Blocking blocking, String name, Duration lease) {
        Spans.require(lease, "lease");
        this.clock = clock;
        this.blocking = blocking;
        this.locks = locks;
        this.name = name;
        this.leaseMillis = lease.toMillis();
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
        long endNanos = clock.monotonicNanos() + (patience.compareTo(Spans.MAX) < 0 ? patience : Spans.MAX).toNanos();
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
