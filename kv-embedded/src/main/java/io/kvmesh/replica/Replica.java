package io.kvmesh.replica;

import io.kvmesh.api.KvException;
import io.kvmesh.api.OverloadedException;
import io.kvmesh.cache.HotKeyCache;
import io.kvmesh.model.HybridClock;
import io.kvmesh.model.Key;
import io.kvmesh.model.KeyOfMap;
import io.kvmesh.model.KeySpan;
import io.kvmesh.model.MapId;
import io.kvmesh.model.Mutation;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.model.Version;
import io.kvmesh.protocol.BallotBound;
import io.kvmesh.replica.RingFence.Verdict;
import io.kvmesh.runtime.Clock;
import io.kvmesh.runtime.Lane;
import io.kvmesh.runtime.Scheduler;
import io.kvmesh.storage.SeenCell;
import io.kvmesh.storage.StorageEngine;
import io.kvmesh.storage.StorageEngine.WriteGate;
import io.kvmesh.storage.WriteCallback;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * What this member stores, votes for and promises as a replica, whether it asks itself or another member asks it. Safe
 * for any thread.
 *
 * <ol>
 *   <li>Who changes a key by what it has takes a fresh <em>ballot</em>, the version that the new cell will have. It
 *       asks the replicas to promise the ballot, and each tells what it has.
 *   <li>With the promises of a majority the newest of their cells is the present one. The new cell goes to all
 *       replicas, and is decided once a majority has stored it.
 *   <li>A replica stores no cell below what it has promised. Plain writes pass the same gate. So nothing comes between
 *       the cell that was read and the one that takes its place.
 * </ol>
 */
public final class Replica {
    private final StorageEngine engine;
    private final RingFence fence;
    private final Clock clock;
    private final Ballots ballots;
    private final WriteGate plainWrites;
    private final Turns turns;
    private final HotKeyCache cache;

    /** Null if this member neither gives leases nor asks for them. */
    private volatile @Nullable ReadLeases leases;

    /** Null in a standalone store, whose promises end with the process that relies on them. */
    private volatile @Nullable PromiseBound bound;

    /** One whose member caches nothing. */
    public Replica(StorageEngine engine, RingFence fence, Clock clock) {
        this(engine, fence, clock, 0);
    }

    public Replica(StorageEngine engine, RingFence fence, Clock clock, long cacheBytes) {
        this.cache = new HotKeyCache(cacheBytes, clock);
        engine.watchWrites(cache);
        this.engine = engine;
        this.fence = fence;
        this.clock = clock;
        this.ballots = new Ballots(engine::clearedUntil);
        this.plainWrites = mutation -> ballots.admits(mutation, Vote.PLAIN);
        this.turns = new Turns(clock);
    }

    /** Told what becomes of a vote. Called exactly once. */
    public interface VoteCallback extends WriteCallback {
        /**
         * Nothing was stored.
         *
         * @param greatest a version that was promised, or that lies where promises may be forgotten. What is stored
         *     must be newer
         */
        void onForbidden(Version greatest);

        /** Nothing was stored: the {@link RingFence} does not admit it. */
        void onNotAdmitted(Verdict verdict);
    }

    Clock clock() {
        return clock;
    }

    public RingFence fence() {
        return fence;
    }

    /** What this member has read. Each cell that is stored here removes the entry of its key. */
    public HotKeyCache cache() {
        return cache;
    }

    /** To be called before anybody can ask. */
    public void useLeases(ReadLeases newLeases) {
        leases = newLeases;
    }

    public boolean usesLeases() {
        return leases != null;
    }

    /** See {@link ReadLeases#grant}. */
    public ReadLeases.Grant grantLease(MapId map, Key key, NodeId holder) {
        ReadLeases given = leases;
        return given == null
                ? ReadLeases.Grant.NONE
                : engine.exclusively(() -> given.grant(new KeyOfMap(map, key), holder));
    }

    /** See {@link ReadLeases#drain}. */
    public boolean drainLeases() {
        ReadLeases given = leases;
        return given == null || engine.exclusively(given::drain);
    }

    /**
     * Stores a cell, if the ring and all promises admit it. If the key has a newer cell the vote does not stand. The
     * callback is told of all that, and of what the engine refuses.
     *
     * @param asked the state of the ring by which the sender of the cell chose its replicas
     */
    public void vote(RingEpoch asked, Mutation mutation, Vote vote, VoteCallback callback) {
        WriteGate gate = vote.isPlain() ? plainWrites : admitted -> ballots.admits(admitted, vote);
        ReadLeases given = leases;
        LeaseGate leased = given == null ? null : new LeaseGate(given, gate);
        try {
            Verdict verdict = fence.write(asked, mutation.key().partition(), () -> {
                boolean isTaken = engine.writeIf(
                        mutation, leased == null ? gate : leased, counting(asked, mutation, vote, callback));
                if (!isTaken && (leased == null || !leased.heldBack)) {
                    callback.onForbidden(engine.exclusively(() -> ballots.greatest(mutation.map(), mutation.key())));
                }
            });
            if (verdict != Verdict.SERVED) {
                callback.onNotAdmitted(verdict);
            } else if (leased != null && leased.heldBack) {
                // To its coordinator this is a write that takes longer on its way.
                leased.leases.endFor(mutation, () -> vote(asked, mutation, vote, callback));
                return;
            }
        } catch (KvException e) {
            callback.onFailed(e);
        }
        if (!vote.isPlain()) {
            turns.voted(
                    new KeyOfMap(mutation.map(), mutation.key()),
                    mutation.cell().version());
        }
    }

    /**
     * A read may bring a plain write here before its coordinator does. That vote stands for the coordinator, too, also
     * if a newer cell has replaced it since.
     */
    private WriteCallback counting(RingEpoch asked, Mutation mutation, Vote vote, WriteCallback callback) {
        Version version = mutation.cell().version();
        boolean isLate = vote.kind() == Vote.Kind.LATE && version.isPlain();
        return new WriteCallback() {
            @Override
            public void onWritten(@Nullable Version newer) {
                if (isLate) {
                    engine.exclusively(() -> {
                        ballots.cameLate(version, newer == null ? asked : null);
                        return null;
                    });
                }
                boolean stands = newer == null
                        || (vote.isPlain() && engine.exclusively(() -> ballots.hasVotedLate(version, asked)));
                callback.onWritten(stands ? null : newer);
            }

            @Override
            public void onFailed(KvException reason) {
                callback.onFailed(reason);
            }

            @Override
            public boolean isAwaited() {
                return callback.isAwaited();
            }
        };
    }

    /**
     * Stores cells of one map that others have, as repair and new members do. What comes between the answers to
     * somebody's ballot and the votes for it would undo a promise.
     *
     * @throws OverloadedException if a promise speaks against one of them. Nothing is stored then, and all may be tried
     *     again soon: no promise holds for longer than half a minute
     */
    public void copyAll(List<Mutation> cells, WriteCallback callback) {
        long nowMicros = clock.wallMicros();
        long nowNanos = clock.monotonicNanos();
        if (!engine.writeAllIf(
                cells, cell -> isUnleased(cell) && ballots.admitsCopy(cell, nowMicros, nowNanos), callback)) {
            throw new OverloadedException("a key that is copied is being changed or leased; retry after a pause");
        }
    }

    /** A page has too many keys to end their leases one by one. They run out before it comes again. */
    private boolean isUnleased(Mutation copy) {
        ReadLeases given = leases;
        if (given == null || !given.holdBack(new KeyOfMap(copy.map(), copy.key()))) {
            return true;
        }
        given.pause();
        return false;
    }

    /**
     * Whether it is another member's turn to change a key. Then the caller asks for its promise later.
     *
     * @param next is run soon, once, and begins with this question again
     */
    public boolean isTurnOfOther(MapId map, Key key, Version ballot, Scheduler scheduler, Runnable next) {
        return turns.waits(new KeyOfMap(map, key), ballot, scheduler, next);
    }

    /** Makes promises outlast a restart. Called before the first request. */
    public void useBound(PromiseBound newBound) {
        bound = newBound;
    }

    /** Rejects everything up to the bound that earlier runs have saved. Called before the first request. */
    public void restore(BallotBound loaded) {
        engine.exclusively(() -> {
            ballots.restore(loaded);
            return null;
        });
    }

    /**
     * Whether the {@link PromiseBound} must be raised first. A ballot may be promised only after this returned false.
     *
     * @param retry runs when the bound is saved, and begins with this check again
     * @param onFailure runs instead if the bound cannot be saved
     */
    public boolean waitsForBound(
            KeyOfMap key, Version ballot, Scheduler scheduler, Runnable retry, Consumer<KvException> onFailure) {
        PromiseBound given = bound;
        if (given == null || given.covers(key, ballot.timestampMicros())) {
            return false;
        }
        given.raise(
                key,
                ballot.timestampMicros(),
                failure -> scheduler.schedule(Lane.READ, 0, failure == null ? retry : () -> onFailure.accept(failure)));
        return true;
    }

    /**
     * Promises to store no cell of a key below a ballot, if nothing speaks against it.
     *
     * @param doubted the oldest proposal of which the caller wants to know what became. The answer tells of votes
     *     since; of none if this is {@link Vote#NOTHING}
     * @param mayBlock whether the calling thread may read the disk
     * @return null if that takes the disk, which may not be read
     */
    public @Nullable Promise promise(MapId map, Key key, Version ballot, Version doubted, boolean mayBlock) {
        while (true) {
            SeenCell seen = mayBlock ? engine.see(map, key) : engine.seeResident(map, key);
            if (seen == null) {
                return null;
            }
            Promise promise = engine.exclusively((Supplier<@Nullable Promise>) () -> engine.isUnchanged(map, key, seen)
                    ? ballots.promise(map, key, ballot, doubted, seen.cell(), clock.monotonicNanos())
                    : null);
            if (promise != null) {
                if (promise.given()) {
                    turns.promised(new KeyOfMap(map, key), ballot);
                }
                return promise;
            }
        }
    }

    /**
     * Whether this member, which has something newer than a plain write, never had that write, and has told nobody
     * since what it had before. If so many replicas say that that each majority has one of them, the write is dead.
     */
    public boolean neverHad(MapId map, Key key, Version version) {
        return engine.exclusively(() -> ballots.neverHad(map, key, version));
    }

    /** The greatest stamp at or below which this member may have promised something for some keys. */
    public long horizonMicros(KeySpan span) {
        return engine.exclusively(
                () -> ballots.horizonMicros(span.from().partition(), RingFence.lastPartition(span.to())));
    }

    /** Who takes the place of another replica promises nothing that the other one's promises forbid. */
    public void inherit(KeySpan span, long horizonMicros) {
        engine.exclusively(() -> {
            int last = RingFence.lastPartition(span.to());
            for (int partition = span.from().partition(); partition <= last; partition++) {
                ballots.raiseFloor(partition, horizonMicros);
            }
            return null;
        });
    }

    /**
     * What was promised and voted for in an earlier life of this member is forgotten, so nothing is promised or voted
     * for that could have been then. To be called before anybody can ask.
     *
     * @param stoppedMicros when that life was over at the latest, by the wall clock
     */
    public void forgetUntil(long stoppedMicros) {
        long floorMicros = stoppedMicros + HybridClock.AHEAD_MICROS_MAX;
        engine.exclusively(() -> {
            ballots.raiseFloor(floorMicros);
            return null;
        });
    }

    /** Keeps one write from the promises while a lease is in its way. Used by the writing thread. */
    private static final class LeaseGate implements WriteGate {
        final ReadLeases leases;
        final WriteGate promises;
        boolean heldBack;

        LeaseGate(ReadLeases leases, WriteGate promises) {
            this.leases = leases;
            this.promises = promises;
        }

        @Override
        public boolean admits(Mutation mutation) {
            heldBack = leases.holdBack(new KeyOfMap(mutation.map(), mutation.key()));
            return !heldBack && promises.admits(mutation);
        }
    }
}
