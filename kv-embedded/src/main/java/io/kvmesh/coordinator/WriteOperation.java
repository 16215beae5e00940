package io.kvmesh.coordinator;

import io.kvmesh.api.ConsistencyLevel;
import io.kvmesh.api.KvException;
import io.kvmesh.api.StoreClosedException;
import io.kvmesh.api.StoreReadOnlyException;
import io.kvmesh.api.WriteTimeoutException;
import io.kvmesh.coordinator.Coordinator.Quorum;
import io.kvmesh.hint.HintedHandoff;
import io.kvmesh.hint.StandIns;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.Version;
import io.kvmesh.replica.Vote;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Writes one value, or a tombstone. Guarded by its own monitor.
 *
 * <ol>
 *   <li>If fewer replicas are alive than the level requires, and nobody may stand in for the others, it fails before
 *       anything is written.
 *   <li>At a majority it waits for a write of the same key that this member has under way: {@link SharedWrites}.
 *   <li>It stamps the cell, sends it to all replicas that are alive, and succeeds with the required number of votes.
 *   <li>Replicas that have something newer, as of a member whose clock runs ahead, or that have promised something
 *       higher to a {@link ConditionalOperation}, may leave it without enough votes. If they are sure that nobody has
 *       read the cell or built on it, the value is written once more, above what they named.
 *   <li>If they are not, it goes on as such an operation, which finds out, and writes the value if nobody has.
 *   <li>Where fewer votes than a majority are enough, it goes on with a newer stamp instead, since the majority that
 *       could tell may be away. Then the value may be written twice, with somebody else's change between.
 *   <li>If replicas refuse because they know another state of the ring, it goes on by the ring that this member learns
 *       of, until its time is over.
 * </ol>
 */
public final class WriteOperation extends Operation<Void> implements WriteRound.Owner {
    /** How often a write gets a newer stamp. */
    private static final int STAMPS_MAX = 8;

    private final MapDescriptor map;
    private final Key key;
    private final byte @Nullable [] value;
    private final long timeToLiveMicros;
    private final ConsistencyLevel level;
    private final Quorum quorum;
    private @Nullable WriteRound round;
    private int stamps;
    /** Earlier rounds that one of two replicas took. They are dead only while both count. */
    private List<WriteRound> halfTaken = List.of();

    /** Whether it ends with a later write: {@link SharedWrites#handOver}. */
    private volatile boolean handedOver;
    /** Whether it was sent to several replicas. */
    volatile boolean asksOthers;

    /** Whether the thread that starts it waits for it next. Set before the start. */
    boolean awaited;

    /** Null if it shares no round with others. */
    private volatile SharedWrites.@Nullable Place place;
    /** Whether it is open if a round before this one left the cell anywhere. */
    private boolean maybeApplied;
    /** The greatest stamp that this member gave before this write began. Written by the thread that starts it. */
    private volatile long givenBeforeMicros = Long.MAX_VALUE;

    WriteOperation(
            CoordinatorContext context,
            MapDescriptor map,
            Key key,
            byte @Nullable [] value,
            long timeToLiveMicros,
            ConsistencyLevel level,
            Quorum quorum,
            long deadlineNanos) {
        super(context, deadlineNanos);
        this.map = map;
        this.key = key;
        this.value = value;
        this.timeToLiveMicros = timeToLiveMicros;
        this.level = level;
        this.quorum = quorum;
    }

    void start() {
        ReplicaPlan plan = plan();
        boolean asks = plan.targets().size() > 1;
        if ((asks || context.view().get().counting().isNarrowed()) && plan.decides() && quorum != Quorum.SLOPPY) {
            SharedWrites.Place shared = new SharedWrites.Place(map.id(), key, level);
            place = shared;
            if (!context.sharedWrites().enter(shared, this, asks)) {
                return;
            }
        }
        try {
            send(plan, Vote.NOTHING);
        } catch (RuntimeException | Error e) {
            // Others may wait for it.
            ended();
            throw e;
        }
    }

    /** A write of the last of several values, within the time of the first. */
    static WriteOperation standingFor(List<WriteOperation> callers) {
        WriteOperation last = callers.get(callers.size() - 1);
        WriteOperation shared = new WriteOperation(
                last.context,
                last.map,
                last.key,
                last.value,
                last.timeToLiveMicros,
                last.level,
                last.quorum,
                callers.get(0).deadlineNanos);
        shared.place = last.place;
        return shared;
    }

    /** Begins a write that stands for others, which end as it does. */
    void sendFor(List<WriteOperation> callers, Version above) {
        listen(() -> {
            callers.get(callers.size() - 1).written = written;
            callers.forEach(caller -> caller.endWith(failureNow()));
        });
        try {
            send(plan(), above);
        } catch (KvException e) {
            fail(e);
        } catch (RuntimeException | Error e) {
            fail(timeout(e.toString()));
            throw e;
        }
    }

    @Override
    void ended() {
        SharedWrites.Place shared = place;
        if (shared != null) {
            context.sharedWrites().leave(shared, this);
        }
    }

    private void send(ReplicaPlan plan, Version above) {
        if (!plan.isPossible()) {
            fail(plan.unavailable("write"));
            return;
        }
        givenBeforeMicros = context.stamps().latestGivenMicros();
        asksOthers = plan.targets().size() > 1;
        startRound(plan, above, List.of());
    }

    @Override
    public void onReached(WriteRound reached) {
        written = reached.cell().version();
        succeed(null);
    }

    @Override
    public void onImpossible(WriteRound failed) {
        if (isDone()) {
            // Too late: another stamp could hide what was written since the caller was told of the failure.
            return;
        }
        boolean applied = noteAttempt(failed);
        if (failed.isOutvoted()) {
            goOn(failed);
        } else if (applied && failed.failures().isOfDisks()) {
            fail(new StoreReadOnlyException(KvException.Outcome.UNKNOWN, unknown("too few disks take writes")));
        } else if (applied) {
            fail(timeout("too many replicas failed"));
        } else {
            fail(failed.failures()
                    .nothingDone(describe() + " was not written", context.view().get()));
        }
    }

    private void goOn(WriteRound failed) {
        try {
            ReplicaPlan plan = plan();
            if (context.isAlone()) {
                follow(new LoneChange<>(context, map, key, present -> step(), false, deadlineNanos));
            } else if (!plan.decides()) {
                stampAgain(failed);
            } else if (failed.isDead() && plan.isPossible() && claimStamp()) {
                if (plan.allReplicas().size() == 2 && failed.acknowledged() > 0) {
                    synchronized (this) {
                        halfTaken = withHalfTaken(failed);
                    }
                }
                startRound(plan, failed.against(), failed.met());
            } else {
                change(failed);
            }
        } catch (KvException e) {
            fail(timeout("it cannot be written again with a newer stamp: " + e.getMessage()));
        }
    }

    /** In a mesh other replicas may be enough for the caller while this member's disk stalls. */
    @Override
    public boolean isAwaitedAlone() {
        return awaited && context.isAlone();
    }

    private Step<Void> step() {
        return value == null ? Step.write(null, null) : Step.write(value, null, timeToLiveMicros);
    }

    private void follow(LoneChange<Void> again) {
        again.start();
        again.listen(() -> endAs(again));
    }

    private void change(WriteRound failed) {
        ConditionalOperation<Void> again = new ConditionalOperation<>(
                context, map, key, level, present -> step(), ConditionalOperation.Where.ANYWHERE, deadlineNanos);
        withHalfTaken(failed).forEach(proposal -> again.goOnFor(proposal, this::handOver));
        again.listen(() -> {
            if (!handedOver) {
                endAs(again);
            }
        });
        again.start();
    }

    private synchronized List<WriteRound> withHalfTaken(WriteRound last) {
        return Stream.concat(halfTaken.stream(), Stream.of(last)).toList();
    }

    private boolean handOver(Version above) {
        SharedWrites.Place shared = place;
        synchronized (this) {
            maybeApplied = true;
        }
        handedOver = shared != null && context.sharedWrites().handOver(shared, this, above);
        return handedOver;
    }

    private void endAs(Operation<Void> again) {
        written = again.written;
        endWith(again.failureNow());
    }

    private void endWith(@Nullable KvException failure) {
        if (failure == null) {
            succeed(null);
        } else if (failure.outcome() != KvException.Outcome.UNKNOWN && place != null && mayBeApplied()) {
            fail(timeout("the write that took its place failed: " + failure.getMessage()));
        } else {
            fail(failure);
        }
    }

    private synchronized boolean mayBeApplied() {
        return maybeApplied;
    }

    private void stampAgain(WriteRound failed) {
        ReplicaPlan plan = plan();
        boolean more = claimStamp();
        if (more && plan.isPossible()) {
            startRound(plan, failed.against(), List.of());
        } else {
            fail(timeout(more ? "too few replicas are left" : "others write the key all the time"));
        }
    }

    private synchronized boolean claimStamp() {
        stamps++;
        return stamps < STAMPS_MAX;
    }

    @Override
    public boolean beginAgain(WriteRound failed) {
        if (isDone()) {
            return true;
        }
        ReplicaPlan plan = plan();
        if (!plan.isPossible()) {
            return false;
        }
        boolean applied = noteAttempt(failed);
        try {
            if (applied && plan.decides()) {
                change(failed);
            } else {
                startRound(plan, failed.against(), List.of());
            }
        } catch (KvException e) {
            fail(timeout("it cannot be written again while the ring is changing: " + e.getMessage()));
        }
        return true;
    }

    /** Whether it is open by now if some replica applied the write. */
    private synchronized boolean noteAttempt(WriteRound failed) {
        maybeApplied |= failed.mayHaveBeenApplied();
        return maybeApplied;
    }

    @Override
    public void expire() {
        if (isDone()) {
            return;
        }
        WriteRound last;
        synchronized (this) {
            last = round;
        }
        String ring = last != null && last.ringWait.isWaiting() ? RingWait.CHANGING : "";
        fail(timeout("its time of " + context.operationTimeoutNanos() / 1_000_000 + " ms is over" + ring));
    }

    @Override
    KvException interrupted(InterruptedException cause) {
        return new WriteTimeoutException(unknown("the calling thread was interrupted"), cause);
    }

    @Override
    StoreClosedException closed() {
        return new StoreClosedException(
                describe() + " may or may not be written: the store was closed before enough replicas had answered",
                KvException.Outcome.UNKNOWN);
    }

    private ReplicaPlan plan() {
        ClusterView view = context.view().get();
        HintedHandoff handoff = context.handoff();
        boolean othersCount = level == ConsistencyLevel.ANY || quorum == Quorum.SLOPPY;
        StandIns standIns =
                handoff != null && othersCount ? handoff.standIns(view, key.partition(), level) : StandIns.NONE;
        return ReplicaPlan.ofWrite(view, key.partition(), level, standIns);
    }

    /**
     * Whether a newer version may hide this write without harm.
     *
     * <ul>
     *   <li>A stamp above all of this run stems from an earlier run, before the clock was set back.
     *   <li>A stamp that is not above those given before this write belongs to an older write.
     *   <li>A value that was computed without this write must not hide it. A store that is alone cannot tell.
     *   <li>At a majority no version may: the later write may fail, and this one be older than what was decided before.
     * </ul>
     */
    @Override
    public boolean beganLaterHere(Version newer) {
        if (context.isAlone() || place != null) {
            return false;
        }
        long newerMicros = newer.timestampMicros();
        return newer.isPlain()
                && newer.origin().equals(context.self())
                && newerMicros > givenBeforeMicros
                && newerMicros <= context.stamps().latestGivenMicros();
    }

    /** @param overtakableOn see {@link WriteRound#met} */
    private void startRound(ReplicaPlan plan, Version above, List<NodeId> overtakableOn) {
        Ballot ballot =
                context.isAlone() ? ballotAlone() : Ballot.next(context, map.id(), key, true, above, givenBeforeMicros);
        Cell cell = value == null
                ? Cell.tombstone(ballot.version())
                : Cell.living(value, ballot.version(), context.stamps().nowMicros(), timeToLiveMicros);
        WriteRound next = new WriteRound(
                context, this, map, key, cell, ballot.plain(), ballot.clockOffsetMicros(), plan, overtakableOn);
        synchronized (this) {
            round = next;
        }
        next.start();
    }

    /** After the clock was set back the key may have a newer version, which nobody else could tell. */
    private Ballot ballotAlone() {
        long stampMicros = context.stamps().next();
        Version stored =
                stampMicros > givenBeforeMicros ? null : context.engine().readVersion(map.id(), key);
        return new Ballot(new Version(context.stampAbove(stored, stampMicros), context.self()), true, 0);
    }

    private String describe() {
        return "key " + key + " of map '" + map.name() + "' at " + level;
    }

    private WriteTimeoutException timeout(String reason) {
        return new WriteTimeoutException(unknown(reason));
    }

    private String unknown(String reason) {
        WriteRound last;
        synchronized (this) {
            last = round;
        }
        ClusterView view = context.view().get();
        String state = last == null
                ? ""
                : "; acknowledged by " + last.acknowledged()
                        + (last.stoodIn() == 0 ? "" : ", kept by others for " + last.stoodIn())
                        + FailureLog.describeSilent(view, last.silent())
                        + last.failures().describe(view);
        return describe() + " may or may not be written: " + reason + state + ". Writing it again is safe.";
    }

    @Override
    void ending() {
        context.forgetRead(map.id(), key);
    }
}
