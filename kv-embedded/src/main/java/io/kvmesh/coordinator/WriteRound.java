package io.kvmesh.coordinator;

import io.kvmesh.api.KvException;
import io.kvmesh.api.OverloadedException;
import io.kvmesh.api.StoreReadOnlyException;
import io.kvmesh.codec.ByteReader;
import io.kvmesh.codec.ByteWriter;
import io.kvmesh.coordinator.QuorumTracker.Verdict;
import io.kvmesh.hint.MissedWrite;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.Mutation;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.model.Version;
import io.kvmesh.replica.PeerCall;
import io.kvmesh.replica.Promise.Remembered;
import io.kvmesh.replica.Refusal;
import io.kvmesh.replica.Replica;
import io.kvmesh.replica.ReplicaMessages;
import io.kvmesh.replica.ReplicaMessages.ReplyStatus;
import io.kvmesh.replica.ReplicaService;
import io.kvmesh.replica.RingFence;
import io.kvmesh.replica.Vote;
import io.kvmesh.transport.Messenger.ReplyHandler.Failure;
import io.kvmesh.transport.Verb;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Sends one cell to its replicas and counts their votes. Guarded by its own monitor.
 *
 * <p>The vote of a replica that has something newer does not count, nor does that of one that has promised something
 * higher. The latter gets the cell once more when a majority has it. A plain write whose stamp follows those that spoke
 * against it may be <em>overtaken</em>: a newer plain write came at the same time, so this one took effect just before.
 *
 * <p>This member's own copy waits until another replica, or a member that stands in for one, has taken the write. So a
 * write that all others refuse is stored nowhere, and a stamp that they refuse does no harm here: a copy from far in
 * the future would hide all later writes of the key. If the clock that stamped it is trusted, the copy is written at
 * once where it is enough for the level, and where it is needed for the level and each answer waits for a sync: one
 * sync after the other would take twice the time.
 *
 * <p>Where others may stand in for replicas, they are asked once the replicas alone are too few, or are silent for half
 * of the time.
 *
 * <p>Its call goes on after the quorum is reached, until all replicas answered or the time is over, so that what a slow
 * replica has not acknowledged counts against that replica's budget.
 */
final class WriteRound implements FailureLog.Asker, Replica.VoteCallback, MissedWrite.Write {
    /**
     * How long others are waited for once a replica has something newer, or has promised something higher. A newer
     * stamp may need no answer of theirs.
     */
    static final long OUTVOTED_PATIENCE_NANOS = TimeUnit.MILLISECONDS.toNanos(20);

    /** What the replicas told of other states of the ring. */
    final RingWait ringWait;

    private final CoordinatorContext context;
    private final MapDescriptor map;
    private final Key key;
    private final Cell cell;
    private final ReplicaPlan plan;
    private final Vote vote;
    private final long deadlineNanos;
    private final PeerCall call;
    /** Of the clock when it gave the stamp. */
    private final long clockOffsetMicros;

    /** How much of the time must be left for others to speak before this member writes its copy without them. */
    private final long patienceNanos;

    /** Sees to the replicas that miss the cell. */
    private final MissedWrite missed;

    private final QuorumTracker tracker;
    private final Owner owner;

    /** Null unless another data centre has several replicas. */
    private volatile @Nullable CarriedWrite carried;

    private final FailureLog failures = new FailureLog();
    /** The greatest version that spoke against the cell. */
    private Version against = Vote.NOTHING;

    private boolean outvoted;
    private long outvotedNanos;
    /** What each replica made of the cell: the strongest that is known. */
    private final Map<NodeId, Stand> stands = new TreeMap<>();

    /** Replicas that have promised something higher. They get the cell when it is decided. */
    private final List<NodeId> forbiddenBy = new ArrayList<>(0);

    private final List<NodeId> overtakableOn;
    private boolean overtaken;
    private boolean sentAgain;
    private boolean decided;
    private boolean reported;
    /** Some replica may have the cell that did not acknowledge it. */
    private boolean maybeApplied;

    private boolean silenceNoted;
    /** This member's copy waits for another replica to take the write. */
    private boolean localWaits;
    /** Whether any other member took the write, and with it the stamp. */
    private boolean takenElsewhere;
    /** Whether a replica found the stamp too far ahead of its clock, which may be wrong itself. */
    private boolean stampRefused;

    /** In ascending order of what it says. */
    private enum Stand {
        /** The cell is not there, or will never come there. */
        LEFT_OUT,
        /** So it is, and the replica named something newer that it has. */
        OLDER,
        /** So it is, and it never was there. */
        NEVER_HAD,
        /** The vote for the cell stands. */
        TAKEN
    }

    /** The operation that needs the cell to be stored. */
    interface Owner {
        long deadlineNanos();

        /** Enough replicas have the cell. */
        void onReached(WriteRound round);

        /** They cannot have it any more. */
        void onImpossible(WriteRound round);

        /**
         * Replicas refused the cell because the ring is changing, and it is time to go by the newest ring. False if too
         * few replicas are alive for that now.
         */
        boolean beginAgain(WriteRound round);

        /** The time is over. */
        void expire();

        /** Whether a newer version is of a write that began on this member after this one. */
        boolean beganLaterHere(Version newer);

        /** Whether the thread that starts a round will wait for it, and for no other member. */
        default boolean isAwaitedAlone() {
            return false;
        }
    }

    /**
     * @param clockOffsetMicros of the clock that gave the stamp; with {@link Vote.Kind#PLAIN} only
     * @param plan one that is possible
     * @param overtakableOn the replicas that count as if they had this write if they have a newer plain one
     */
    WriteRound(
            CoordinatorContext context,
            Owner owner,
            MapDescriptor map,
            Key key,
            Cell cell,
            Vote vote,
            long clockOffsetMicros,
            ReplicaPlan plan,
            List<NodeId> overtakableOn) {
        this.context = context;
        this.owner = owner;
        this.map = map;
        this.key = key;
        this.cell = cell;
        this.plan = plan;
        this.overtakableOn = overtakableOn;
        this.vote = vote;
        this.clockOffsetMicros = clockOffsetMicros;
        this.patienceNanos = context.operationTimeoutNanos() / 2;
        this.deadlineNanos = owner.deadlineNanos();
        this.ringWait = new RingWait(plan.epoch());
        this.call = context.newCall(map, deadlineNanos, this);

        this.missed = new MissedWrite(
                context.handoff(),
                plan.standIns(),
                plan.targets(),
                map,
                key,
                cell,
                context.operationTimeoutNanos(),
                this);
        this.tracker = plan.newTracker();
    }

    /** Sends to the others first, so that they work while this member applies its own copy. */
    void start() {
        List<NodeId> targets = plan.targets();
        boolean local = targets.contains(context.self());
        boolean remote = targets.size() > (local ? 1 : 0);
        boolean standInsNeeded;
        boolean waits;
        synchronized (this) {
            standInsNeeded = !tracker.isPossibleStrictly();
            waits = local && (remote || standInsNeeded);
            localWaits = waits;
        }
        if (remote || standInsNeeded) {
            call.begin();
        }
        if (remote) {
            send();
        }
        if (standInsNeeded) {
            missed.makeDue();
        }
        // Others may have refused it by now, also with the result that this copy is given up.
        if (local && (!waits || (isWrittenAtOnce() && claimLocal()))) {
            writeLocally(vote);
        }
    }

    private void send() {
        ByteWriter write = newWrite();
        List<NodeId> direct = plan.targets();
        List<List<NodeId>> far = plan.farTargets();
        if (!far.isEmpty()) {
            CarriedWrite crossing = new CarriedWrite(context, this, call);
            carried = crossing;
            crossing.crossAll(far, write);
            direct = new ArrayList<>(direct);
            far.forEach(direct::removeAll);
        }
        for (NodeId target : direct) {
            if (!target.equals(context.self())) {
                call.ask(target, write);
            }
        }
    }

    private boolean isWrittenAtOnce() {
        if (vote.kind() == Vote.Kind.COMPUTED) {
            // A majority has promised to take it.
            return true;
        }
        boolean wouldSyncTwice = context.syncsWrites() && !plan.isPossibleWithout(context.self());
        return (wouldSyncTwice || plan.isSatisfiedBy(context.self())) && isStampTrusted();
    }

    /** After its wall clock is set right, a member gives stamps from the wrong time until a replica refuses one. */
    private boolean isStampTrusted() {
        return vote.kind() != Vote.Kind.PLAIN
                || (context.stamps().isTrusted(clockOffsetMicros)
                        && !context.stamps().isTooFarAhead(cell.version().timestampMicros()));
    }

    private void writeLocally(Vote withVote) {
        context.replica().vote(plan.epoch(), new Mutation(map.id(), key, cell), withVote, this);
    }

    private synchronized boolean claimLocal() {
        boolean claimed = localWaits;
        localWaits = false;
        return claimed;
    }

    @Override
    public void onWritten(@Nullable Version newerHere) {
        if (newerHere == null || owner.beganLaterHere(newerHere)) {
            acknowledge(context.self());
        } else {
            onOlder(context.self(), newerHere, context.replica().neverHad(map.id(), key, cell.version()));
        }
    }

    @Override
    public boolean isAwaited() {
        return owner.isAwaitedAlone();
    }

    @Override
    public void onForbidden(Version greatest) {
        onOutvoted(context.self(), greatest, true);
    }

    @Override
    public void onNotAdmitted(RingFence.Verdict verdict) {
        onNone(context.self(), verdict.refusal(), context.replica().fence().describe(plan.epoch()));
    }

    @Override
    public void onFailed(KvException reason) {
        if (reason instanceof StoreReadOnlyException) {
            failures.noteFailedDisk(context.self());
        }
        onNone(context.self(), ReplicaService.refusalOf(reason), String.valueOf(reason.getMessage()));
    }

    @Override
    public void onAnswer(NodeId from, ReplyStatus status, ByteReader payload) {
        switch (status) {
            case WRITTEN -> onAccepted(from);
            case WRITTEN_BUT_OLDER -> {
                Version newer = ReplicaMessages.readVersion(payload);
                if (owner.beganLaterHere(newer)) {
                    // It may get to nobody else. Then this one is there.
                    onAccepted(from);
                } else {
                    onOlder(from, newer, payload.readUnsignedByte() == 1);
                }
            }
            case FORBIDDEN -> onOutvoted(from, ReplicaMessages.readVersion(payload), true);
            default -> onNone(from, Refusal.OTHER, "answered a write with " + status);
        }
    }

    private void onAccepted(NodeId from) {
        onTakenElsewhere();
        acknowledge(from);
    }

    /** @param neverHad see {@link Replica#neverHad} */
    private void onOlder(NodeId from, Version newer, boolean neverHad) {
        if (newer.isPlain() && overtakableOn.contains(from)) {
            synchronized (this) {
                overtaken = true;
                note(from, Stand.LEFT_OUT);
            }
            if (!from.equals(context.self())) {
                onTakenElsewhere();
            }
            count(from);
            return;
        }
        synchronized (this) {
            note(from, neverHad ? Stand.NEVER_HAD : Stand.OLDER);
        }
        onOutvoted(from, newer, false);
    }

    /**
     * The vote of a replica does not count.
     *
     * @param forbidden whether the replica has promised something higher. Else it has something newer
     */
    private void onOutvoted(NodeId from, Version greatest, boolean forbidden) {
        Verdict verdict;
        boolean lacksIt;
        synchronized (this) {
            outvotedNanos = outvoted ? outvotedNanos : context.clock().monotonicNanos();
            outvoted = true;
            note(from, Stand.LEFT_OUT);
            against = greatest.isNewerThan(against) ? greatest : against;
            verdict = tracker.recordFailure(from);
            if (!plan.decides() && tracker.successes() == 0) {
                // One is enough for the level. So one that knows better counts, too.
                verdict = Verdict.IMPOSSIBLE;
            }
            if (verdict == Verdict.IMPOSSIBLE) {
                giveUpLocal(null);
            }
            lacksIt = forbidden && decided;
            if (forbidden && !decided) {
                forbiddenBy.add(from);
            }
        }
        onVerdict(verdict);
        if (lacksIt) {
            bring(from);
        }
        endIfComplete();
    }

    /** Brings the cell to a replica that must take it now, whatever it has promised. */
    private void bring(NodeId replica) {
        if (replica.equals(context.self())) {
            writeLocally(Vote.DECIDED);
        } else {
            call.ask(replica, newWrite(Vote.DECIDED));
        }
    }

    private void onTakenElsewhere() {
        synchronized (this) {
            takenElsewhere = true;
        }
        if (vote.kind() == Vote.Kind.PLAIN) {
            context.stamps().accepted(clockOffsetMicros);
        }
        if (claimLocal()) {
            writeLocally(vote);
        }
    }

    @Override
    public void onFailure(NodeId from, Failure failure) {
        CarriedWrite far = carried;
        if (far != null) {
            far.onUnanswered(from);
        }
        FailureLog.Asker.super.onFailure(from, failure);
    }

    @Override
    public void onNone(NodeId from, @Nullable Refusal refusal, String text) {
        Verdict verdict;
        boolean alone;
        boolean standInsNeeded;
        boolean doubted;
        synchronized (this) {
            failures.add(from, refusal, text);
            maybeApplied |= refusal == Refusal.FAILED;
            if (refusal != Refusal.FAILED) {
                note(from, Stand.LEFT_OUT);
            }
            stampRefused |= refusal == Refusal.CLOCK_AHEAD;
            if (refusal != null) {
                ringWait.note(refusal);
                loseStandIns(refusal);
            }
            verdict = tracker.recordFailure(from);
            doubted = isStampDoubted() && isNobodyElseAsked();
            if (verdict == Verdict.IMPOSSIBLE || (doubted && tracker.isPossibleStrictly())) {
                verdict = giveUpLocal(refusal);
            }
            standInsNeeded = verdict == Verdict.WAITING && !tracker.isPossibleStrictly();
            alone = localWaits && !standInsNeeded && isNobodyElseAsked();
        }
        if (doubted) {
            context.stamps().refused();
        }
        if (alone && claimLocal()) {
            writeLocally(vote);
        }
        onVerdict(verdict);
        missed.onMissed(from, refusal);
        if (standInsNeeded && ensureTicks()) {
            missed.makeDue();
        }
        endIfComplete();
    }

    /**
     * Whether somebody refused the stamp, and nobody has taken it. One replica that refuses it may be wrong itself:
     * what others say counts as much.
     */
    @Override
    public synchronized boolean isStampDoubted() {
        return stampRefused && !takenElsewhere;
    }

    @Override
    public synchronized Vote voteForHints() {
        if (decided) {
            return Vote.DECIDED;
        }
        return takenElsewhere || vote.kind() != Vote.Kind.PLAIN ? Vote.LATE : vote;
    }

    /** Whether all other replicas have answered. */
    private boolean isNobodyElseAsked() {
        List<NodeId> pending = tracker.pending();
        return pending.isEmpty() || pending.equals(List.of(context.self()));
    }

    /**
     * Does not write this member's copy if that still waits: what is refused, or fails anyway, is stored nowhere, and
     * the caller can be told so.
     */
    private synchronized Verdict giveUpLocal(@Nullable Refusal refusal) {
        if (claimLocal()) {
            note(context.self(), Stand.LEFT_OUT);
            failures.add(context.self(), refusal, "does not write it without another member");
            tracker.recordFailure(context.self());
        }
        return tracker.verdict();
    }

    /** By another ring, which is to be asked first, the replicas are others. */
    private void loseStandIns(Refusal refusal) {
        if (refusal.isOfRing()) {
            tracker.loseAllStandIns();
        }
    }

    @Override
    public void onStandIn(NodeId target, NodeId holder) {
        if (!holder.equals(context.self())) {
            onTakenElsewhere();
        }
        Verdict verdict;
        synchronized (this) {
            verdict = tracker.recordStandIn(target);
        }
        onVerdict(verdict);
        missed.onStored();
        endIfComplete();
    }

    @Override
    public void onNoStandIn(NodeId target, @Nullable Refusal refusal, String reason) {
        Verdict verdict;
        boolean doubted;
        synchronized (this) {
            if (!plan.targets().contains(target)) {
                failures.add(target, refusal, "nobody stands in for it: " + reason);
            }
            stampRefused |= refusal == Refusal.CLOCK_AHEAD;
            verdict = tracker.loseStandIn(target);
            if (verdict == Verdict.IMPOSSIBLE) {
                verdict = giveUpLocal(refusal);
            }
            doubted = isStampDoubted() && isNobodyElseAsked();
        }
        if (doubted) {
            context.stamps().refused();
        }
        onVerdict(verdict);
        endIfComplete();
    }

    /** Tells the operation, once, if it has what it needs, or cannot have it any more. */
    private void onVerdict(Verdict verdict) {
        boolean waits;
        List<NodeId> lackIt = List.of();
        synchronized (this) {
            if (reported || verdict == Verdict.WAITING) {
                return;
            }
            reported = true;
            waits = verdict == Verdict.IMPOSSIBLE
                    && ringWait.begin(
                            context.view().get().epoch(), context.clock().monotonicNanos());
            if (verdict == Verdict.REACHED && plan.decides() && !overtaken) {
                decided = true;
                lackIt = List.copyOf(forbiddenBy);
            }
        }
        if (waits) {
            ensureTicks();
        } else if (verdict == Verdict.IMPOSSIBLE) {
            owner.onImpossible(this);
        } else {
            owner.onReached(this);
            lackIt.forEach(this::bring);
        }
    }

    /**
     * Registers a round that asked nobody else: by its ticks it notices that the ring changed, or the time is over. If
     * that is refused the write fails, since nobody else would end it.
     */
    private boolean ensureTicks() {
        if (!call.hasBegun()) {
            try {
                call.begin();
            } catch (OverloadedException e) {
                failures.add(context.self(), Refusal.OVERLOADED, String.valueOf(e.getMessage()));
                owner.onImpossible(this);
            }
        }
        return call.hasBegun();
    }

    /** Replicas that may have the cell get it once more: if they refuse it now, that says nothing about before. */
    synchronized void onSentAgain() {
        maybeApplied = true;
        sentAgain = true;
    }

    /** A request that may be sent to several replicas. */
    ByteWriter newWrite() {
        return newWrite(vote);
    }

    private ByteWriter newWrite(Vote withVote) {
        ByteWriter request = call.newRequest(Verb.REPLICA_WRITE, writeBytes());
        ReplicaMessages.putWrite(request, plan.epoch(), map, key, cell, withVote);
        return request;
    }

    /** A write that the replica is to pass on to the receivers. */
    ByteWriter newCarriedWrite(List<NodeId> receivers) {
        ByteWriter request =
                call.newRequest(Verb.CARRIED_WRITE, ReplicaMessages.receiversBytes(receivers.size()) + writeBytes());
        ReplicaMessages.putReceivers(request, receivers);
        ReplicaMessages.putWrite(request, plan.epoch(), map, key, cell, vote);
        return request;
    }

    private int writeBytes() {
        return ReplicaMessages.headBytes(key) + ReplicaMessages.writeBytes(cell);
    }

    @Override
    public void onTick(long nowNanos) {
        CarriedWrite far = carried;
        if (far != null) {
            far.onTick(nowNanos);
        }
        if (nowNanos >= deadlineNanos) {
            if (isStampDoubted()) {
                context.stamps().refused();
            }
            owner.expire();
            pending().forEach(replica -> missed.onMissed(replica, null));
            call.end();
        } else if (deadlineNanos - nowNanos < patienceNanos && plan.isSatisfiedBy(context.self()) && claimLocal()) {
            // Nobody says anything, and this copy is enough.
            writeLocally(vote);
        } else if (isOutvotedForLong(nowNanos)) {
            onVerdict(Verdict.IMPOSSIBLE);
        } else if (ringWait.claim(context.view().get().epoch(), nowNanos)) {
            beginAgain(nowNanos);
        } else if (deadlineNanos - nowNanos < patienceNanos && claimSilence()) {
            missed.makeDue();
            pendingElsewhere().forEach(replica -> missed.onMissed(replica, null));
        }
    }

    private synchronized boolean isOutvotedForLong(long nowNanos) {
        return outvoted && !reported && nowNanos - outvotedNanos >= OUTVOTED_PATIENCE_NANOS;
    }

    /** Whether others are to stand in now for those that are silent. True once. */
    private synchronized boolean claimSilence() {
        boolean claimed = !reported && !silenceNoted && !plan.standIns().isEmpty();
        silenceNoted |= claimed;
        return claimed;
    }

    private List<NodeId> pendingElsewhere() {
        List<NodeId> elsewhere = new ArrayList<>(pending());
        elsewhere.remove(context.self());
        return elsewhere;
    }

    private void beginAgain(long nowNanos) {
        if (owner.beginAgain(this)) {
            ringWait.end();
            endIfComplete();
        } else {
            ringWait.begin(context.view().get().epoch(), nowNanos);
        }
    }

    /** How many replicas acknowledged. */
    synchronized int acknowledged() {
        return tracker.successes();
    }

    /** Whether it is still open if some replica applied the write. */
    synchronized boolean mayHaveBeenApplied() {
        return maybeApplied || tracker.successes() > 0 || !tracker.pending().isEmpty() || missed.mayBeKept();
    }

    /** How many replicas did not acknowledge it for which another member keeps it. */
    synchronized int stoodIn() {
        return tracker.stoodIn();
    }

    synchronized List<NodeId> pending() {
        return tracker.pending();
    }

    /** Those that were asked and have not answered. */
    synchronized List<NodeId> silent() {
        return localWaits ? pendingElsewhere() : tracker.pending();
    }

    Cell cell() {
        return cell;
    }

    /** The state of the ring by which the replicas were chosen. */
    RingEpoch epoch() {
        return plan.epoch();
    }

    /** Whether it was computed from nothing. */
    boolean isPlain() {
        return vote.kind() != Vote.Kind.COMPUTED;
    }

    /** From what it was computed. */
    Version base() {
        return isPlain() ? Remembered.FORGOTTEN : Objects.requireNonNull(vote.base());
    }

    /** The greatest version that spoke against it. */
    synchronized Version against() {
        return against;
    }

    /** Whether replicas had something newer, or had promised something higher. */
    synchronized boolean isOutvoted() {
        return outvoted;
    }

    /** Whether the vote of this replica stood. */
    synchronized boolean isTakenBy(NodeId replica) {
        return stands.get(replica) == Stand.TAKEN;
    }

    /** Whether this replica never got the cell from here. */
    synchronized boolean isLeftOutBy(NodeId replica) {
        return !sentAgain && stands.containsKey(replica) && stands.get(replica) != Stand.TAKEN;
    }

    FailureLog failures() {
        return failures;
    }

    /**
     * Whether nobody has read the cell or built on it, and nobody will: no replica has it, or each majority has one
     * that never had it and has something newer.
     */
    synchronized boolean isDead() {
        boolean isNowhere = !stands.containsValue(Stand.TAKEN)
                && !mayHaveBeenApplied()
                && stands.keySet().containsAll(plan.targets());
        return !sentAgain && (isNowhere || plan.isBlockedBy(replica -> stands.get(replica) == Stand.NEVER_HAD));
    }

    /**
     * The replicas on which a next round, above what spoke against this one, may be overtaken. They have told what they
     * had when the write began, in this round or before. Another one may have an earlier write below a majority. If
     * they are enough for the level, no such write has to be seen, and it holds for all.
     */
    synchronized List<NodeId> met() {
        Predicate<NodeId> hasTold = replica ->
                overtakableOn.contains(replica) || stands.getOrDefault(replica, Stand.LEFT_OUT) != Stand.LEFT_OUT;
        List<NodeId> all = plan.allReplicas();
        return plan.isSatisfiedByThose(hasTold)
                ? all
                : all.stream().filter(hasTold).toList();
    }

    private void note(NodeId replica, Stand stand) {
        stands.merge(replica, stand, (known, heard) -> heard.compareTo(known) > 0 ? heard : known);
    }

    private void acknowledge(NodeId from) {
        synchronized (this) {
            note(from, Stand.TAKEN);
        }
        count(from);
    }

    private void count(NodeId from) {
        Verdict verdict;
        boolean hinted;
        synchronized (this) {
            verdict = tracker.recordSuccess(from);
            // What a majority may never have is in nobody's debt.
            hinted = !plan.decides() || verdict == Verdict.REACHED;
        }
        onVerdict(verdict);
        if (hinted) {
            missed.onStored();
        }
        endIfComplete();
    }

    private void endIfComplete() {
        boolean complete;
        synchronized (this) {
            complete = tracker.isComplete() && reported && !ringWait.isWaiting();
        }
        if (complete) {
            call.end();
        }
    }
}
