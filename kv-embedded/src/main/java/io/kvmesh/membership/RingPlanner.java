package io.kvmesh.membership;

import io.kvmesh.api.MemberState;
import io.kvmesh.gossip.EndpointState;
import io.kvmesh.gossip.EndpointState.EndpointStatus;
import io.kvmesh.gossip.Place;
import io.kvmesh.gossip.Roster;
import io.kvmesh.gossip.Seeds;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.ring.Ring;
import io.kvmesh.ring.RingChange;
import io.kvmesh.ring.RingMember;
import io.kvmesh.ring.RingState;
import io.kvmesh.ring.RingState.Seat;
import io.kvmesh.ring.RingState.Standing;
import io.kvmesh.ring.TokenAllocator;
import io.kvmesh.transport.PeerId;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Plans the next state of the ring, and proposes it. Confined to the control lane.
 *
 * <p>One member plans at a time, so that two proposals rarely meet; if two do, Paxos decides for one. It is the turn of
 * the living voter with the smallest identity. A voter that reaches too few others may still seem alive to all of them.
 * So a member that is asked for its vote again and again, and hears of no decision, takes a turn as well.
 *
 * <p>When the planning member dies, the next one goes on: all that matters is in the ring's state and in gossip.
 */
final class RingPlanner {
    private static final Logger LOG = LoggerFactory.getLogger(Membership.class);
    /** So many rounds of gossip others are waited for. */
    private static final int PATIENCE_ROUNDS = 30;

    private final MembershipSeams seams;
    private final Roster roster;
    private final ViewBuilder views;
    private final Seeds seeds;
    private final RingStore store;
    private final Paxos.Proposer proposer;
    private final Merging merging;
    private final LossDetector losses;
    private final Eviction eviction;
    private final RollCall rollCall;
    private final TieBreakerVoter tieBreaker;
    private final Decommission decommission;
    /** Members that this one was told to take out of the ring. */
    private final SortedSet<NodeId> condemned = new TreeSet<>();
    /** Those who were to join when this member last tried that in this round. */
    private List<PeerId> tried = List.of();
    /** What this member had accepted when the round began. */
    private @Nullable RingState acceptedBefore;

    private RingEpoch latest = RingEpoch.NONE;
    private int roundsInState;
    private int roundsOfVoting;

    RingPlanner(
            MembershipSeams seams,
            Roster roster,
            ViewBuilder views,
            Seeds seeds,
            RingStore store,
            Paxos.Proposer proposer,
            Merging merging,
            LossDetector losses,
            RollCall rollCall,
            TieBreakerVoter tieBreaker) {
        this.tieBreaker = tieBreaker;
        this.rollCall = rollCall;
        this.seams = seams;
        this.roster = roster;
        this.views = views;
        this.seeds = seeds;
        this.store = store;
        this.proposer = proposer;
        this.merging = merging;
        this.losses = losses;
        this.eviction = new Eviction(seams, roster, views, losses, tieBreaker);
        this.decommission = new Decommission(seams, roster, views, this::isAlive, this::isFeasible);
        rollCall.holdStopWhile(decommission::holdsBack);
    }

    Decommission decommission() {
        return decommission;
    }

    /** Takes a member out of the ring of which somebody vouches that it is gone, as soon as it can be. */
    void condemn(NodeId node) {
        condemned.add(node);
    }

    /**
     * What failed may be tried again. To be called once per round of gossip.
     *
     * @param votedOn the state that this member's latest vote is about
     * @param accepted what it has accepted in that vote
     */
    void round(RingEpoch votedOn, @Nullable RingState accepted) {
        acceptedBefore = accepted;
        eviction.round();
        tried = List.of();
        RingEpoch known = views.rings().epoch();
        boolean same = known.equals(latest);
        latest = known;
        roundsInState = same ? roundsInState + 1 : 0;
        roundsOfVoting = same && votedOn.isAfter(known) ? roundsOfVoting + 1 : 0;
    }

    /** Looks whether there is something to propose. */
    void look() {
        RingState state = store.state();
        if (state == null || proposer.isBusy() || store.hasDeferred()) {
            return;
        }
        decommission.endLeaveOfLastMember(state);
        // Whoever comes back was not gone, and must not be taken out when it is away again some day.
        // An old heartbeat that others pass on lets a dead member seem alive, but makes no session.
        condemned.removeIf(node -> state.standing(node) == null
                || (isAlive(node) && seams.messenger().hasSession(node)));
        RingState vouched =
                rollCall.vouchedProposal(state, node -> condemned.contains(node) || isReplaced(state, node));
        if (vouched != null) {
            List<NodeId> left = Stream.concat(Stream.of(self()), state.voters().stream())
                    .distinct()
                    .filter(this::isAlive)
                    .toList();
            proposeTo(left, vouched);
            return;
        }
        if (!state.voters().contains(self())) {
            return;
        }
        if (proposeInOwnCause(state)) {
            return;
        }
        if (!condemned.isEmpty()
                && state.phase() == RingState.Phase.STEADY
                && state.attendance().next() == null) {
            removeCondemned(state);
        }
        // Who was told that members are gone can go on without them, where others cannot.
        if (proposer.isBusy() || store.state() != state || (condemned.isEmpty() && !isOwnTurn(state))) {
            return;
        }
        RingState older = state.isServing() ? merging.target() : null;
        if (older != null) {
            LOG.info("An older ring was met, {}: this one, {}, gives way to it", older, state);
            propose(state, state.dissolvedInto(older));
            return;
        }
        RingState evicting = eviction.proposal(state, candidates(state), this::isFeasible);
        if (evicting != null && propose(state, evicting)) {
            return;
        }
        switch (state.phase()) {
            case FORMING -> formWith(state, candidates(state));
            case STEADY -> planInSteadyRing(state);
            case STREAMING -> endStreaming(state);
            case SWITCHED -> finish(state);
            case DISSOLVED -> {}
        }
    }

    private void planInSteadyRing(RingState state) {
        RingState attended = rollCall.nextProposal(state, hadAllTime());
        RingState next = attended == null ? decommission.proposal(state) : attended;
        if (next != null) {
            propose(state, next);
        } else if (rollCall.allowsMoves(state) || decommission.awaitsJoin(state)) {
            begin(state);
        }
    }

    /** Proposes what does not wait for this member's turn, and returns whether there was such a thing. */
    private boolean proposeInOwnCause(RingState state) {
        RingState own = rollCall.ownProposal(state);
        if (own != null
                && state.isPair()
                && own.attendance().misses(self())
                && state.voters().size() == 3) {
            // With the vote of the witness it could leave everything to a member that has just died.
            return proposeTo(state.holders(), own);
        }
        if (own != null) {
            return propose(state, own);
        }
        // Left open, it would be decided with the next proposal, and could leave all to a member that is gone then.
        RingState open = acceptedBefore;
        boolean isLeftOpen = open != null
                && open.epoch().isAfter(state.epoch())
                && state.attendance().isFull()
                && !open.attendance().isFull();
        if (!isLeftOpen || !state.holders().stream().allMatch(this::isAlive)) {
            return false;
        }
        List<NodeId> all = state.voters().stream().filter(this::isAlive).toList();
        return all.size() >= majority(state.voters().size()) && proposeTo(all, state.attended(state.attendance()));
    }

    private boolean proposeTo(List<NodeId> all, RingState next) {
        proposer.propose(next, all, all.size());
        return true;
    }

    /** Living members that know this ring and want a seat in it. */
    private List<EndpointState> candidates(RingState state) {
        List<EndpointState> candidates = new ArrayList<>();
        for (EndpointState other : roster.endpoints()) {
            boolean wants = other.status() == EndpointStatus.JOINING
                    && other.ring().epoch().lineage() == state.epoch().lineage()
                    && other.place() != null
                    && !other.attendance().stopping()
                    && state.standing(other.peer().node()) == null;
            if (wants && roster.state(other.peer().node()) == MemberState.ALIVE) {
                candidates.add(other);
            }
        }
        return candidates;
    }

    private boolean isReplaced(RingState state, NodeId node) {
        return candidates(state).stream()
                .map(EndpointState::place)
                .anyMatch(place -> place != null && node.equals(place.replaces()));
    }

    private void formWith(RingState state, List<EndpointState> candidates) {
        if (!tieBreaker.allowsForming(state, !candidates.isEmpty())) {
            return;
        }
        if (candidates.size() + 1 < seeds.expectedMembers()
                || Founding.awaitsCandidates(roster, latest.equals(state.epoch()) ? roundsInState : 0)) {
            return;
        }
        List<RingMember> members = new ArrayList<>();
        for (EndpointState candidate : List.copyOf(candidates)) {
            members.add(seated(candidate, ringOf(state, members)));
        }
        members.add(seated(roster.self(), ringOf(state, members)));
        if (!members.stream().allMatch(RingMember::isWitness)) {
            propose(state, state.formed(members));
        }
    }

    private void begin(RingState state) {
        List<RingMember> joining = new ArrayList<>();
        List<NodeId> leaving = new ArrayList<>();
        List<EndpointState> candidates = candidates(state);
        List<PeerId> wanting = candidates.stream().map(EndpointState::peer).toList();
        if (!wanting.equals(tried)) {
            tried = wanting;
            candidates.forEach(candidate -> join(state, candidate, joining, leaving));
        }
        if (joining.isEmpty()) {
            NodeId leaver = firstLeaver(state);
            if (leaver == null) {
                return;
            }
            leaving.addAll(isLost(leaver) ? lostTogether(state, leaver) : List.of(leaver));
        }
        proposeChange(state, joining, leaving, List.of());
    }

    /**
     * Those who are lost go at once if what they had can be fetched from the others: one by one, each would be waited
     * for as one that gains what the other had.
     */
    private List<NodeId> lostTogether(RingState state, NodeId first) {
        List<NodeId> lost = state.holders().stream().filter(this::isLost).toList();
        RingState next = state.changing(List.of(), lost, List.of());
        RingChange change = changeTo(next);
        return change.keepsQuorums() && change.canBeFetched(this::isAlive) ? lost : List.of(first);
    }

    /** Whether a member is dead for so long that nobody expects it back. */
    private boolean isLost(NodeId node) {
        return !node.equals(self())
                && seams.config().removeAfterNanos() > 0
                && roster.deadNanos(node) >= seams.config().removeAfterNanos();
    }

    private void join(RingState state, EndpointState candidate, List<RingMember> joining, List<NodeId> leaving) {
        Place place = candidate.place();
        if (place == null) {
            return;
        }
        NodeId replaced = place.replaces();
        if (replaced == null) {
            List<RingMember> members = new ArrayList<>(state.oldMembers());
            members.addAll(joining);
            joining.add(seated(candidate, ringOf(state, members)));
            return;
        }
        Seat seat = state.seats().get(replaced);
        if (seat != null
                && seat.member().isWitness() == (place.weight() == 0)
                && roster.state(replaced) == MemberState.DEAD
                && !leaving.contains(replaced)) {
            joining.add(place.takenBy(candidate.peer().node())
                    .withTokens(seat.member().tokens()));
            leaving.add(replaced);
        }
    }

    private @Nullable NodeId firstLeaver(RingState state) {
        List<NodeId> witnesses = state.witnesses();
        for (NodeId node : state.seats().keySet()) {
            EndpointState known = roster.endpoint(node);
            // One that ended before it was out has taken its wish back. One that is being closed is decommissioned.
            boolean wants = known != null
                    && isAlive(node)
                    && !known.attendance().stopping()
                    && known.status() == EndpointStatus.LEAVING
                    && known.ring().epoch().lineage() == state.epoch().lineage();
            // A witness is never lost by itself: without it the others would go on alone when the network is cut.
            boolean goes = wants || (isLost(node) && !witnesses.contains(node));
            if (goes
                    && state.holders().stream()
                            .anyMatch(other ->
                                    !other.equals(node) && !state.attendance().misses(other))
                    && (!wants || hasQuorumsWithout(state, node))) {
                return node;
            }
        }
        return null;
    }

    /** While another member is down, a leave could take the quorum from the replicas that remain. */
    private boolean hasQuorumsWithout(RingState state, NodeId leaver) {
        return changeTo(state.changing(List.of(), List.of(leaver), List.of())).hasQuorums(this::isAlive);
    }

    private void removeCondemned(RingState state) {
        List<NodeId> gone = goneFrom(state);
        if (!gone.isEmpty()) {
            proposeChange(state, List.of(), List.of(), gone);
        }
    }

    /** The members that are to be taken out by decision. */
    private List<NodeId> goneFrom(RingState state) {
        return condemned.stream()
                .filter(node -> state.standing(node) == Standing.MEMBER && !isAlive(node))
                .toList();
    }

    private void proposeChange(RingState state, List<RingMember> joining, List<NodeId> leaving, List<NodeId> removed) {
        RingState next = state.changing(joining, leaving, removed);
        if (isFeasible(next)) {
            propose(state, next);
        } else if (!changeTo(next).keepsQuorums()) {
            LOG.warn("The ring cannot lose {} at once", leaving);
        }
    }

    private boolean isFeasible(RingState next) {
        RingChange change = changeTo(next);
        return change.keepsQuorums()
                && canEnd(change)
                && next.holders().stream().anyMatch(node -> !next.attendance().misses(node));
    }

    private RingChange changeTo(RingState next) {
        Map<NodeId, Long> away = next.attendance().away();
        return new RingChange(
                ringOf(next, next.oldMembers()).without(away),
                ringOf(next, next.nextMembers()).without(away),
                next.removed());
    }

    /** Whether all who gain something are there to fetch it, and enough of those who have it. */
    private boolean canEnd(RingChange change) {
        return change.isKeptByThose(this::isAlive)
                && change.canBeFetched(this::isAlive)
                && change.gainers().stream().allMatch(this::isAlive);
    }

    private void endStreaming(RingState state) {
        RingChange change = views.rings().change();
        if (change == null) {
            return;
        }
        List<NodeId> fetching = change.gainers().stream()
                .filter(gainer -> !hasFetched(gainer, state))
                .toList();
        if (fetching.isEmpty()) {
            propose(state, state.switched());
        } else if (rollCall.isCancellationWanted(state) && !decommission.isUnderWay(state)) {
            LOG.info("A member that joins or leaves is being closed; the ring stays as it was");
            propose(state, state.cancelled());
        } else if (canTakeOutInstead(state)) {
            LOG.info("Members that are gone for good are taken out before the ring changes otherwise");
            propose(state, state.cancelled());
        } else if (isStuck(state, change, fetching)) {
            LOG.info("Members are gone that fetch partitions, or have them; the ring stays as it was");
            propose(state, state.cancelled());
        }
    }

    /** What is fetched may be damaged where it is, and its repair may wait for those who are gone. */
    private boolean canTakeOutInstead(RingState state) {
        if (condemned.stream().allMatch(node -> state.standing(node) == Standing.REMOVED || isAlive(node))) {
            return false;
        }
        RingState before = state.cancelled();
        List<NodeId> gone = goneFrom(before);
        return !gone.isEmpty() && canEnd(changeTo(before.changing(List.of(), List.of(), gone)));
    }

    private boolean hasFetched(NodeId gainer, RingState state) {
        EndpointState known = roster.endpoint(gainer);
        return known != null && known.ring().streamed().equals(state.changeEpoch());
    }

    /** Whether what is still to be fetched would be waited for without end. */
    private boolean isStuck(RingState state, RingChange change, List<NodeId> fetching) {
        if (state.seats().keySet().stream().allMatch(this::isExpected)) {
            return false;
        }
        return !fetching.stream().allMatch(this::isExpected) || !change.canBeFetchedBy(fetching, this::isExpected);
    }

    /** Whether a member is there, or may be back soon. */
    private boolean isExpected(NodeId node) {
        long patienceNanos = PATIENCE_ROUNDS * seams.config().gossipIntervalNanos();
        return isAlive(node) || (!condemned.contains(node) && roster.deadNanos(node) < patienceNanos);
    }

    private void finish(RingState state) {
        RingChange change = views.rings().change();
        if (change == null) {
            return;
        }
        // One that lives and cannot save the state does not learn it, and is refused by those who know it.
        boolean allKnow = state.seats().keySet().stream().allMatch(node -> !isAlive(node) || knows(node, state));
        if (!allKnow && !hadAllTime()) {
            return;
        }
        // Who is gone for good answers nobody who goes by the old ring.
        if (change.isKnownToQuorums(node -> knows(node, state)
                || eviction.isWrittenOff(state, node)
                || (condemned.contains(node) && !isAlive(node)))) {
            propose(state, state.finished());
        }
    }

    private boolean knows(NodeId node, RingState state) {
        EndpointState known = roster.endpoint(node);
        return known != null
                && known.ring().epoch().lineage() == state.epoch().lineage()
                && known.ring().epoch().number() >= state.epoch().number();
    }

    private boolean isAlive(NodeId node) {
        return losses.isPresent(node);
    }

    /**
     * Who is gone for good is not asked. It takes a majority of all voters nevertheless, or else two parts of the ring
     * could decide, one of them before those died. If so many are gone that there is no majority any more, all that are
     * left must agree: each of them may know what was decided with those who are gone.
     */
    private boolean propose(RingState state, RingState next) {
        List<NodeId> voters = new ArrayList<>(state.voters());
        voters.removeIf(node -> condemned.contains(node) && !isAlive(node));
        // With the row's vote, a member could leave everything to another one that has just died.
        NodeId row = next.attendance().misses(self()) ? null : tieBreaker.voter(state);
        if (row != null) {
            voters.add(row);
        }
        int required = Math.min(voters.size(), majority(state.voters().size()));
        // What some have accepted may be decided much later, when it is not true any more that a member is lost.
        boolean isPossible = voters.stream()
                        .filter(node -> node.equals(row) || isAlive(node))
                        .count()
                >= required;
        if (isPossible) {
            proposer.propose(next, voters, required);
        }
        return isPossible;
    }

    private RingMember seated(EndpointState candidate, Ring ring) {
        Place place = candidate.place();
        if (place == null) {
            throw new IllegalArgumentException("member " + candidate.peer() + " has not told its place");
        }
        RingMember member = place.takenBy(candidate.peer().node());
        if (member.isWitness()) {
            return member;
        }
        return member.withTokens(
                ring.members().isEmpty()
                        ? TokenAllocator.allocate(place.vnodes(), List.of(), seams.random())
                        : TokenAllocator.allocate(place.vnodes(), ring, member, seams.random()));
    }

    private Ring ringOf(RingState state, List<RingMember> members) {
        return Ring.of(seams.partitioner(), state.replication(), members);
    }

    private static int majority(int voters) {
        return voters / 2 + 1;
    }

    private NodeId self() {
        return seams.self().node();
    }

    private boolean isOwnTurn(RingState state) {
        return roundsOfVoting >= PATIENCE_ROUNDS || isFirstVoter(state);
    }

    /** Whether all had the time to learn the present state. */
    private boolean hadAllTime() {
        return latest.equals(views.rings().epoch()) && roundsInState >= PATIENCE_ROUNDS;
    }

    private boolean isFirstVoter(RingState state) {
        for (NodeId voter : state.voters()) {
            if (voter.equals(seams.self().node())) {
                return true;
            }
            if (isAlive(voter) && !merging.isGone(voter) && seams.messenger().hasSession(voter)) {
                return false;
            }
        }
        return false;
    }
}
