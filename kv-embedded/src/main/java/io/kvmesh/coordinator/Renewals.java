package io.kvmesh.coordinator;

import io.kvmesh.api.ConsistencyLevel;
import io.kvmesh.api.KvException;
import io.kvmesh.api.StoreClosedException;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.Lifetime;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.NodeId;
import io.kvmesh.transport.LogThrottle;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Restarts the idle time of the values that calls have found in one map. Safe for any thread.
 *
 * <p>The call that finds a renewal due waits for it. So there is no queue that could overflow, and readers slow down
 * when the replicas do. Other calls of that key return at once meanwhile. A renewal that fails is logged, and does not
 * fail its call.
 */
public final class Renewals {
    private static final Logger LOG = LoggerFactory.getLogger(Renewals.class);

    private final Coordinator coordinator;
    private final CoordinatorContext context;
    private final MapDescriptor map;
    private final Lifetime lifetime;
    private final Predicate<NodeId> isMember;
    private final LogThrottle warnings;

    /** At most one for each call that is under way. */
    private final Map<Key, Renewal> running = new ConcurrentHashMap<>();

    /** @param lifetime that of the map, with an idle time */
    public Renewals(Coordinator coordinator, MapDescriptor map, Lifetime lifetime) {
        this.coordinator = coordinator;
        this.context = coordinator.context();
        this.map = map;
        this.lifetime = lifetime;
        this.isMember = node -> context.view().get().members().containsKey(node);
        this.warnings = new LogThrottle(context.clock());
    }

    /** Renews the cell that a read has returned, if that is due. May read the disk. */
    public void renew(Key key, @Nullable Cell found, ConsistencyLevel level) {
        if (renewed(found) != null) {
            await(key, () -> start(key, found, level, true));
        }
    }

    /** As {@link #renew} of each key, with many renewals under way at a time. */
    public void renewAll(List<Key> keys, @Nullable Cell[] found, ConsistencyLevel level) {
        BulkCalls.Writes writes = coordinator.bulk().writes();
        for (int i = 0; i < found.length; i++) {
            Key key = keys.get(i);
            Cell cell = found[i];
            if (cell != null && renewed(cell) != null) {
                writes.add(
                        (long) key.length() + cell.value().length,
                        () -> new Followed<>(ended(key, cell, level), read -> start(key, cell, level, true)).start());
            }
        }
        writes.finish();
    }

    /** A window of writes needs an operation for each key, and one that does not fail. */
    private ReadOperation ended(Key key, Cell cell, ConsistencyLevel level) {
        ReadOperation read = new ReadOperation(context, map, key, level, coordinator.deadlineFromNow());
        read.succeed(cell);
        return read;
    }

    /** A read that ends after the renewal of its result. */
    public Operation<Cell> afterRead(Operation<Cell> read, Key key, ConsistencyLevel level) {
        return new Followed<>(read, cell -> start(key, cell, level, false)).start();
    }

    /** Runs an update in this thread, and renews the value if the update keeps it. Returns the ended operation. */
    public <R> Operation<R> update(
            Update<R> update, Function<Update<R>, Operation<R>> starter, Key key, ConsistencyLevel level) {
        AtomicReference<@Nullable Cell> kept = new AtomicReference<>();
        Operation<R> operation = starter.apply(noting(update, kept));
        operation.await();
        if (renewed(kept.get()) != null) {
            await(key, () -> readAndRenew(key, kept.get(), level));
        }
        return operation;
    }

    /** As {@link #update}, for an update that runs in a thread of the store. Returns at once. */
    public <R> Operation<R> updateAsync(
            Update<R> update, Function<Update<R>, Operation<R>> starter, Key key, ConsistencyLevel level) {
        AtomicReference<@Nullable Cell> kept = new AtomicReference<>();
        return new Followed<>(starter.apply(noting(update, kept)), result -> readAndRenew(key, kept.get(), level))
                .start();
    }

    /** An update of the same kind that notes the cell which it keeps. */
    private static <R> Update<R> noting(Update<R> update, AtomicReference<@Nullable Cell> kept) {
        Update<R> noting = cell -> {
            Step<R> step = update.apply(cell);
            kept.set(step.writes() ? null : cell);
            return step;
        };
        if (update instanceof Update.OfApplication) {
            return update.isOptimistic()
                    ? (Update.OptimisticFunction<R>) noting::apply
                    : (Update.OfApplication<R>) noting::apply;
        }
        return update.isOptimistic() ? (Update.Optimistic<R>) noting::apply : noting;
    }

    /** An update may have seen a cell that never took effect, so only the result of a read is renewed. */
    private @Nullable Operation<Cell> readAndRenew(Key key, @Nullable Cell kept, ConsistencyLevel level) {
        if (renewed(kept) == null) {
            return null;
        }
        ReadOperation read = coordinator.readAsync(map, key, level, coordinator.deadlineFromNow());
        return afterRead(read, key, level);
    }

    private @Nullable Cell renewed(@Nullable Cell cell) {
        return cell == null ? null : lifetime.renewed(cell, context.stamps().nowMicros(), isMember);
    }

    /** Null if no renewal is due, or one that is as good is under way. */
    private @Nullable Renewal start(Key key, @Nullable Cell found, ConsistencyLevel level, boolean mayBlock) {
        Cell renewed = renewed(found);
        if (renewed == null) {
            return null;
        }
        Renewal renewal =
                new Renewal(new KeyCall(context, map, key, level, coordinator.deadlineFromNow()), renewed, this);
        Renewal chosen =
                running.merge(key, renewal, (earlier, own) -> covers(earlier.renewed, renewed) ? earlier : own);
        if (!renewal.equals(chosen)) {
            return null;
        }
        renewal.start(mayBlock);
        return renewal;
    }

    private boolean covers(Cell earlier, Cell later) {
        return earlier.writtenVersion().equals(later.writtenVersion())
                && later.expiryMicros() - earlier.expiryMicros() <= lifetime.precisionMicros();
    }

    /** Starts a renewal once a slot is free, as for any blocking call, and waits for its end. */
    private void await(Key key, Supplier<@Nullable Operation<?>> starter) {
        Supplier<@Nullable Object> call = () -> {
            Operation<?> started = starter.get();
            return started == null ? null : started.await();
        };
        try {
            var unused = context.isAlone() ? call.get() : context.slots().<@Nullable Object>inTurn(1, call);
        } catch (KvException e) {
            onFailed(key, e);
        }
    }

    void onEnding(Renewal renewal) {
        running.remove(renewal.call.key(), renewal);
    }

    void onFailed(Key key, KvException reason) {
        if (!(reason instanceof StoreClosedException) && warnings.permits()) {
            LOG.warn(
                    "The idle time of {} may not have been restarted; its next read tries again: {}",
                    KeyOperation.describe(map, key),
                    reason.getMessage());
        }
    }

    /** An operation whose result is held back until a second one has ended, whatever the outcome of that one. */
    private static final class Followed<R> extends Operation<R> {
        private static final long RECHECK_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

        private final Operation<R> first;
        private final Function<@Nullable R, @Nullable Operation<?>> follower;
        private volatile Operation<?> present;

        /** @param follower starts the second operation after the first has succeeded; returns null if there is none */
        Followed(Operation<R> first, Function<@Nullable R, @Nullable Operation<?>> follower) {
            super(first.context, first.deadlineNanos);
            this.first = first;
            this.follower = follower;
            this.present = first;
        }

        Followed<R> start() {
            first.listen(this::follow);
            return this;
        }

        private void follow() {
            KvException failure = first.failureNow();
            if (failure != null) {
                fail(failure);
                return;
            }
            try {
                R result = first.resultNow();
                written = first.written;
                Operation<?> second = follower.apply(result);
                if (second == null) {
                    succeed(result);
                } else {
                    present = second;
                    second.listen(() -> succeed(result));
                }
            } catch (Throwable e) {
                throwToCaller(e);
            }
        }

        @Override
        void expire() {
            long nowNanos = context.clock().monotonicNanos();
            if (nowNanos - present.deadlineNanos >= 0) {
                present.expire();
            }
            deadlineNanos = nowNanos + Math.max(RECHECK_NANOS, present.deadlineNanos - nowNanos);
        }

        @Override
        KvException interrupted(InterruptedException cause) {
            return first.interrupted(cause);
        }

        @Override
        StoreClosedException closed() {
            return first.closed();
        }

        /** An update must not go on after its caller was told of a failure. */
        @Override
        void ended() {
            KvException failure = failureNow();
            if (failure != null && !first.isDone()) {
                first.fail(failure);
            }
        }
    }
}
