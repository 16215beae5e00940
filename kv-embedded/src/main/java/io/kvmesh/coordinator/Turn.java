package io.kvmesh.coordinator;

import io.kvmesh.model.NodeId;
import io.kvmesh.model.Version;
import io.kvmesh.protocol.Arbiter;
import io.kvmesh.protocol.Arbiter.Claim;
import io.kvmesh.replica.KeyRequest;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** This member's ticket with the {@link Arbiter} of one key. Guarded by the lock of the {@link KeyQueue}. */
final class Turn {
    /** An arbiter counts as silent when a request is unanswered for so long. */
    static final long SILENT_NANOS = TimeUnit.MILLISECONDS.toNanos(300);

    /** The same while a slow function runs, which a change of the arbiter could start a second time. */
    static final long SILENT_WHILE_SLOW_NANOS = TimeUnit.SECONDS.toNanos(1);

    private static final long NEVER = Long.MIN_VALUE;

    final NodeId arbiter;
    final long number;

    /** What the arbiter's replica had when it last said so. */
    Version stored = Version.NONE;

    private Claim claim = Claim.BLIND;

    /** What the arbiter last said is ahead; null before its first answer. */
    private @Nullable Claim ahead;

    private boolean hasWaited;
    private long requestedNanos = NEVER;
    private long unansweredNanos = NEVER;

    Turn(NodeId arbiter, long number) {
        this.arbiter = arbiter;
        this.number = number;
    }

    KeyRequest.TurnTag tag(Claim wanted) {
        return new KeyRequest.TurnTag(arbiter, number, wanted);
    }

    /** The request that is to be sent now, for at least this claim. */
    KeyRequest.TurnTag request(Claim wanted, long nowNanos) {
        claim = wanted.isAtLeast(claim) ? wanted : claim;
        requestedNanos = nowNanos;
        unansweredNanos = unansweredNanos == NEVER ? nowNanos : unansweredNanos;
        return tag(claim);
    }

    /**
     * Takes the arbiter's answer. A turn that has lapsed still counts as granted: the function runs already, and safety
     * does not need the turn.
     *
     * @return whether the wait for the turn is not in vain: a slow function runs, the key was written, or the wait ends
     */
    boolean onStatus(Claim newAhead, Version newStored) {
        unansweredNanos = NEVER;
        if (isGranted()) {
            return false;
        }
        boolean moves = hasWaited && (newAhead == Claim.NONE || !newStored.equals(stored));
        ahead = newAhead;
        stored = newStored;
        hasWaited |= newAhead != Claim.NONE;
        return moves || newAhead.isAtLeast(Claim.SLOW);
    }

    boolean isGranted() {
        return ahead == Claim.NONE;
    }

    /** Whether another member had the turn first. */
    boolean hasWaited() {
        return hasWaited;
    }

    /** What this member waits for; {@link Claim#NONE} if it has the turn, or does not know yet. */
    Claim ahead() {
        return ahead == null ? Claim.NONE : ahead;
    }

    /** Whether the arbiter is known to have the ticket, or a request is on its way there. */
    boolean isRequested() {
        return ahead != null || requestedNanos != NEVER;
    }

    boolean isDueForRenewal(long nowNanos) {
        return requestedNanos == NEVER || nowNanos - requestedNanos >= Arbiter.RENEWAL_NANOS;
    }

    boolean isArbiterSilent(long nowNanos) {
        boolean isSlow = claim.isAtLeast(Claim.SLOW) || ahead().isAtLeast(Claim.SLOW);
        return unansweredNanos != NEVER
                && nowNanos - unansweredNanos >= (isSlow ? SILENT_WHILE_SLOW_NANOS : SILENT_NANOS);
    }
}
