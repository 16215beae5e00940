package io.kvmesh.coordinator;

import io.kvmesh.api.ConsistencyLevel;
import io.kvmesh.api.KvException;
import io.kvmesh.api.OverloadedException;
import io.kvmesh.api.ReadTimeoutException;
import io.kvmesh.api.StoreClosedException;
import io.kvmesh.api.StoreReadOnlyException;
import io.kvmesh.api.UnavailableException;
import io.kvmesh.api.WriteTimeoutException;
import io.kvmesh.cache.HotKeyCache;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.model.Version;
import io.kvmesh.replica.ReadLeases;
import io.kvmesh.runtime.RandomSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads the newest cell of one key. Guarded by its own monitor; the exchange with the replicas is a {@link ReadRound}.
 */
public final class ReadOperation extends Operation<Cell> {
    private static final Logger LOG = LoggerFactory.getLogger(ReadOperation.class);

    /** After so many rounds in which a replica did not take one and the same cell the replicas are asked to agree. */
    private static final int STUCK_MAX = 3;

    /**
     * The same for rounds that find ever newer cells. A ballot would only make the writers of these take ballots, too.
     */
    private static final int CONTESTS_MAX = 16;

    private final MapDescriptor map;
    private final Key key;
    private final ConsistencyLevel level;
    /** Whether all replicas are asked that may be, and nobody waits for the result. */
    private final boolean inBackground;

    private @Nullable ReadRound round;
    private int contests;
    private int stuck;
    private @Nullable Version contested;
    private boolean repairsTheRest;

    /** Null if the result is not for the cache. Set before the start. */
    private @Nullable Filling filling;

    private record Filling(long ticket, long beganNanos, long beganMicros) {}

    ReadOperation(CoordinatorContext context, MapDescriptor map, Key key, ConsistencyLevel level, long deadlineNanos) {
        this(context, map, key, level, deadlineNanos, false);
    }

    private ReadOperation(
            CoordinatorContext context,
            MapDescriptor map,
            Key key,
            ConsistencyLevel level,
            long deadlineNanos,
            boolean inBackground) {
        super(context, deadlineNanos);
        this.inBackground = inBackground;
        this.map = map;
        this.key = key;
        this.level = level;
    }

    /** The result is to go into the cache: at a majority, only with the leases of the replicas. */
    void fillCache() {
        filling = new Filling(
                context.replica().cache().ticket(map.id(), key),
                context.clock().monotonicNanos(),
                context.clock().wallMicros());
    }

    boolean wantsLease() {
        return filling != null && level.isMajority() && context.replica().usesLeases();
    }

    /** The lease that a replica has given or renewed with its answer; null if it has not. */
    HotKeyCache.@Nullable Lease onGrant(NodeId replica, ReadLeases.Grant grant) {
        Filling fill = filling;
        if (fill == null || grant.termNanos() <= 0) {
            return null;
        }
        HotKeyCache.Lease lease = context.replica().cache().leaseOf(replica, grant.number());
        lease.renew(fill.beganNanos, fill.beganMicros, grant.termNanos());
        return lease;
    }

    /** @param mayBlock whether the calling thread may read the disk */
    void start(boolean mayBlock) {
        ReplicaPlan plan = plan();
        if (plan.isPossible()) {
            startRound(plan, mayBlock);
        } else {
            fail(plan.unavailable("read"));
        }
    }

    /**
     * The round failed because the ring is changing, and it is time to ask by the newest ring. False if too few
     * replicas are alive for that now.
     */
    boolean beginAgain() {
        if (isDone()) {
            return true;
        }
        ReplicaPlan plan = plan();
        if (!plan.isPossible()) {
            return false;
        }
        try {
            startRound(plan, false);
        } catch (KvException e) {
            fail(e);
        }
        return true;
    }

    private ReplicaPlan plan() {
        ReplicaPlan plan = ReplicaPlan.ofRead(context.view().get(), key.partition(), level);
        return inBackground ? plan.requiringAll() : plan;
    }

    private void startRound(ReplicaPlan plan, boolean mayBlock) {
        List<NodeId> preferred = preference(plan);
        ReadRound started =
                new ReadRound(context, this, map, key, plan.epoch(), preferred, plan.groups(), plan.decides());
        boolean chosen = !inBackground
                && plan.hasMoreThanRequired()
                && context.backgroundRepair().isNextChosen();
        synchronized (this) {
            round = started;
            repairsTheRest = chosen;
        }
        started.start(mayBlock);
    }

    /**
     * The round has the result. A value whose time is over is none.
     *
     * @param ownBy see {@link HotKeyCache.Entry#ownBy}
     */
    void onResult(@Nullable Cell cell, @Nullable RingEpoch ownBy, List<HotKeyCache.Lease> leases) {
        Cell living = context.living(cell);
        if (living == null && level.isMajority() && !inBackground && context.hasJustEnded(cell)) {
            settle();
            return;
        }
        Filling fill = filling;
        if (fill != null && (!leases.isEmpty() || !wantsLease()) && !isExpired(cell, living)) {
            context.replica()
                    .cache()
                    .put(
                            map.id(),
                            key,
                            fill.ticket,
                            new HotKeyCache.Entry(living, level, fill.beganNanos, ownBy, leases));
        }
        succeed(living);
        boolean more;
        synchronized (this) {
            more = repairsTheRest;
            repairsTheRest = false;
        }
        if (more) {
            repairTheRest();
        }
    }

    /**
     * Some replica has something newer than the newest cell that was found, or has promised something higher. As a rule
     * a write is just arriving, and the next round finds it everywhere. If not, the replicas are asked to agree.
     */
    void onContested(@Nullable Cell newest) {
        if (isDone()) {
            return;
        }
        boolean again;
        synchronized (this) {
            Version version = newest == null ? null : newest.version();
            stuck = Objects.equals(version, contested) ? stuck + 1 : 1;
            contested = version;
            again = ++contests < CONTESTS_MAX && stuck < STUCK_MAX;
        }
        if (inBackground) {
            succeed(null);
        } else if (!again) {
            settle();
        } else if (!beginAgain()) {
            fail(plan().unavailable("read"));
        }
    }

    private void settle() {
        ConditionalOperation<Cell> settling = new ConditionalOperation<>(
                context,
                map,
                key,
                level,
                cell -> Step.keep(context.living(cell)),
                ConditionalOperation.Where.ANYWHERE,
                deadlineNanos);
        settling.makeSettling();
        settling.start();
        settling.listen(() -> {
            KvException failure = settling.failureNow();
            if (failure == null) {
                succeed(settling.resultNow());
            } else if (failure instanceof WriteTimeoutException || failure instanceof OverloadedException) {
                fail(new ReadTimeoutException(describe() + " was not read: " + failure.getMessage()));
            } else {
                failRead(failure);
            }
        });
    }

    private void repairTheRest() {
        long untilNanos = context.clock().monotonicNanos() + context.operationTimeoutNanos();
        try {
            new ReadOperation(context, map, key, level, untilNanos, true).start(false);
        } catch (KvException e) {
            LOG.debug("the other replicas of {} are not compared", key, e);
        }
    }

    /** The round cannot get enough answers any more. */
    void onImpossible(FailureLog failures) {
        failRead(failures.nothingDone(
                describe() + " cannot be read", context.view().get()));
    }

    private void failRead(KvException failure) {
        fail(
                failure instanceof StoreReadOnlyException
                        ? new UnavailableException(describe()
                                + " was not read: too few replicas have its newest value, and others cannot store it: "
                                + failure.getMessage())
                        : failure);
    }

    @Override
    void expire() {
        if (isDone()) {
            return;
        }
        ReadRound expired;
        synchronized (this) {
            expired = round;
        }
        ClusterView view = context.view().get();
        String state = expired == null
                ? ""
                : (expired.ringWait.isWaiting() ? RingWait.CHANGING : "")
                        + FailureLog.describeSilent(view, expired.unanswered())
                        + expired.failures().describe(view);
        fail(new ReadTimeoutException(describe() + " was not read within " + context.operationTimeoutNanos() / 1_000_000
                + " ms" + state + ". Reading it again is safe."));
    }

    @Override
    KvException interrupted(InterruptedException cause) {
        return new ReadTimeoutException(describe() + " was not read: the calling thread was interrupted", cause);
    }

    @Override
    StoreClosedException closed() {
        return new StoreClosedException(describe() + " was not read: the store was closed");
    }

    /**
     * This member first, then those near it, and last those that were slow of late. The replicas of a hot key take
     * turns.
     */
    private List<NodeId> preference(ReplicaPlan plan) {
        List<NodeId> near;
        if (plan.targets().contains(context.self())) {
            near = plan.fromSelfOn();
        } else {
            boolean isHot = context.replica().cache().hotKeys().isHot(map.id(), key);
            near = plan.nearFirst(isHot ? context.slowReplicas().nextTurn() : 0);
        }
        List<NodeId> preferred =
                context.slowReplicas().ordered(near, context.clock().monotonicNanos());
        int at = preferred.indexOf(context.self());
        if (at <= 0) {
            return preferred;
        }
        List<NodeId> ordered = new ArrayList<>(preferred);
        ordered.remove(at);
        ordered.add(0, context.self());
        return ordered;
    }

    private String describe() {
        return "key " + key + " of map '" + map.name() + "' at " + level;
    }

    /** That a value is over depends on the clock, so it is not cached. */
    static boolean isExpired(@Nullable Cell stored, @Nullable Cell living) {
        return living == null && stored != null && !stored.isTombstone();
    }

    /**
     * Chooses the reads after which all replicas are compared, and those that are behind are repaired, while nobody
     * waits. Safe for any thread.
     *
     * <p>It costs more than the read itself, so few are chosen: what a member missed is brought to it by other means,
     * and what a read needs it repairs at once. This one finds what those missed, in keys that are read often.
     */
    static final class BackgroundRepair {
        /** How many of a thousand reads are chosen. */
        static final int CHOSEN_PER_MILLE = 10;

        private final RandomSource random;

        /** @param random of this member */
        BackgroundRepair(RandomSource random) {
            this.random = random;
        }

        boolean isNextChosen() {
            return random.nextInt(1_000) < CHOSEN_PER_MILLE;
        }
    }
}
