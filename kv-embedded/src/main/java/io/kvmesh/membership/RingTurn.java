package io.kvmesh.membership;

import io.kvmesh.api.MemberState;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.ring.RingState;

/**
 * Whose turn it is to propose the next state of the ring, and how long others are left the time for their part.
 * Confined to the control lane.
 *
 * <p>It is the turn of the member with the smallest identity of those with a vote that seem alive. One that reaches too
 * few others for a decision may still seem alive to all of them: whoever is asked for its vote again and again, and
 * hears of no decision, takes a turn as well.
 */
final class RingTurn {
    /** So many rounds of gossip others are waited for. */
    static final int PATIENCE_ROUNDS = 30;

    private final MembershipSeams seams;
    private final Roster roster;
    private final RingMerger merger;
    private RingEpoch latest = RingEpoch.NONE;
    private int roundsInState;
    private int roundsOfVoting;

    RingTurn(MembershipSeams seams, Roster roster, RingMerger merger) {
        this.seams = seams;
        this.roster = roster;
        this.merger = merger;
    }

    /**
     * To be called once per round of gossip.
     *
     * @param votedOn the state that this member's latest vote is about
     */
    void round(RingEpoch votedOn) {
        RingEpoch known = roster.rings().epoch();
        boolean same = known.equals(latest);
        latest = known;
        roundsInState = same ? roundsInState + 1 : 0;
        roundsOfVoting = same && votedOn.isAfter(known) ? roundsOfVoting + 1 : 0;
    }

    boolean isOwn(RingState state) {
        return roundsOfVoting >= PATIENCE_ROUNDS || isFirst(state);
    }

    /** Whether all had the time to learn the present state. */
    boolean hadAllTime() {
        return latest.equals(roster.rings().epoch()) && roundsInState >= PATIENCE_ROUNDS;
    }

    private boolean isFirst(RingState state) {
        for (NodeId voter : state.voters()) {
            if (voter.equals(seams.self().node())) {
                return true;
            }
            if (roster.state(voter) == MemberState.ALIVE
                    && !merger.isGone(voter)
                    && seams.messenger().hasSession(voter)) {
                return false;
            }
        }
        return false;
    }
}
