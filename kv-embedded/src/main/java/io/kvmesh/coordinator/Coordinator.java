package io.kvmesh.coordinator;

import io.kvmesh.api.ConsistencyLevel;
import io.kvmesh.api.KeyInfo;
import io.kvmesh.api.KvException;
import io.kvmesh.cache.HotKeyCache;
import io.kvmesh.cache.HotKeys;
import io.kvmesh.coordinator.ConditionalOperation.Where;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.KeyOrder;
import io.kvmesh.model.KeySpan;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.MapId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.model.Version;
import io.kvmesh.replica.ManyKeys;
import io.kvmesh.replica.RingFence;
import io.kvmesh.replica.Settler;
import io.kvmesh.runtime.Signal;
import io.kvmesh.storage.Clearings;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Starts operations on single keys, and scans. Safe for any thread. */
public final class Coordinator implements Settler {
    /** How many keys {@link #readAll} takes at once. */
    public static final int KEYS_READ_MAX = ManyKeys.KEYS_MAX;

    private final CoordinatorContext context;
    private final BulkCalls bulk;
    private final LoadShedder shedder;
    private final HotKeyCache cache;
    private final boolean alone;
    private final Signal fired = new Signal();
    private volatile boolean wroteLoosely;

    public Coordinator(CoordinatorContext context) {
        this(
                context,
                new BulkCalls(context),
                new LoadShedder(context.clock(), context.messenger().limits().peerMessagesMax()));
    }

    private Coordinator(CoordinatorContext context, BulkCalls bulk, LoadShedder shedder) {
        this.shedder = shedder;
        this.context = context;
        this.bulk = bulk;
        this.cache = context.replica().cache();
        this.alone = context.isAlone();
        fired.fire();
    }

    /** One for atomic maps, which does not go on alone on the assumption that the other member has crashed. */
    public Coordinator certain() {
        return new Coordinator(context.certain(), bulk, shedder);
    }

    public BulkCalls bulk() {
        return bulk;
    }

    /**
     * Begins the operation of an asynchronous call, unless the {@link LoadShedder} refuses it. The future completes on
     * the callback lane, and fails with the very exception that {@link Operation#await} would throw.
     */
    public <R, T extends @Nullable Object> CompletableFuture<T> future(
            Supplier<? extends Operation<R>> start, Function<@Nullable R, T> decoder) {
        long beganNanos = shedder.enter();
        Operation<R> operation;
        try {
            operation = start.get();
        } catch (RuntimeException | Error e) {
            shedder.leave(beganNanos, e instanceof KvException);
            throw e;
        }
        CompletableFuture<T> future = new CompletableFuture<>();
        operation.whenDone(future, () -> {
            shedder.leave(beganNanos, operation.failureNow() != null);
            future.complete(decoder.apply(operation.resultNow()));
        });
        return future;
    }

    /** The deadline of an operation that starts now, in monotonic nanoseconds. */
    public long deadlineFromNow() {
        return context.clock().monotonicNanos() + context.operationTimeoutNanos();
    }

    /**
     * Starts a write; a null value writes a tombstone. The arrays must not change afterwards.
     *
     * @param timeToLiveMicros how long the value is there; {@link Cell#NEVER} if that has no end
     * @param awaited whether this thread waits for the write next, so that the call may wait for the disk
     */
    public WriteOperation write(
            MapDescriptor map,
            Key key,
            byte @Nullable [] value,
            long timeToLiveMicros,
            ConsistencyLevel level,
            Quorum quorum,
            boolean awaited,
            long deadlineNanos) {
        if (!level.isMajority() && !wroteLoosely) {
            wroteLoosely = true;
        }
        WriteOperation operation =
                new WriteOperation(context, map, key, value, timeToLiveMicros, level, quorum, deadlineNanos);
        operation.awaited = awaited;
        operation.start();
        return operation;
    }

    /** Whether any write has asked less than a majority, so that only this member may have it. */
    public boolean hasWrittenLoosely() {
        return wroteLoosely;
    }

    /** How often a read has sent a newer cell to a replica. */
    public long readRepairs() {
        return context.readRepairs().sum();
    }

    /** See {@link io.kvmesh.api.Admin#explain}. */
    public KeyInfo explain(MapDescriptor map, Key key, Optional<Instant> lastRepair) {
        return new KeyInspection(context, map, key).run(lastRepair);
    }

    public HotKeys hotKeys() {
        return cache.hotKeys();
    }

    /** The place of this member among all that it knows, from 0. */
    public int ownRank() {
        return context.view().get().members().headMap(context.self()).size();
    }

    /**
     * What the cache has of a key, if that answers a read; else null.
     *
     * @param stalenessNanos how old the answer to a read at ONE may be
     */
    public HotKeyCache.@Nullable Entry cached(MapId map, Key key, ConsistencyLevel level, long stalenessNanos) {
        HotKeyCache.Entry entry = isCacheable(level, stalenessNanos) ? cache.find(map, key) : null;
        if (entry == null || !(alone || isFresh(key, entry, level, stalenessNanos))) {
            return null;
        }
        if (entry.cell != null && entry.cell.expiryMicros() != Cell.NEVER && context.living(entry.cell) == null) {
            return null;
        }
        cache.hit(map, key, entry);
        return entry;
    }

    private boolean isCacheable(ConsistencyLevel level, long stalenessNanos) {
        if (level.isMajority()) {
            return alone || context.replica().usesLeases();
        }
        return (level == ConsistencyLevel.ONE || level == ConsistencyLevel.LOCAL_ONE) && (alone || stalenessNanos > 0);
    }

    private boolean isFresh(Key key, HotKeyCache.Entry entry, ConsistencyLevel level, long stalenessNanos) {
        long nowNanos = context.clock().monotonicNanos();
        if (level.isMajority()) {
            return entry.level == level
                    && entry.isLeased(nowNanos, context.clock().wallMicros());
        }
        if (nowNanos - entry.knownNanos < stalenessNanos) {
            return true;
        }
        if (entry.ownBy == null || !answersAlone(key.partition(), entry.ownBy, level)) {
            return false;
        }
        // Each write to this member's copy ends the entry, so the copy would give the same answer now.
        entry.knownNanos = nowNanos;
        return true;
    }

    /** Whether this member's copy is enough for a read, and has been a replica since that state of the ring. */
    private boolean answersAlone(int partition, RingEpoch since, ConsistencyLevel level) {
        return ReplicaPlan.ofRead(context.view().get(), partition, level).isSatisfiedBy(context.self())
                && context.replica().fence().admitRead(partition, since) == RingFence.Verdict.SERVED;
    }

    /** See {@link HotKeyCache#keepDecoded}. */
    public void keepDecoded(MapId map, Key key, HotKeyCache.Entry entry, @Nullable Object decoded) {
        cache.keepDecoded(map, key, entry, decoded);
    }

    /** Ends a blocking call that had nothing to wait for. A simulation lets other threads run here. */
    public void endCall() {
        context.blocking().awaitInterrupted(fired, Long.MAX_VALUE);
    }

    /** Reads a key that {@link #cached} did not have, and waits for the result. May read the disk. */
    public @Nullable Cell readMissed(MapDescriptor map, Key key, ConsistencyLevel level, long stalenessNanos) {
        if (!alone || !isCacheable(level, stalenessNanos)) {
            return startMissed(map, key, level, stalenessNanos, true).await();
        }
        cache.hotKeys().count(map.id(), key, 1);
        long ticket = cache.ticket(map.id(), key);
        Cell stored = stored(map, key);
        Cell living = context.living(stored);
        if (cache.isMissedAgain(map.id(), key) && !ReadOperation.isExpired(stored, living)) {
            cache.put(map.id(), key, ticket, new HotKeyCache.Entry(living, level, 0, null, List.of()));
        }
        endCall();
        return living;
    }

    /** Starts a read of a key that {@link #cached} did not have. */
    public ReadOperation startMissed(
            MapDescriptor map, Key key, ConsistencyLevel level, long stalenessNanos, boolean mayBlock) {
        cache.hotKeys().count(map.id(), key, 1);
        ReadOperation operation = new ReadOperation(context, map, key, level, deadlineFromNow());
        if (isCacheable(level, stalenessNanos) && cache.isMissedAgain(map.id(), key)) {
            operation.fillCache();
        }
        operation.start(mayBlock);
        return operation;
    }

    /** An operation that has a cached result, so that its future completes as any other does. */
    public ReadOperation answered(MapDescriptor map, Key key, HotKeyCache.Entry entry) {
        ReadOperation operation = new ReadOperation(context, map, key, entry.level, 0);
        operation.succeed(entry.cell);
        return operation;
    }

    /** All results of reads are void. */
    public void forgetReads() {
        context.engine().exclusively(() -> {
            cache.invalidateAll();
            return null;
        });
    }

    /** Starts a read in a thread that may read the disk. */
    public ReadOperation readBlocking(MapDescriptor map, Key key, ConsistencyLevel level, long deadlineNanos) {
        ReadOperation operation = new ReadOperation(context, map, key, level, deadlineNanos);
        operation.start(true);
        return operation;
    }

    /** Starts a read without ever reading the disk in the calling thread. */
    public ReadOperation readAsync(MapDescriptor map, Key key, ConsistencyLevel level, long deadlineNanos) {
        ReadOperation operation = new ReadOperation(context, map, key, level, deadlineNanos);
        operation.start(false);
        return operation;
    }

    /** Whether the calling thread may wait for operations. In a store that is alone there is nobody to wait for. */
    public boolean mayWait() {
        return context.isAlone() || context.blocking().mayWait();
    }

    /** The cell that this member itself stores, whatever others have; null if it has none. May read the disk. */
    public @Nullable Cell stored(MapDescriptor map, Key key) {
        return context.engine().read(map.id(), key);
    }

    /** Whether there is no other member, and never will be one while the store is open. */
    public boolean isAlone() {
        return context.isAlone();
    }

    /**
     * Changes a key by what a function makes of its cell, atomically. The function runs in the thread that waits for
     * the operation, again if others have written the key meanwhile. What it throws is thrown there, and nothing is
     * written then.
     *
     * @param level how many replicas of the key must agree; in a store that is alone it does not matter
     */
    public <R> Operation<R> change(
            MapDescriptor map,
            Key key,
            ConsistencyLevel level,
            Function<@Nullable Cell, Step<R>> function,
            long deadlineNanos) {
        return context.isAlone()
                ? changeAlone(map, key, function, true, deadlineNanos)
                : changeInMesh(map, key, level, function, Where.CALLER, deadlineNanos);
    }

    private <R> LoneChange<R> changeAlone(
            MapDescriptor map,
            Key key,
            Function<@Nullable Cell, Step<R>> function,
            boolean awaited,
            long deadlineNanos) {
        LoneChange<R> operation = new LoneChange<>(context, map, key, function, awaited, deadlineNanos);
        operation.start();
        return operation;
    }

    /** As {@link #change}, with a function that runs in a thread of the store. */
    public <R> Operation<R> changeAsync(
            MapDescriptor map,
            Key key,
            ConsistencyLevel level,
            Function<@Nullable Cell, Step<R>> function,
            long deadlineNanos) {
        if (context.isAlone()) {
            LoneChange<R> operation = new LoneChange<>(context, map, key, function, false, deadlineNanos);
            operation.startInBackground();
            return operation;
        }
        return changeInMesh(map, key, level, function, Where.STORE, deadlineNanos);
    }

    /**
     * Deletes whatever a map has, by one record for each partition. Keys may be left that were written with stamps from
     * the future, or while this runs. Waits for the replicas.
     *
     * @param level one at which a majority of them answers
     */
    public void clear(MapDescriptor map, ConsistencyLevel level) {
        context.engine().createMap(Clearings.MAP);
        BulkCalls.Writes writes = bulk.writes();
        for (int i = 0; i < context.view().get().ring().partitions(); i++) {
            int partition = i;
            writes.add(0, () -> clear(map, partition, level, deadlineFromNow()));
        }
        try {
            writes.finish();
        } finally {
            forgetReads();
        }
    }

    private Operation<Void> clear(MapDescriptor map, int partition, ConsistencyLevel level, long deadlineNanos) {
        Key key = Clearings.key(map.id(), partition);
        Function<@Nullable Cell, Step<Void>> clearing = present -> {
            Version before = Clearings.until(present);
            Version until = new Version(context.stamps().nextForOthers(true), context.self());
            return before != null && before.isNewerThan(until)
                    ? Step.keep(null)
                    : Step.write(Clearings.value(until), null);
        };
        return context.isAlone()
                ? changeAlone(Clearings.MAP, key, clearing, false, deadlineNanos)
                : changeInMesh(Clearings.MAP, key, level, clearing, Where.ANYWHERE, deadlineNanos);
    }

    private <R> ConditionalOperation<R> changeInMesh(
            MapDescriptor map,
            Key key,
            ConsistencyLevel level,
            Function<@Nullable Cell, Step<R>> function,
            Where where,
            long deadlineNanos) {
        ConditionalOperation<R> operation =
                new ConditionalOperation<>(context, map, key, level, function, where, deadlineNanos);
        operation.start();
        return operation;
    }

    @Override
    public void settle(MapDescriptor map, Key key, Cell candidate, Consumer<Boolean> listener) {
        ConditionalOperation<Boolean> operation = new ConditionalOperation<>(
                context.certain(),
                map,
                key,
                ConsistencyLevel.EACH_QUORUM,
                present -> present == null || candidate.version().isNewerThan(present.version())
                        ? Step.take(candidate, true)
                        : Step.keep(true),
                Where.ANYWHERE,
                deadlineFromNow());
        operation.makeSettling();
        operation.start();
        operation.listen(() -> listener.accept(operation.failureNow() == null));
    }

    /**
     * The newest cells of many keys, in their order. May read the disk.
     *
     * @param level at which each is read; in a store that is alone it does not matter
     */
    public @Nullable Cell[] readAll(MapDescriptor map, List<Key> keys, ConsistencyLevel level) {
        return context.isAlone()
                ? context.engine().readAll(map.id(), keys)
                : new ManyReads(context, map, level, deadlineFromNow()).read(keys);
    }

    /**
     * Goes through the keys of a map.
     *
     * @param level at which keys are read; in a store that is alone it does not matter
     */
    public MapScan scan(MapDescriptor map, ConsistencyLevel level) {
        return context.isAlone() ? new LoneScan(context, map.id()) : new MeshScan(context, map, level, 0);
    }

    /** A {@link #scan} that also meets keys that expired within a minute: a member with a slower clock shows them. */
    public MapScan scanToClear(MapDescriptor map, ConsistencyLevel level) {
        return context.isAlone() ? scan(map, level) : new MeshScan(context, map, level, TimeUnit.MINUTES.toMicros(1));
    }

    /**
     * Goes through the keys of a range in their order.
     *
     * @param range as {@link KeyOrder} has it
     * @param wanted how many keys the caller will ask for, as far as that is known; 0 if it is not
     */
    public RangeScan scanRange(MapDescriptor map, ConsistencyLevel level, KeySpan range, KeyOrder order, long wanted) {
        return new RangeScan(context, map, level, range, order, wanted);
    }

    /**
     * Ends all reads and writes for whose results somebody waits, and those that come, with a {@link
     * io.kvmesh.api.StoreClosedException}. Idempotent.
     */
    public void close() {
        context.openOperations().close();
    }

    /** Who counts for the level of a write. */
    public enum Quorum {
        /** The replicas of the key. */
        STRICT,
        /** Also a member that durably keeps the write for a replica which cannot be reached, each for one replica. */
        SLOPPY
    }
}
