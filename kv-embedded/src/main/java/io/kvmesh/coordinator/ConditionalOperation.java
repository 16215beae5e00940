package io.kvmesh.coordinator;

import io.kvmesh.api.ConsistencyLevel;
import io.kvmesh.api.KvException;
import io.kvmesh.api.OverloadedException;
import io.kvmesh.api.StoreClosedException;
import io.kvmesh.api.StoreReadOnlyException;
import io.kvmesh.api.UnavailableException;
import io.kvmesh.api.WriteTimeoutException;
import io.kvmesh.coordinator.Ancestry.Fate;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.KeyOfMap;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.Version;
import io.kvmesh.replica.Vote;
import io.kvmesh.runtime.Lane;
import io.kvmesh.runtime.Signal;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Replaces the cell of a key by what a function makes of it, as if nothing happened between. Guarded by its own
 * monitor, which is not held while the function runs or anybody is asked.
 *
 * <ol>
 *   <li>It asks the replicas to promise a fresh ballot. If too many have promised a higher one it waits for a moment,
 *       and takes one above that.
 *   <li>With the promises of a majority the newest of their cells is the present one. The function says what is to take
 *       its place.
 *   <li>If nothing is, and a majority has the present cell, the operation is over: it was a read.
 *   <li>Else it proposes the new cell, or the present one once more, under the ballot. The votes of a majority decide.
 *   <li>If they cannot be had any more the proposal is in doubt: somebody may have built on it. The operation begins
 *       again, and {@link Ancestry} says from the next answers what became of it. The function runs again only if the
 *       proposal is dead. If nobody can tell, the caller learns that.
 *   <li>All this happens under one state of the ring. If that changes, the operation begins again.
 *   <li>Callers of one member that change the same key at the same time share a ballot, see {@link SharedChange}: the
 *       function of each runs on what the one before has made of the key.
 *   <li>A function may outlast its ballot, or lose it to a rival. Its result is proposed under the next ballot, if the
 *       key is still the same.
 * </ol>
 *
 * @param <R> what the caller learns
 */
final class ConditionalOperation<R> extends Operation<R> implements WriteRound.Owner {
    /** How long a caller who met a rival waits at most before it tries again, at first and in the end. */
    private static final long PAUSE_NANOS_MIN = TimeUnit.MICROSECONDS.toNanos(500);

    private static final long PAUSE_NANOS_MAX = TimeUnit.MILLISECONDS.toNanos(30);
    /** The same with a proposal in doubt: who waits longer may find that replicas have forgotten what became of it. */
    private static final long PAUSE_IN_DOUBT_NANOS_MAX = TimeUnit.MILLISECONDS.toNanos(4);

    private final MapDescriptor map;
    private final Key key;
    private final ConsistencyLevel level;
    private final Function<@Nullable Cell, Step<R>> function;
    private final Where where;
    private final long givenBeforeMicros;
    private final long number;

    private final List<Doubt> doubts = new ArrayList<>(0);
    /** The greatest version that was met. */
    private Version above = Vote.NOTHING;

    private int rivals;
    private @Nullable PromiseRound promises;
    private @Nullable WriteRound votes;
    /** What the votes are for. */
    private @Nullable SharedChange proposed;

    private boolean blind;
    private volatile Predicate<Version> handOver = version -> false;
    /** Whether it may propose once more what others have computed. Such a version must not look like a plain write. */
    private boolean repeatsOthers;

    private boolean settling;
    private boolean leads;
    /** Whether it was part of a proposal. One that was found dead may come to life until a later ballot succeeds. */
    private boolean takesPart;

    /**
     * Whether its time is over. It takes part in nothing more, since its caller may be told that nothing was written.
     */
    private boolean expired;

    private volatile @Nullable Computed<R> computed;

    /** Whether a slow function has moved the deadline. */
    private volatile boolean ranSlowly;

    /** The caller's thread waits for this, to run the function or to learn the result. */
    private Signal turn = new Signal();

    /** In which the caller's function is to take part now. */
    private @Nullable SharedChange toJoin;

    /** Where a function runs. */
    enum Where {
        /** In the thread that calls {@link #await}. */
        CALLER,
        /** In a thread of the store that may read the disk. */
        STORE,
        /** At once: it takes no time, and calls nobody. */
        ANYWHERE
    }

    /**
     * A proposal of which it is not known whether it took effect.
     *
     * @param change whose callers learn it; null for a plain write, of which only this operation tells
     */
    private record Doubt(WriteRound proposal, @Nullable SharedChange change) {}

    /**
     * What the function returned last.
     *
     * @param from the value that it saw; null if there was none
     */
    private record Computed<R>(@Nullable Cell from, Step<R> step) {
        /** The values within a shared change have one version. */
        boolean isFrom(@Nullable Cell cell) {
            if (from == null || cell == null) {
                return from == null && cell == null;
            }
            return from.version().equals(cell.version()) && Arrays.equals(from.value(), cell.value());
        }
    }

    ConditionalOperation(
            CoordinatorContext context,
            MapDescriptor map,
            Key key,
            ConsistencyLevel level,
            Function<@Nullable Cell, Step<R>> function,
            Where where,
            long deadlineNanos) {
        super(context, deadlineNanos);
        this.map = map;
        this.key = key;
        this.level = level;
        this.function = function;
        this.where = where;
        this.givenBeforeMicros = context.stamps().latestGivenMicros();
        this.number = context.keyQueues().begin();
    }

    /** See {@link KeyQueues#begin}. */
    long number() {
        return number;
    }

    /**
     * Goes on for a plain write that some replicas may have, and others refused. The function writes the same whatever
     * the key has, so what it writes is a plain write to all others. To be called before it is started.
     *
     * @param newHandOver is asked before each ballot whether a later write takes over, above a version; this one ends
     *     then
     */
    synchronized void goOnFor(WriteRound proposal, Predicate<Version> newHandOver) {
        blind = true;
        handOver = newHandOver;
        doubts.add(new Doubt(proposal, null));
        meet(proposal.cell().version());
        meet(proposal.against());
    }

    private boolean isHandedOver() {
        Version met;
        synchronized (this) {
            met = above;
        }
        boolean taken = handOver.test(met);
        if (taken) {
            succeed(null);
        }
        return taken;
    }

    /**
     * It writes what some replica has already. All replicas are heard for that, if they answer soon: where writes ask
     * less than a majority, others may have something newer, which would be lost. To be called before it is started.
     */
    synchronized void makeSettling() {
        settling = true;
    }

    synchronized boolean isSettling() {
        return settling;
    }

    synchronized boolean isBlind() {
        return blind;
    }

    /** Whether it can take part in what another one leads. One in doubt must lead, to find out. */
    boolean mayFollow(ConditionalOperation<?> leader) {
        return level == leader.level
                && isBlind() == leader.isBlind()
                && isSettling() == leader.isSettling()
                && !isInDoubt();
    }

    private KeyOfMap place() {
        return new KeyOfMap(map.id(), key);
    }

    /** Begins, or waits for others of this member that change the same key. */
    void start() {
        if (context.keyQueues().enter(place(), this)) {
            lead();
        }
    }

    private void lead() {
        synchronized (this) {
            leads = true;
        }
        if (isDone()) {
            // Its time was over while it waited.
            leave();
        } else {
            begin();
        }
    }

    private void leave() {
        synchronized (this) {
            if (!leads) {
                return;
            }
            leads = false;
        }
        ConditionalOperation<?> next = context.keyQueues().leave(place());
        // In a thread of its own: where all answers are at hand, a long queue would take a deep stack.
        if (next != null && !context.scheduler().offer(Lane.READ, next::lead)) {
            next.lead();
        }
    }

    private synchronized void meet(Version met) {
        above = met.isNewerThan(above) ? met : above;
    }

    private void begin() {
        if (isHandedOver()) {
            return;
        }
        ReplicaPlan plan = ReplicaPlan.ofWrite(context.view().get(), key.partition(), level);
        if (!plan.isPossible()) {
            fail(isInDoubt() ? timeout("too few replicas are left to find out") : plan.unavailable("change"));
            return;
        }
        try {
            Version met;
            Version doubted;
            boolean plain;
            synchronized (this) {
                met = above;
                plain = blind && !repeatsOthers;
                // They ascend.
                doubted = doubts.isEmpty()
                        ? Vote.NOTHING
                        : doubts.get(0).proposal().cell().version();
            }
            Ballot ballot = Ballot.next(context, map.id(), key, plain, met, givenBeforeMicros);
            PromiseRound next = new PromiseRound(context, this, map, key, ballot, doubted, plan);
            synchronized (this) {
                promises = next;
                votes = null;
            }
            next.start();
        } catch (KvException e) {
            fail(isInDoubt() ? timeout("it cannot be found out: " + e.getMessage()) : e);
        }
    }

    private synchronized boolean isInDoubt() {
        return !doubts.isEmpty();
    }

    /** A replica has answered a ballot, or will not. */
    void onAnswers(PromiseRound round) {
        if (isDone()) {
            round.close();
        } else if (round.isPromised()) {
            decide(round);
        } else if (round.isImpossible()) {
            if (round.answers().stream().anyMatch(answer -> !answer.given())) {
                onOutvoted(round);
            } else if (!round.waitForRing() && round.close()) {
                onFailure(round);
            }
        }
    }

    /** Replicas have promised something higher, and too few others are left, or say anything. */
    void onOutvoted(PromiseRound round) {
        if (round.close()) {
            meet(round.greatest());
            tryAgainLater();
        }
    }

    /** Nobody is in the way: the replicas failed. */
    private void onFailure(PromiseRound round) {
        ClusterView view = context.view().get();
        fail(
                isInDoubt()
                        ? timeout("too many replicas failed" + round.failures().describe(view))
                        : round.failures().nothingDone(describe() + " was not changed", view));
    }

    private void tryAgainLater() {
        long boundNanos;
        synchronized (this) {
            long maxNanos = doubts.isEmpty() ? PAUSE_NANOS_MAX : PAUSE_IN_DOUBT_NANOS_MAX;
            boundNanos = Math.min(maxNanos, PAUSE_NANOS_MIN << Math.min(rivals, 10));
            rivals++;
        }
        if (context.clock().monotonicNanos() - deadlineNanos >= 0) {
            expire();
            return;
        }
        long pauseNanos = context.random().nextLong(boundNanos);
        context.scheduler().schedule(Lane.READ, pauseNanos, this::beginIfOpen);
    }

    private void beginIfOpen() {
        if (!isDone()) {
            begin();
        }
    }

    /** The ring has changed since this round asked. */
    void beginAgain(PromiseRound round) {
        if (round.close()) {
            beginIfOpen();
        }
    }

    private void decide(PromiseRound round) {
        PromiseRound.Snapshot replies = round.snapshot();
        Cell present = replies.newest();
        Doubt inPresent = null;
        List<Doubt> open = doubts();
        Ancestry ancestry =
                new Ancestry(round, replies, open.stream().map(Doubt::proposal).toList());
        // A proposal that the present value contains has buried or repeated those before it.
        boolean isOneInPresent =
                open.stream().anyMatch(doubt -> ancestry.fateOf(doubt.proposal(), present) == Fate.IN_PRESENT_VALUE);
        for (Doubt doubt : open) {
            Fate fate = ancestry.fateOf(doubt.proposal(), present);
            if (fate == Fate.UNKNOWN && !isOneInPresent) {
                // Those who have not answered yet may know more.
                if (replies.isComplete() && round.close() && !isHandedOver()) {
                    fail(timeout("replicas do not remember what became of it"));
                }
                return;
            } else if (fate == Fate.OVERWRITTEN) {
                if (round.close()) {
                    tookEffect(doubt);
                }
                return;
            } else if (fate == Fate.IN_PRESENT_VALUE) {
                inPresent = doubt;
            }
        }
        if (!round.close()) {
            return;
        }
        SharedChange change = new SharedChange(round, present, inPresent == null && !open.isEmpty());
        if (inPresent == null) {
            if (!open.isEmpty()) {
                // Each proposal has the callers of those before it.
                putBack(List.of(open.get(open.size() - 1)));
            }
            run(change);
        } else if (change.isRead()) {
            tookEffect(inPresent);
        } else if (round.ballot().isPlain() && !isOwn(change.base())) {
            // Under this ballot what others have computed would pass for a plain write, and they would compute it
            // again.
            repeatsOthers();
            meet(round.ballot());
            begin();
        } else {
            propose(change, inPresent);
        }
    }

    /** Whether a version is one that this operation has proposed. */
    private boolean isOwn(Version version) {
        return doubts().stream()
                .anyMatch(doubt -> doubt.proposal().cell().version().equals(version));
    }

    private synchronized void repeatsOthers() {
        repeatsOthers = true;
    }

    private void tookEffect(Doubt doubt) {
        if (doubt.change() == null) {
            written = doubt.proposal().cell().version();
            succeed(null);
        } else {
            doubt.change().succeed();
        }
    }

    /** These did not take effect: who took part in them takes part in the next one. */
    private void putBack(List<Doubt> dead) {
        Set<ConditionalOperation<?>> followers = new LinkedHashSet<>();
        for (Doubt doubt : dead) {
            if (doubt.change() != null) {
                followers.addAll(doubt.change().openFollowers());
            }
        }

        context.keyQueues().putBack(place(), List.copyOf(followers));
    }

    private synchronized List<Doubt> doubts() {
        return List.copyOf(doubts);
    }

    /** Has the function say what becomes of the key, and hands the change on to the next who waits for it. */
    private void join(SharedChange change) {
        Cell current = change.current();
        Cell from = context.living(current);
        Computed<R> before = computed;
        long beganNanos = context.clock().monotonicNanos();
        Step<R> step = before != null && before.isFrom(from) ? before.step() : function.apply(current);
        if (where != Where.ANYWHERE) {
            // Running the function again would give rivals the time to preempt the next ballot, too.
            computed = new Computed<>(from, step);
        }
        if (where != Where.ANYWHERE && allowForSlowFunction(beganNanos)) {
            ranSlowly = true;
            takeNextBallot(change);
        } else if (claimPart()) {
            change.take(this, step);
            handOn(change);
        } else {
            goOnWithout(change);
        }
    }

    /** Replicas that lose their power rely on it that no vote comes long after its ballot. */
    private void takeNextBallot(SharedChange outlasted) {
        if (outlasted.promises().operation().equals(this)) {
            beginIfOpen();
        } else {
            handOn(outlasted);
            start();
        }
    }

    private synchronized boolean claimPart() {
        takesPart |= !expired;
        return !expired;
    }

    private static void handOn(SharedChange change) {
        ConditionalOperation<?> leader = change.promises().operation();
        ConditionalOperation<?> next =
                change.isFull() ? null : leader.context.keyQueues().next(leader.place(), change);
        if (next != null) {
            next.run(change);
        } else if (change.isRead()) {
            change.succeed();
        } else {
            leader.propose(change, null);
        }
    }

    /** @param settled what took effect already, if this is only to make sure that all have it */
    private void propose(SharedChange change, @Nullable Doubt settled) {
        if (context.clock().monotonicNanos() - deadlineNanos >= 0) {
            // Functions have taken the time, and no answer would be waited for.
            expire();
            if (!isInDoubt()) {
                change.openFollowers().forEach(ConditionalOperation::start);
            } else {
                change.fail(timeout("its time is over"));
            }
            return;
        }
        PromiseRound round = change.promises();
        WriteRound proposal = new WriteRound(
                context,
                this,
                map,
                key,
                change.proposal(),
                change.vote(),
                0,
                round.plan(),
                settled == null && change.isBlind() ? round.plan().allReplicas() : List.of());
        synchronized (this) {
            votes = proposal;
            proposed = settled == null ? change : settled.change();
        }
        meet(round.ballot());
        try {
            proposal.start();
        } catch (KvException e) {
            onImpossible(proposal);
        }
    }

    @Override
    public void onReached(WriteRound round) {
        tookEffect(new Doubt(round, proposedNow()));
    }

    private synchronized @Nullable SharedChange proposedNow() {
        return proposed;
    }

    @Override
    public void onImpossible(WriteRound round) {
        SharedChange change = proposedNow();
        if (!round.isOutvoted() && !round.mayHaveBeenApplied() && !isInDoubt()) {
            KvException failure = round.failures()
                    .nothingDone(describe() + " was not changed", context.view().get());
            if (change == null) {
                fail(failure);
            } else {
                change.fail(failure);
            }
            return;
        }
        addDoubt(round);
        meet(round.against());
        if (!round.isOutvoted() && round.failures().isOfDisks()) {
            fail(new StoreReadOnlyException(
                    KvException.Outcome.UNKNOWN,
                    unknown("too few disks take writes"
                            + round.failures().describe(context.view().get()))));
        } else {
            tryAgainLater();
        }
    }

    private void addDoubt(WriteRound round) {
        SharedChange change;
        synchronized (this) {
            change = proposed;
            doubts.add(new Doubt(round, change));
        }
        if (change != null && isDone()) {
            change.fail(timeout("the call that shared its round has ended"));
        }
    }

    @Override
    public boolean beginAgain(WriteRound round) {
        addDoubt(round);
        beginIfOpen();
        return true;
    }

    @Override
    public boolean beganLaterHere(Version newer) {
        return false;
    }

    // Where the function runs.

    private void run(SharedChange change) {
        switch (where) {
            case ANYWHERE -> joinGuarded(change);
            case STORE -> context.scheduler().schedule(Lane.READ, 0, () -> joinGuarded(change));
            case CALLER -> {
                Signal waiting;
                synchronized (this) {
                    toJoin = change;
                    waiting = turn;
                }
                waiting.fire();
                if (isDone()) {
                    // Its caller waits no more.
                    skip();
                }
            }
        }
    }

    private void joinGuarded(SharedChange change) {
        try {
            join(change);
        } catch (RuntimeException | Error e) {
            KvException failure = e instanceof KvException known
                    ? known
                    : new UnavailableException(describe() + " was not changed: " + e);
            if (failure != e) {
                failure.initCause(e);
            }
            fail(failure);
            goOnWithout(change);
        }
    }

    /** Its function failed, or its caller waits no more. The others have their turn all the same. */
    private void goOnWithout(SharedChange change) {
        if (change.buries() || !change.promises().operation().equals(this)) {
            handOn(change);
        }
    }

    private @Nullable SharedChange takeToJoin() {
        synchronized (this) {
            SharedChange change = toJoin;
            toJoin = null;
            if (change != null) {
                turn = new Signal();
            }
            return change;
        }
    }

    private void skip() {
        SharedChange change = takeToJoin();
        if (change != null) {
            goOnWithout(change);
        }
    }

    /** Runs the function in this thread, as often as it comes to that. Whatever it throws is thrown here. */
    @Override
    boolean awaitResult() throws InterruptedException {
        if (where != Where.CALLER) {
            return super.awaitResult();
        }
        while (!isDone()) {
            if (!context.blocking().await(turnNow(), deadlineNanos)) {
                return false;
            }
            SharedChange change = takeToJoin();
            if (change != null) {
                joinHere(change);
            }
        }
        return true;
    }

    private void joinHere(SharedChange change) {
        boolean returned = false;
        try {
            join(change);
            returned = true;
        } finally {
            if (!returned) {
                // Nobody learns of this: the caller has the error of the function.
                fail(new UnavailableException(describe() + " was not changed: the function failed"));
                goOnWithout(change);
            }
        }
    }

    private synchronized Signal turnNow() {
        return turn;
    }

    // How it ends.

    /** Others of this member may go on with the key. */
    @Override
    void ended() {
        turnNow().fire();
        skip();
        KvException failure = failureNow();
        if (failure == null) {
            putBack(doubts());
        } else {
            // What it has led may have taken effect for all who took part.
            for (Doubt doubt : doubts()) {
                if (doubt.change() != null) {
                    doubt.change()
                            .fail(
                                    failure.outcome() == KvException.Outcome.UNKNOWN
                                            ? failure
                                            : timeout("the call that shared its round has failed"));
                }
            }
        }
        leave();
    }

    @Override
    public void expire() {
        if (ranSlowly && deadlineNanos - context.clock().monotonicNanos() > PAUSE_NANOS_MIN) {
            // The time of a round is over that began before a slow function ran.
            return;
        }
        expireNow();
        SharedChange change = proposedNow();
        if (change != null && failureNow() != null) {
            // Callers that do not wait in a thread have nobody else to end them.
            change.fail(timeout("the time of the call that shared its round is over"));
        }
    }

    private void expireNow() {
        if (isDone()) {
            return;
        }
        String over = "its time of " + context.operationTimeoutNanos() / 1_000_000 + " ms is over";
        boolean proposes;
        PromiseRound asked;
        synchronized (this) {
            expired = true;
            proposes = takesPart || votes != null;
            asked = promises;
        }
        ClusterView view = context.view().get();
        if (proposes || isInDoubt()) {
            fail(timeout(over));
            return;
        }
        String silent = asked == null
                ? ""
                : FailureLog.describeSilent(view, asked.silent())
                        + asked.failures().describe(view);
        fail(new OverloadedException(
                describe() + " was not changed: " + over + silent + ". Nothing was written; retry later."));
    }

    @Override
    KvException interrupted(InterruptedException cause) {
        return new WriteTimeoutException(unknown("the calling thread was interrupted"), cause);
    }

    @Override
    StoreClosedException closed() {
        return new StoreClosedException(
                unknown("the store was closed before enough replicas had answered"), KvException.Outcome.UNKNOWN);
    }

    private WriteTimeoutException timeout(String reason) {
        return new WriteTimeoutException(unknown(reason));
    }

    private String unknown(String reason) {
        return describe() + " may or may not be changed: " + reason + ". Read it to find out.";
    }

    private String describe() {
        return "key " + key + " of map '" + map.name() + "'";
    }

    @Override
    void ending() {
        context.forgetRead(map.id(), key);
    }
}
