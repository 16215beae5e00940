package io.kvmesh.coordinator;

import io.kvmesh.api.KvException;
import io.kvmesh.api.OverloadedException;
import io.kvmesh.cache.HotKeyCache;
import io.kvmesh.codec.ByteReader;
import io.kvmesh.codec.ByteWriter;
import io.kvmesh.coordinator.ReplicaPlan.ReplicaGroup;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.Mutation;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.model.Version;
import io.kvmesh.replica.PeerCall;
import io.kvmesh.replica.ReadLeases.Grant;
import io.kvmesh.replica.Refusal;
import io.kvmesh.replica.Replica;
import io.kvmesh.replica.ReplicaMessages;
import io.kvmesh.replica.ReplicaMessages.ReplyStatus;
import io.kvmesh.replica.ReplicaService;
import io.kvmesh.replica.RingFence.Verdict;
import io.kvmesh.replica.Vote;
import io.kvmesh.runtime.Lane;
import io.kvmesh.storage.StorageEngine;
import io.kvmesh.transport.Verb;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Asks replicas for one key until enough of them hold the newest version. Guarded by its own monitor: every event
 * changes the answers under it, and what is to be sent is sent after it is released.
 *
 * <ol>
 *   <li>One replica, this member if it is one, is asked for the cell, R - 1 others for their version only.
 *   <li>When R have answered, the newest version among the answers is the result. If the cell at hand is older, the
 *       replica that has the newest is asked for its cell.
 *   <li>Answered replicas that hold something older get the newest cell written, and the read ends when R replicas
 *       hold it. Without that a later read of R others could return an older value. If one of a majority does not take
 *       it, the operation reads once more.
 *   <li>A replica that fails is replaced by one not asked yet. When it takes longer than most reads do, one more is
 *       asked.
 *   <li>Answers that arrive after the end still lead to repairs, which nobody waits for.
 * </ol>
 */
final class ReadRound implements FailureLog.Asker {
    /** What the replicas told of other states of the ring. */
    final RingWait ringWait;

    private final CoordinatorContext context;
    private final ReadOperation operation;
    private final MapDescriptor map;
    private final Key key;
    private final RingEpoch epoch;
    private final ReadAnswers answers;
    private final FailureLog failures = new FailureLog();
    private final long beganNanos;
    private final long speculateAtNanos;
    private boolean speculated;
    private boolean called;
    /** Null as long as no other member is asked, and if none can be. */
    private volatile @Nullable PeerCall call;

    private boolean finished;

    /** The lease of each answer; null if one of them came without. */
    private @Nullable List<HotKeyCache.Lease> leases;

    /**
     * @param epoch the state of the ring by which the replicas were chosen
     * @param replicas those that are alive, in the order of preference
     * @param groups of these, each of which can be satisfied
     * @param decides see {@link ReplicaPlan#decides}
     */
    ReadRound(
            CoordinatorContext context,
            ReadOperation operation,
            MapDescriptor map,
            Key key,
            RingEpoch epoch,
            List<NodeId> replicas,
            List<ReplicaGroup> groups,
            boolean decides) {
        this.context = context;
        this.operation = operation;
        this.map = map;
        this.key = key;
        this.leases = operation.wantsLease() ? new ArrayList<>(2) : null;
        this.epoch = epoch;
        this.ringWait = new RingWait(epoch);
        this.answers = new ReadAnswers(replicas, groups, decides);
        this.beganNanos = context.clock().monotonicNanos();
        this.speculateAtNanos = beganNanos + context.speculativeDelay().nanos();
    }

    /** @param mayBlock whether the calling thread may read the disk */
    void start(boolean mayBlock) {
        List<NodeId> asked;
        synchronized (this) {
            asked = answers.claimFirst();
        }
        for (int i = 1; i < asked.size(); i++) {
            ask(asked.get(i), Verb.REPLICA_READ_VERSION);
        }
        NodeId first = asked.get(0);
        if (first.equals(context.self())) {
            readLocally(mayBlock);
        } else {
            ask(first, Verb.REPLICA_READ);
        }
    }

    @Override
    public void onAnswer(NodeId from, ReplyStatus status, ByteReader payload) {
        switch (status) {
            case ABSENT -> onVersion(from, null, null, grantIn(payload));
            case CELL -> {
                Cell cell = ReplicaMessages.readCell(payload);
                onVersion(from, cell.version(), cell, grantIn(payload));
            }
            case VERSION -> onVersion(from, ReplicaMessages.readVersion(payload), null, grantIn(payload));
            case WRITTEN -> onRepaired(from, null);
            case WRITTEN_BUT_OLDER, FORBIDDEN -> onRepaired(from, ReplicaMessages.readVersion(payload));
            default -> onNone(from, Refusal.OTHER, "answered a read with " + status);
        }
    }

    @Override
    public void onNone(NodeId from, @Nullable Refusal refusal, String text) {
        NodeId replacement = null;
        boolean impossible = false;
        boolean waits = false;
        synchronized (this) {
            if (!answers.failed(from)) {
                return;
            }
            failures.add(from, refusal, text);
            if (refusal != null) {
                ringWait.note(refusal);
            }
            if (!finished) {
                replacement = answers.claimNext();
                impossible = !answers.isPossible();
                waits = impossible
                        && ringWait.begin(
                                context.view().get().epoch(), context.clock().monotonicNanos());
                finished = impossible;
            }
        }
        if (waits) {
            // Its ticks tell when the ring has changed.
            call();
        } else if (impossible) {
            operation.onImpossible(failures);
        } else if (replacement != null) {
            askForCell(replacement);
        }
        advance();
    }

    @Override
    public void onTick(long nowNanos) {
        if (nowNanos >= operation.deadlineNanos) {
            synchronized (this) {
                finished = true;
            }
            operation.expire();
            endCall();
            return;
        }
        if (ringWait.claim(context.view().get().epoch(), nowNanos)) {
            beginAgain(nowNanos);
            return;
        }
        NodeId next = null;
        List<NodeId> silent = List.of();
        synchronized (this) {
            if (!finished && !speculated && nowNanos >= speculateAtNanos) {
                speculated = true;
                silent = answers.unanswered();
                next = answers.claimNext();
            }
        }
        context.slowReplicas().mark(silent, nowNanos);
        if (next != null) {
            askForCell(next);
        }
    }

    private void beginAgain(long nowNanos) {
        if (operation.beginAgain()) {
            ringWait.end();
            advance();
        } else {
            ringWait.begin(context.view().get().epoch(), nowNanos);
        }
    }

    /** Those that were asked and have not answered. */
    synchronized List<NodeId> unanswered() {
        return answers.unanswered();
    }

    FailureLog failures() {
        return failures;
    }

    private Grant grantIn(ByteReader rest) {
        return operation.wantsLease() ? Grant.readFrom(rest) : Grant.NONE;
    }

    private void onVersion(NodeId from, @Nullable Version version, @Nullable Cell cell, Grant grant) {
        HotKeyCache.Lease lease = operation.onGrant(from, grant);
        synchronized (this) {
            if (leases != null && lease != null) {
                leases.add(lease);
            } else {
                leases = null;
            }
            answers.answered(from, version, cell);
        }
        if (version != null && !context.stamps().isTooFarAhead(version.timestampMicros())) {
            context.stamps().observe(version.timestampMicros());
        }
        advance();
    }

    private void onRepaired(NodeId from, @Nullable Version against) {
        synchronized (this) {
            leases = null;
            answers.repaired(from, against);
        }
        advance();
    }

    /** Looks at all answers and takes the next step. */
    private void advance() {
        NodeId toFetch = null;
        List<NodeId> toRepair = List.of();
        Cell result;
        boolean complete = false;
        boolean contested = false;
        boolean quiet;
        List<HotKeyCache.Lease> leased;
        synchronized (this) {
            if (answers.hasQuorum()) {
                toFetch = finished ? null : answers.claimFetch();
                if (toFetch == null) {
                    toRepair = answers.claimRepairs();
                    complete = !finished && answers.isSatisfied();
                    contested = !finished && !complete && answers.isContested();
                    finished |= complete || contested;
                }
            }
            result = answers.newest();
            leased = complete && leases != null ? List.copyOf(leases) : List.of();
            quiet = finished && answers.isQuiet() && !ringWait.isWaiting();
        }
        if (toFetch != null) {
            askForCell(toFetch);
        }
        for (NodeId stale : toRepair) {
            repair(stale);
        }
        if (complete) {
            boolean askedOthers = call != null;
            if (askedOthers) {
                context.speculativeDelay().record(context.clock().monotonicNanos() - beganNanos);
            }
            operation.onResult(result, askedOthers ? null : epoch, leased);
        } else if (contested) {
            operation.onContested(result);
        }
        if (quiet) {
            endCall();
        }
    }

    private void askForCell(NodeId replica) {
        if (replica.equals(context.self())) {
            readLocally(false);
        } else {
            ask(replica, Verb.REPLICA_READ);
        }
    }

    private void ask(NodeId replica, Verb verb) {
        PeerCall to = call();
        if (to != null) {
            ByteWriter request = to.newRequest(verb, ReplicaMessages.headBytes(key) + 1);
            ReplicaMessages.putHead(request, epoch, map, key);
            if (operation.wantsLease()) {
                request.putByte(1);
            }
            to.ask(replica, request);
        }
    }

    private void readLocally(boolean mayBlock) {
        try {
            Grant grant =
                    operation.wantsLease() ? context.replica().grantLease(map.id(), key, context.self()) : Grant.NONE;
            Cell cell = mayBlock
                    ? context.engine().read(map.id(), key)
                    : context.engine().readResident(map.id(), key);
            if (!StorageEngine.needsDisk(cell)) {
                onReadHere(cell, grant);
            } else if (!context.scheduler().offer(Lane.READ, () -> readLocally(true))) {
                onNone(context.self(), Refusal.OVERLOADED, "the read lane is full");
            }
        } catch (KvException e) {
            onNone(context.self(), ReplicaService.refusalOf(e), String.valueOf(e.getMessage()));
        }
    }

    /** The fence is asked now: what this member gave away meanwhile it may not have had any more. */
    private void onReadHere(@Nullable Cell cell, Grant grant) {
        Verdict verdict = context.replica().fence().admitRead(key.partition(), epoch);
        if (verdict == Verdict.SERVED) {
            onVersion(context.self(), cell == null ? null : cell.version(), cell, grant);
        } else {
            onNotAdmitted(verdict);
        }
    }

    private void onNotAdmitted(Verdict verdict) {
        onNone(context.self(), verdict.refusal(), context.replica().fence().describe(epoch));
    }

    private void repair(NodeId stale) {
        Cell cell;
        synchronized (this) {
            cell = answers.newest();
        }
        if (cell == null) {
            return;
        }
        context.readRepairs().increment();
        if (stale.equals(context.self())) {
            context.replica().vote(epoch, new Mutation(map.id(), key, cell), Vote.LATE, new LocalRepair());
            return;
        }
        PeerCall to = call();
        if (to != null) {
            int bytes = ReplicaMessages.headBytes(key) + ReplicaMessages.writeBytes(cell);
            ByteWriter request = to.newRequest(Verb.REPLICA_WRITE, bytes);
            ReplicaMessages.putWrite(request, epoch, map, key, cell, Vote.LATE);
            to.ask(stale, request);
        }
    }

    /** Begins with the first question. Null if that is refused: the read has failed then, or nobody would end it. */
    private @Nullable PeerCall call() {
        synchronized (this) {
            if (called) {
                return call;
            }
            called = true;
        }
        PeerCall first = context.newCall(map, operation.deadlineNanos, this);
        try {
            first.begin();
            call = first;
        } catch (OverloadedException e) {
            synchronized (this) {
                finished = true;
            }
            failures.add(context.self(), Refusal.OVERLOADED, String.valueOf(e.getMessage()));
            operation.onImpossible(failures);
        }
        return call;
    }

    private void endCall() {
        PeerCall begun = call;
        if (begun != null) {
            begun.end();
        }
    }

    /** Takes the engine's answer to a repair of this member. */
    private final class LocalRepair implements Replica.VoteCallback {
        @Override
        public void onWritten(@Nullable Version newer) {
            onRepaired(context.self(), newer);
        }

        @Override
        public void onForbidden(Version greatest) {
            onRepaired(context.self(), greatest);
        }

        @Override
        public void onNotAdmitted(Verdict verdict) {
            ReadRound.this.onNotAdmitted(verdict);
        }

        @Override
        public void onFailed(KvException reason) {
            onNone(context.self(), ReplicaService.refusalOf(reason), String.valueOf(reason.getMessage()));
        }
    }
}
