package io.kvmesh.map;

import io.kvmesh.api.KvException;
import io.kvmesh.api.KvLock;
import io.kvmesh.api.StoreException;
import io.kvmesh.coordinator.Step;
import io.kvmesh.runtime.Signal;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A lock with a lease, whose state is one {@link LockEntry}. Immutable, safe for any thread.
 *
 * <ol>
 *   <li>A caller waits until it is first in {@link LocalLockQueues}, and then in {@link MeshLockQueues}.
 *   <li>It replaces a free entry by compare-and-set, with a token from {@link LockTokens}. Only this step decides which
 *       caller holds the lock.
 *   <li>While the entry is not free, the caller polls it. A release on the same member wakes the caller at once.
 *   <li>After an unknown outcome the caller may find its own proposal in the entry. It treats that entry as free, or
 *       releases it when it gives up.
 * </ol>
 */
final class LeaseLock implements KvLock {
    private static final Logger LOG = LoggerFactory.getLogger(LeaseLock.class);

    /** The pause between polls doubles from the minimum to the maximum while the holder stays the same. */
    private static final long POLL_NANOS_MIN = TimeUnit.MILLISECONDS.toNanos(1);

    private static final long POLL_NANOS_MAX = TimeUnit.MILLISECONDS.toNanos(20);
    private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /** A caller remembers its latest proposals with an unknown outcome. An older one ends with its lease. */
    private static final int PROPOSALS_IN_DOUBT_MAX = 64;

    /** The result of a compare-and-set that finds the lock held. */
    private static final long NO_TOKEN = 0;

    private final Locks shared;
    private final DistributedKvMap<String, String> entries;
    private final String name;
    private final long leaseMillis;

    LeaseLock(Locks shared, DistributedKvMap<String, String> entries, String name, long leaseMillis) {
        this.shared = shared;
        this.entries = entries;
        this.name = name;
        this.leaseMillis = leaseMillis;
    }

    @Override
    public Optional<Hold> tryLock() {
        if (shared.localQueues.hasWaiters(name)) {
            return Optional.empty();
        }
        shared.members.ensureClockCompared();
        Acquisition acquisition = new Acquisition();
        try {
            return acquisition.attempt();
        } finally {
            acquisition.end();
        }
    }

    @Override
    public Optional<Hold> tryLock(Duration timeout) {
        Duration bounded = timeout.compareTo(Spans.MAX) < 0 ? timeout : Spans.MAX;
        long deadlineNanos = shared.clock.monotonicNanos() + (bounded.isNegative() ? 0 : bounded.toNanos());
        Acquisition acquisition = new Acquisition();
        LocalLockQueues.Waiter waiter = shared.localQueues.enter(name);
        try {
            return acquisition.await(waiter, deadlineNanos);
        } finally {
            try {
                acquisition.end();
            } finally {
                shared.localQueues.leave(name, waiter);
            }
        }
    }

    private long nowMillis() {
        return TimeUnit.MICROSECONDS.toMillis(shared.hlc.nowMicros());
    }

    /** One call of {@code tryLock}. Confined to the caller's thread. */
    private final class Acquisition {
        private final MeshLockQueues.Place place = shared.meshQueues.arrive(name);

        /** The entries that this call proposed and that may have been stored, the latest last. */
        private final List<LockEntry> inDoubt = new ArrayList<>();

        /** Null before the first attempt of a caller that waits. */
        private @Nullable LockEntry polled;

        private long pollNanos = POLL_NANOS_MIN;

        /** Whether the call ends with a result, and so has time to wait for replicas. */
        private boolean returns;

        Optional<Hold> await(LocalLockQueues.Waiter waiter, long deadlineNanos) {
            while (true) {
                Signal wakeUp = waiter.nextWakeUp();
                long pauseNanos = Long.MAX_VALUE;
                if (shared.localQueues.isFirst(name, waiter)) {
                    try {
                        Optional<Hold> hold = poll();
                        if (hold.isPresent() || isOver(deadlineNanos)) {
                            returns = true;
                            return hold;
                        }
                        place.keep();
                        pauseNanos = pollNanos;
                    } catch (KvException e) {
                        if (!e.retryable() || isOver(deadlineNanos)) {
                            throw e;
                        }
                        LOG.debug("An attempt to take lock '{}' failed, and is repeated", name, e);
                        pauseNanos = RETRY_NANOS;
                    }
                } else if (isOver(deadlineNanos)) {
                    return Optional.empty();
                }
                long nowNanos = shared.clock.monotonicNanos();
                pause(wakeUp, nowNanos + Math.min(pauseNanos, deadlineNanos - nowNanos));
            }
        }

        /** Reads before it competes, since a compare-and-set would delay the holder's renewals and release. */
        private Optional<Hold> poll() {
            shared.members.ensureClockCompared();
            LockEntry before = polled;
            if (before == null) {
                polled = LockEntry.released(0);
                return attempt();
            }
            LockEntry entry = LockEntry.parse(entries.get(name));
            polled = entry;
            pollNanos = entry.token() == before.token() ? Math.min(2 * pollNanos, POLL_NANOS_MAX) : POLL_NANOS_MIN;
            if (inDoubt.contains(entry)) {
                return take();
            }
            return entry.isFreeAt(nowMillis()) ? attempt() : Optional.empty();
        }

        Optional<Hold> attempt() {
            return place.isFirst() ? take() : Optional.empty();
        }

        private Optional<Hold> take() {
            Long token = null;
            while (token == null) {
                shared.tokens.refreshFloor();
                token = compareAndSet();
            }
            if (token == NO_TOKEN) {
                return Optional.empty();
            }
            // The entry is newer than every earlier proposal, so none of those can take effect any more.
            inDoubt.clear();
            return Optional.of(new LeaseHold(token));
        }

        private @Nullable Long compareAndSet() {
            List<LockEntry> proposed = new ArrayList<>();
            try {
                return entries.change(name, text -> propose(LockEntry.parse(text), proposed));
            } catch (KvException e) {
                if (e.outcome() == KvException.Outcome.UNKNOWN) {
                    inDoubt.addAll(proposed);
                    inDoubt.subList(0, Math.max(0, inDoubt.size() - PROPOSALS_IN_DOUBT_MAX))
                            .clear();
                }
                throw e;
            }
        }

        /** The result is the new token, {@link #NO_TOKEN}, or null if the cached floor has become too old. */
        private Step<Long> propose(LockEntry last, List<LockEntry> proposed) {
            long nowMillis = nowMillis();
            if (!last.isFreeAt(nowMillis) && !inDoubt.contains(last)) {
                return Step.keep(NO_TOKEN);
            }
            OptionalLong token = shared.tokens.next(last);
            if (token.isEmpty()) {
                return Step.keep(null);
            }
            LockEntry next = new LockEntry(token.getAsLong(), nowMillis + leaseMillis);
            proposed.add(next);
            return entries.write(next.text(), next.token());
        }

        /** Gives up the place in the queue, and any lease that this call has without knowing it. */
        void end() {
            if (returns) {
                place.leave();
            } else {
                shared.blocking.putInterruptOff(place::leaveInBackground);
            }
            if (!inDoubt.isEmpty()) {
                shared.blocking.putInterruptOff(this::releaseInBackground);
            }
        }

        /** Also overwrites an entry that is older than the proposal, which could still surface from one replica. */
        private void releaseInBackground() {
            List<LockEntry> proposals = List.copyOf(inDoubt);
            long latestToken = proposals.get(proposals.size() - 1).token();
            entries.async()
                    .compute(name, (same, text) -> {
                        LockEntry last = LockEntry.parse(text);
                        return proposals.contains(last) || (last.isFreeAt(nowMillis()) && last.token() < latestToken)
                                ? LockEntry.released(latestToken).text()
                                : text;
                    })
                    .exceptionally(failure -> {
                        LOG.debug("Lock '{}' may stay taken until its lease ends", name, failure);
                        return null;
                    });
        }

        private boolean isOver(long deadlineNanos) {
            return shared.clock.monotonicNanos() - deadlineNanos >= 0;
        }

        private void pause(Signal wakeUp, long untilNanos) {
            try {
                shared.blocking.await(wakeUp, untilNanos);
            } catch (InterruptedException e) {
                throw new StoreException("interrupted while waiting for lock '" + name + "'", e);
            }
        }
    }

    /** Safe for any thread. */
    private final class LeaseHold implements Hold {
        private final long token;
        private volatile boolean closing;
        private volatile boolean released;

        LeaseHold(long token) {
            this.token = token;
        }

        @Override
        public long token() {
            return token;
        }

        @Override
        public boolean renew() {
            return !closing && replaceIfHeld(() -> new LockEntry(token, nowMillis() + leaseMillis));
        }

        @Override
        public void close() {
            closing = true;
            while (!released) {
                shared.blocking.putInterruptOff(this::release);
            }
            shared.localQueues.wakeFirst(name);
        }

        /** Returns without a release if the thread is interrupted meanwhile. */
        private void release() {
            try {
                replaceIfHeld(() -> LockEntry.released(token));
                released = true;
            } catch (KvException e) {
                if (!(e.getCause() instanceof InterruptedException)) {
                    throw e;
                }
            }
        }

        /** The stored entry decides, so a renewal that races with the release cannot take the lock again. */
        private boolean replaceIfHeld(Supplier<LockEntry> next) {
            shared.members.ensureClockCompared();
            return Boolean.TRUE.equals(entries.change(
                    name,
                    text -> LockEntry.parse(text).belongsTo(token)
                            ? entries.write(next.get().text(), true)
                            : Step.keep(false)));
        }
    }
}
