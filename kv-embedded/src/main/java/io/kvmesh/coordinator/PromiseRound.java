package io.kvmesh.coordinator;

import io.kvmesh.api.KvException;
import io.kvmesh.codec.ByteReader;
import io.kvmesh.codec.ByteWriter;
import io.kvmesh.coordinator.ReplicaPlan.ReplicaGroup;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.KeyOfMap;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.Version;
import io.kvmesh.replica.PeerCall;
import io.kvmesh.replica.Promise;
import io.kvmesh.replica.Promise.Remembered;
import io.kvmesh.replica.Refusal;
import io.kvmesh.replica.Replica;
import io.kvmesh.replica.ReplicaMessages;
import io.kvmesh.replica.ReplicaMessages.ReplyStatus;
import io.kvmesh.replica.ReplicaService;
import io.kvmesh.replica.RingFence;
import io.kvmesh.replica.RingFence.Verdict;
import io.kvmesh.replica.Vote;
import io.kvmesh.runtime.Lane;
import io.kvmesh.transport.Verb;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Asks the replicas of a key to promise one ballot, and has their answers. Guarded by its own monitor.
 *
 * <p>The operation is told of each answer until it closes the round. It may close it with a part of the answers, or
 * wait for all: the last ones may know what the first have forgotten.
 */
final class PromiseRound implements FailureLog.Asker {
    private static final long ALL_PATIENCE_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    private final CoordinatorContext context;
    private final ConditionalOperation<?> operation;
    private final MapDescriptor map;
    private final Key key;
    private final Ballot ballot;
    private final Version doubted;
    private final ReplicaPlan plan;
    private final PeerCall call;
    private final RingWait ringWait;
    private final SortedMap<NodeId, Promise> answers = new TreeMap<>();
    private final List<NodeId> failed = new ArrayList<>(0);
    private final FailureLog failures = new FailureLog();
    /** Until when all replicas are waited for; 0 if a majority is enough. */
    private final long allUntilNanos;
    /** The latest operation of this member that began before anybody was asked. */
    private final long latestBegun;
    /** When a replica first said that it has promised something higher; 0 if none did. */
    private long outvotedNanos;

    private boolean stampRefused;
    private boolean stampTaken;
    private boolean closed;

    /**
     * @param doubted see {@link Replica#promise}
     * @param plan one that is possible
     */
    PromiseRound(
            CoordinatorContext context,
            ConditionalOperation<?> operation,
            MapDescriptor map,
            Key key,
            Ballot ballot,
            Version doubted,
            ReplicaPlan plan) {
        this.context = context;
        this.operation = operation;
        this.map = map;
        this.key = key;
        this.ballot = ballot;
        this.doubted = doubted;
        this.plan = plan;
        this.ringWait = new RingWait(plan.epoch());
        this.call = context.newCall(map, operation.deadlineNanos, this);
        this.allUntilNanos = operation.isSettling() ? context.clock().monotonicNanos() + ALL_PATIENCE_NANOS : 0;
        this.latestBegun = context.keyQueues().latestBegun();
    }

    /** Who leads. */
    ConditionalOperation<?> operation() {
        return operation;
    }

    /** Whether the replicas were asked after this operation began: their answers tell all that was written before. */
    boolean isAskedAfter(ConditionalOperation<?> begun) {
        return begun.number() <= latestBegun;
    }

    Version ballot() {
        return ballot.version();
    }

    ReplicaPlan plan() {
        return plan;
    }

    FailureLog failures() {
        return failures;
    }

    /** Asks the others first, so that they work while this member does. */
    void start() {
        call.begin();
        ByteWriter request =
                call.newRequest(Verb.PROMISE, ReplicaMessages.headBytes(key) + ReplicaMessages.BALLOT_BYTES);
        ReplicaMessages.putHead(request, plan.epoch(), map, key);
        ReplicaMessages.putBallot(request, ballot.version(), ballot.isByClock(), doubted);
        for (NodeId replica : plan.targets()) {
            if (!replica.equals(context.self())) {
                call.ask(replica, request);
            }
        }
        if (plan.targets().contains(context.self())) {
            promiseHere(false);
        }
    }

    private void promiseHere(boolean mayBlock) {
        KeyOfMap of = new KeyOfMap(map.id(), key);
        if (context.replica()
                .waitsForBound(
                        of, ballot.version(), context.scheduler(), () -> promiseHere(false), this::onFailedHere)) {
            return;
        }
        if (context.replica()
                .isTurnOfOther(map.id(), key, ballot.version(), context.scheduler(), () -> promiseHere(false))) {
            return;
        }
        try {
            RingFence fence = context.replica().fence();
            Promise promise = null;
            Verdict verdict = fence.admitRead(key.partition(), plan.epoch());
            if (verdict == Verdict.SERVED) {
                promise = context.replica().promise(map.id(), key, ballot.version(), doubted, mayBlock);
                // Once more: while the disk was read, the partition may have been given away and dropped.
                verdict = fence.admitRead(key.partition(), plan.epoch());
            }
            if (verdict != Verdict.SERVED) {
                onNone(context.self(), verdict.refusal(), fence.describe(plan.epoch()));
            } else if (promise != null) {
                onPromise(context.self(), promise);
            } else if (!context.scheduler().offer(Lane.READ, () -> promiseHere(true))) {
                onNone(context.self(), Refusal.OVERLOADED, "the read lane is full");
            }
        } catch (KvException e) {
            onFailedHere(e);
        }
    }

    private void onFailedHere(KvException failure) {
        onNone(context.self(), ReplicaService.refusalOf(failure), String.valueOf(failure.getMessage()));
    }

    @Override
    public void onAnswer(NodeId from, ReplyStatus status, ByteReader payload) {
        switch (status) {
            case PROMISED -> onPromise(from, Promise.readFrom(payload, true));
            case NOT_PROMISED -> onPromise(from, Promise.readFrom(payload, false));
            default -> onNone(from, Refusal.OTHER, "answered a ballot with " + status);
        }
    }

    void onPromise(NodeId from, Promise promise) {
        boolean accepted = ballot.isByClock() && !from.equals(context.self());
        synchronized (this) {
            answers.putIfAbsent(from, promise);
            if (!promise.given() && outvotedNanos == 0) {
                outvotedNanos = context.clock().monotonicNanos();
            }
            stampTaken |= accepted;
        }
        if (accepted) {
            context.stamps().accepted(ballot.clockOffsetMicros());
        }
        advance();
    }

    @Override
    public void onNone(NodeId from, @Nullable Refusal refusal, String text) {
        boolean doubted;
        synchronized (this) {
            failures.add(from, refusal, text);
            failed.add(from);
            if (refusal != null) {
                ringWait.note(refusal);
            }
            stampRefused |= refusal == Refusal.CLOCK_AHEAD;
            doubted = stampRefused && !stampTaken && isComplete();
        }
        if (doubted) {
            context.stamps().refused();
        }
        advance();
    }

    private void advance() {
        synchronized (this) {
            if (closed) {
                return;
            }
        }
        operation.onAnswers(this);
    }

    /** No answer counts any more. True for the one caller who ends the round. */
    boolean close() {
        synchronized (this) {
            if (closed) {
                return false;
            }
            closed = true;
        }
        call.end();
        return true;
    }

    @Override
    public void onTick(long nowNanos) {
        if (nowNanos >= operation.deadlineNanos) {
            operation.expire();
            close();
        } else if (ringWait.claim(context.view().get().epoch(), nowNanos)) {
            ringWait.end();
            operation.beginAgain(this);
        } else if (isOutvotedForLong(nowNanos)) {
            operation.onOutvoted(this);
        } else if (allUntilNanos != 0 && nowNanos >= allUntilNanos) {
            advance();
        }
    }

    private synchronized boolean isOutvotedForLong(long nowNanos) {
        return outvotedNanos != 0 && nowNanos - outvotedNanos >= WriteRound.OUTVOTED_PATIENCE_NANOS;
    }

    /** Waits for another state of the ring, if replicas refused for that reason; else false. */
    boolean waitForRing() {
        return ringWait.begin(context.view().get().epoch(), context.clock().monotonicNanos());
    }

    /** Whether so many have promised that no lower ballot can be decided any more. */
    synchronized boolean isPromised() {
        boolean waitsForAll =
                allUntilNanos != 0 && !isComplete() && context.clock().monotonicNanos() < allUntilNanos;
        return !waitsForAll
                && majority(replica -> {
                    Promise answer = answers.get(replica);
                    return answer != null && answer.given();
                });
    }

    /** Whether so many have not that the others are too few. */
    synchronized boolean isImpossible() {
        for (ReplicaGroup group : plan.groups()) {
            int possible = 0;
            for (NodeId replica : group.replicas()) {
                Promise answer = answers.get(replica);
                possible += answer == null ? (failed.contains(replica) ? 0 : 1) : (answer.given() ? 1 : 0);
            }
            if (possible < group.required()) {
                return true;
            }
        }
        return false;
    }

    /** Whether no further answer can come. */
    synchronized boolean isComplete() {
        for (NodeId replica : plan.targets()) {
            if (!answers.containsKey(replica) && !failed.contains(replica)) {
                return false;
            }
        }
        return true;
    }

    /** The newest cell of those who promised; null if none has one. */
    private @Nullable Cell newest() {
        Cell newest = null;
        for (Promise answer : answers.values()) {
            Cell cell = answer.cell();
            if (cell != null && (newest == null || cell.version().isNewerThan(newest.version()))) {
                newest = cell;
            }
        }
        return newest;
    }

    /** From what a version was computed, and so on, as far as somebody who has it remembers. */
    synchronized List<Remembered> lineage(Version version) {
        return answers.values().stream()
                .map(Promise::lineage)
                .filter(lineage ->
                        !lineage.isEmpty() && lineage.get(0).version().equals(version))
                .max(Comparator.comparingInt(List::size))
                .orElse(List.of());
    }

    /**
     * Whether a majority has this version, so that it is decided. Where a key is settled all that answered must have
     * it: a replica that lacks it takes no copy of it while it is asked for promises again and again.
     */
    synchronized boolean isAgreed(Version version) {
        if (allUntilNanos != 0
                && answers.values().stream()
                        .anyMatch(answer -> answer.given() && !answer.version().equals(version))) {
            return false;
        }
        return majority(replica -> {
            Promise answer = answers.get(replica);
            return answer != null && answer.given() && answer.version().equals(version);
        });
    }

    /** The greatest version that any answer names. */
    synchronized Version greatest() {
        Version greatest = Vote.NOTHING;
        for (Promise answer : answers.values()) {
            Version named = answer.given() ? answer.version() : answer.greatest();
            greatest = named.isNewerThan(greatest) ? named : greatest;
        }
        return greatest;
    }

    /**
     * The replies at one moment. Other threads add replies at any time, and a decision that mixes two sets of replies
     * can take an applied write for a dead one.
     */
    record Snapshot(
            SortedMap<NodeId, Promise> answers, @Nullable Cell newest, boolean isComplete) {}

    synchronized Snapshot snapshot() {
        return new Snapshot(new TreeMap<>(answers), newest(), isComplete());
    }

    synchronized List<Promise> answers() {
        return List.copyOf(answers.values());
    }

    /** Whether this holds for as many replicas of each group as the level asks for. */
    boolean majority(Predicate<NodeId> condition) {
        for (ReplicaGroup group : plan.groups()) {
            if (count(group, condition) < group.required()) {
                return false;
            }
        }
        return true;
    }

    /** Whether this holds for as many replicas of some group as the level asks for. */
    boolean majorityOfSomeGroup(Predicate<NodeId> condition) {
        for (ReplicaGroup group : plan.groups()) {
            if (count(group, condition) >= group.required()) {
                return true;
            }
        }
        return false;
    }

    private static int count(ReplicaGroup group, Predicate<NodeId> condition) {
        int count = 0;
        for (NodeId replica : group.replicas()) {
            count += condition.test(replica) ? 1 : 0;
        }
        return count;
    }

    /** Those that were asked and have not answered. */
    synchronized List<NodeId> silent() {
        return plan.targets().stream()
                .filter(replica -> !answers.containsKey(replica) && !failed.contains(replica))
                .toList();
    }
}
