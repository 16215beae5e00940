package io.kvmesh.hint;

import io.kvmesh.hint.HintBook.HintCounters;
import io.kvmesh.metadata.Hint;
import io.kvmesh.metadata.HintStoreException;
import io.kvmesh.runtime.Clock;
import io.kvmesh.runtime.Job;
import io.kvmesh.runtime.Lane;
import io.kvmesh.runtime.Scheduler;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Hints on their way to the book. Guarded by its own monitor, which is never held while a store works.
 *
 * <p>Whoever brings a hint goes on at once; the hint lane writes down all that came meanwhile in one transaction, and
 * only then tells those who brought them.
 */
final class HintQueue {
    private static final Logger LOG = LoggerFactory.getLogger(HintQueue.class);

    private static final long RESTART_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /** Without further hints nobody finds out that the store works again. */
    private static final long FAILURE_TOLD_NANOS = TimeUnit.MINUTES.toNanos(1);

    private final Clock clock;
    private final Job writing;
    private final HintLimits limits;
    private final HintCounters counters;
    private final ArrayDeque<Waiting> waiting = new ArrayDeque<>();
    private long waitingBytes;
    /** How many are being written down. */
    private volatile int inBatch;

    private @Nullable HintBook book;
    /** Why no hint is taken any more. */
    private @Nullable String shut;

    /** Why the last hints were not written down; null if they were. */
    private volatile @Nullable String failure;

    private volatile long failedNanos;

    private record Waiting(Hint hint, HintListener listener) {}

    HintQueue(Scheduler scheduler, Clock clock, HintLimits limits, HintCounters counters) {
        this.writing = scheduler.job(Lane.HINT, "keeping hints", RESTART_NANOS, this::drain);
        this.clock = clock;
        this.limits = limits;
        this.counters = counters;
    }

    /** Takes a hint that is to be kept. Safe for any thread; does not block. */
    void offer(Hint hint, HintListener listener) {
        String obstacle;
        synchronized (this) {
            obstacle = obstacle(hint);
            if (obstacle == null) {
                waiting.addLast(new Waiting(hint, listener));
                waitingBytes += hint.bytes();
                drainLater();
            }
        }
        if (obstacle != null) {
            counters.refused.increment();
            listener.onNotKept(obstacle);
        }
    }

    /** How many hints were taken that are neither in the book nor refused yet. */
    synchronized int unwritten() {
        return waiting.size() + inBatch;
    }

    /** Why hints were not written down of late. */
    Optional<String> problem() {
        return Optional.ofNullable(failure).filter(text -> clock.monotonicNanos() - failedNanos < FAILURE_TOLD_NANOS);
    }

    /** From here on hints are written down in this book. Called on the hint lane. */
    synchronized void use(HintBook opened) {
        shut = null;
        book = opened;
        drainLater();
    }

    /** Writes down what waits, or refuses it if there is no book, and refuses what comes. Called on the hint lane. */
    void shut(String reason) {
        HintBook last;
        List<Waiting> rest;
        synchronized (this) {
            shut = reason;
            last = book;
            book = null;
            rest = takeAll(Integer.MAX_VALUE);
        }
        if (last == null) {
            refuse(rest, reason);
            return;
        }
        for (int from = 0; from < rest.size(); from += limits.batchMax()) {
            write(rest.subList(from, Math.min(from + limits.batchMax(), rest.size())), last);
        }
    }

    /** Writes down what waits. Called on the hint lane. */
    long drain() {
        List<Waiting> batch;
        HintBook to;
        synchronized (this) {
            to = book;
            batch = to == null ? List.of() : takeAll(limits.batchMax());
            inBatch = batch.size();
            drainLater();
        }
        try {
            if (to != null && !batch.isEmpty()) {
                write(batch, to);
            }
        } finally {
            inBatch = 0;
        }
        return Job.WHEN_ASKED;
    }

    private void write(List<Waiting> all, HintBook to) {
        refuse(
                all.stream().filter(entry -> to.refuses(entry.hint())).toList(),
                "too many writes wait here for their replicas");
        List<Waiting> batch =
                all.stream().filter(entry -> !to.refuses(entry.hint())).toList();
        if (to.bytes() > limits.bytesMax()) {
            refuse(batch, "hints for all members take more than " + limits.bytesMax() + " bytes");
            return;
        }
        try {
            to.add(batch.stream().map(Waiting::hint).toList());
            failure = null;
        } catch (HintStoreException e) {
            failedNanos = clock.monotonicNanos();
            failure = "hints for members that are down are lost: " + e.getMessage();
            LOG.warn("{} hints cannot be kept", batch.size(), e);
            refuse(batch, String.valueOf(e.getMessage()));
            return;
        }
        batch.forEach(entry -> entry.listener().onKept());
    }

    private void refuse(List<Waiting> batch, String reason) {
        counters.refused.add(batch.size());
        batch.forEach(entry -> entry.listener().onNotKept(reason));
    }

    private @Nullable String obstacle(Hint hint) {
        if (shut != null) {
            return shut;
        }
        if (waiting.size() >= limits.waitingMax()) {
            return "more than " + limits.waitingMax() + " hints wait to be written down";
        }
        if (waitingBytes + hint.bytes() > limits.waitingBytesMax()) {
            return "more than " + limits.waitingBytesMax() + " bytes of hints wait to be written down";
        }
        return null;
    }

    private void drainLater() {
        if (book != null && !waiting.isEmpty()) {
            writing.runSoon();
        }
    }

    private List<Waiting> takeAll(int countMax) {
        List<Waiting> taken = new ArrayList<>();
        Waiting next = waiting.pollFirst();
        while (next != null) {
            taken.add(next);
            waitingBytes -= next.hint().bytes();
            next = taken.size() < countMax ? waiting.pollFirst() : null;
        }
        return taken;
    }

    /** Learns once what became of a hint that was to be kept. Called on any thread; must not block. */
    interface HintListener {
        /** The hint is durable. */
        void onKept();

        /** The hint is not kept, as far as is known. */
        void onNotKept(String reason);
    }
}
