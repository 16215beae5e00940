package io.kvmesh.membership;

import io.kvmesh.api.KvConfig;
import io.kvmesh.api.MemberState;
import io.kvmesh.api.StoreException;
import io.kvmesh.gossip.EndpointState;
import io.kvmesh.gossip.EndpointState.AttendanceNote;
import io.kvmesh.gossip.EndpointState.EndpointStatus;
import io.kvmesh.gossip.Place;
import io.kvmesh.gossip.Roster;
import io.kvmesh.membership.Membership.Owed;
import io.kvmesh.metadata.NodeStoreException;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.ring.Attendance;
import io.kvmesh.ring.Ring;
import io.kvmesh.ring.RingChange;
import io.kvmesh.ring.RingState;
import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sees to it that members which stop or crash cease to count for quorums, and count again when they are back: see
 * {@link Attendance}. It says which state of the ring is due; the {@link RingPlanner} proposes it. Confined to the
 * control lane.
 *
 * <ol>
 *   <li>Who counts changes in two states. Under the first, calls need a quorum of those who count before and of those
 *       who count afterwards, and the former <em>brief</em> the latter: they bring them all that they have. The second
 *       ends the change, or takes it back.
 *   <li>A member that is being closed begins such a change if a quorum needs it. Members that are down or being
 *       closed go with it. A join or leave that is under way is cancelled or finished first, and no other one begins
 *       meanwhile. None of this happens while the {@link Decommission} holds the stop back.
 *   <li>A member that comes back is briefed once before its change begins, so that the change is short.
 *   <li>Each member of an even pair has everything. So one state is enough to go on without the other. A witness or a
 *       tie-breaker makes the majority for that state after a crash.
 *   <li>Without either, the survivor of a pair goes on in {@link Solitude}. If the other member turns out to have
 *       written nothing alone, it comes back as one that was away. Else both count at once, so that reads find the
 *       newer value of each key, and brief each other.
 *   <li>Of the members that hear each other, at most one goes on alone: the one that counted last.
 * </ol>
 */
final class RollCall {
    private static final Logger LOG = LoggerFactory.getLogger(Membership.class);
    /** By then several pings have gone unanswered. */
    private static final int MISSING_AFTER_INTERVALS = 3;

    /** Behind a partial cut the planner may take back each absence that a closing member proposes. */
    private static final long STEP_BACK_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

    private static final String WAY_OUT =
            "; start what is missing, or call Admin.goOnAlone() to go on with what this member has";

    private final MembershipSeams seams;
    private final Roster roster;
    private final ViewBuilder views;
    private final MemberRecords records;
    private final TieBreakerVoter tieBreaker;
    private final NodeId self;
    /** Null until this member is being closed. */
    private @Nullable StopRequest stop;
    /** Asked with each piece of news: the quorums are not changed for a stop that something else holds back. */
    private Predicate<StopRequest> holdsStopBack = request -> false;
    /** Whether the other one of a pair was seen in this run, and had nothing then that this member lacks. */
    private boolean partnerWasEven;
    /** What was known of the other one of a pair when this member began to be alone. */
    private @Nullable EndpointState partnerBefore;
    /** When this member was last seen to be going away while it is being closed; null if it was not. */
    private @Nullable Long goingAwayNanos;
    /** Whether the close of this member has had to wait for a join or leave. */
    private boolean waitedForMove;
    /** Whether the first state of the ring in this run listed this member as away; null before that state. */
    private @Nullable Boolean startedAway;

    RollCall(
            MembershipSeams seams,
            Roster roster,
            ViewBuilder views,
            MemberRecords records,
            TieBreakerVoter tieBreaker) {
        this.seams = seams;
        this.roster = roster;
        this.views = views;
        this.records = records;
        this.tieBreaker = tieBreaker;
        this.self = seams.self().node();
    }

    /** This member is being closed. */
    void stop(StopRequest request) {
        stop = request;
    }

    void holdStopWhile(Predicate<StopRequest> condition) {
        holdsStopBack = condition;
    }

    /**
     * Goes on alone, since an operator says so.
     *
     * @throws StoreException if that is not needed, not possible, or cannot be saved
     */
    void goOnAlone() {
        RingState state = views.rings().state();
        if (state == null || !state.isServing() || !state.holders().contains(self)) {
            throw new StoreException("this member holds no keys of a ring that it could go on with");
        }
        List<NodeId> living =
                countingOthers(state).stream().filter(this::isThere).toList();
        if (!living.isEmpty()) {
            throw new StoreException("this member is not alone: it hears " + names(living)
                    + ". Admin.removeMember takes out members that do not come back.");
        }
        NodeId preferred = countingOthers(state).isEmpty() ? null : preferredToGoOn(state);
        if (preferred != null) {
            throw new StoreException("this member is not alone: it hears " + describePreferred(state, preferred));
        }
        Solitude before = views.solitude();
        long sinceMicros =
                before.isAlone() ? before.sinceMicros() : seams.clock().wallMicros();
        if (!countingOthers(state).isEmpty()
                && !become(new Solitude(Solitude.Kind.DECIDED, state.epoch(), sinceMicros))) {
            throw new StoreException("this member cannot save that it goes on alone; see its health");
        }
    }

    boolean isStopping() {
        return stop != null;
    }

    private boolean isSteppingBack() {
        return stop != null && !stop.mayStop().isFired() && !stop.isHeld();
    }

    /** Does what needs no agreement, and tells the others where this member stands. */
    void look() {
        RingState state = views.rings().state();
        if (state != null && startedAway == null) {
            startedAway = state.attendance().misses(self);
        }
        if (state != null && state.isServing()) {
            lookAtSolitude(state);
        }
        Owed owed = owed();
        AttendanceNote note = new AttendanceNote(
                seams.listener().isReady(),
                stop != null,
                views.solitude().isApart(),
                views.solitude().isAlone(),
                views.solitude().kind() == Solitude.Kind.DECIDED,
                Boolean.TRUE.equals(startedAway),
                state != null && !state.seats().keySet().stream().allMatch(this::isReached),
                owed == null ? RingEpoch.NONE : owed.epoch(),
                owed == null ? List.of() : owed.members());
        if (!note.equals(noteOf(self))) {
            roster.tell(EndpointState.ATTENDANCE, note.encode());
        }
        seams.listener().onSettled(state != null && isSettled(state) ? state.epoch() : RingEpoch.NONE);
        String absence = state == null ? "" : describe(state);
        if (views.absence(absence) && stop == null && absence.endsWith(WAY_OUT)) {
            LOG.warn("Calls are refused: {}", absence);
        }
        StopRequest request = stop;
        if (request != null && !request.mayStop().isFired() && !holdsStopBack.test(request)) {
            if (state != null && (isWorthWaiting(state) || isStillCountedOn(state))) {
                waitedForMove |= state.isChanging();
                if (state.attendance().misses(self)) {
                    goingAwayNanos = seams.clock().monotonicNanos();
                }
            } else {
                request.mayStop().fire();
            }
        }
    }

    /**
     * Whether each member reaches all members of the ring, goes by this state, and is not about to stop or leave. A
     * member's own view cannot tell that: two members that are cut off from each other are both alive to a third.
     */
    private boolean isSettled(RingState state) {
        return roster.endpoints().stream().allMatch(told -> {
            NodeId node = told.peer().node();
            AttendanceNote note = told.attendance();
            if (state.standing(node) == null) {
                if (isThere(node) && isAboutToJoin(told, state)) {
                    return false;
                }
                // A member without a place in the ring still coordinates calls. One that is cut off may be suspected.
                return !note.cutOff() || note.stopping() || roster.state(node) == MemberState.DEAD;
            }
            return note.ready()
                    && !note.stopping()
                    && !note.cutOff()
                    && told.status() != EndpointStatus.LEAVING
                    && told.ring().epoch().equals(state.epoch());
        });
    }

    /** A successor is left out: with a wrong setting it waits for ever, and otherwise the ring has a dead member. */
    private static boolean isAboutToJoin(EndpointState told, RingState state) {
        Place place = told.place();
        return told.status() == EndpointStatus.JOINING
                && told.ring().epoch().lineage() == state.epoch().lineage()
                && place != null
                && place.replaces() == null;
    }

    /** Whether a member that is to go on without this one has not taken that state over yet, as for its read leases. */
    private boolean isStillCountedOn(RingState state) {
        List<NodeId> awaited = waitedForMove
                ? roster.others(MemberState.ALIVE)
                : state.attendance().misses(self) ? countingOthers(state) : List.of();
        return awaited.stream()
                .filter(this::isThere)
                .map(roster::endpoint)
                .anyMatch(told ->
                        told != null && state.epoch().isAfter(told.ring().epoch()));
    }

    /** Null if it is not known yet for the present state. */
    private @Nullable Owed owed() {
        Owed owed = seams.listener().owed();
        return owed != null
                        && owed.epoch().equals(views.rings().epoch())
                        && owed.solitude().equals(views.solitude())
                ? owed
                : null;
    }

    // Going on alone.

    private void lookAtSolitude(RingState state) {
        Solitude solitude = views.solitude();
        if (solitude.isAlone()) {
            boolean meetsOneThatCounts = !isPartnerBehind(state)
                    && countingOthers(state).stream().anyMatch(node -> isMet(node) && isReady(node));
            if (meetsOneThatCounts || (state.attendance().misses(self) && preferredToGoOn(state) != null)) {
                become(solitude.over());
            }
            return;
        }
        Owed owed = owed();
        if (solitude.isApart() && owed != null && owed.members().isEmpty()) {
            become(Solitude.NONE);
        }
        NodeId partner = partner(state);
        if (partner == null) {
            return;
        }
        EndpointState told = roster.endpoint(partner);
        if (told != null && told.place() != null) {
            partnerWasEven = !told.ring().epoch().isAfter(state.epoch())
                    && (!told.attendance().apart() || solitude.isApart());
        }
        boolean isOverdue = roster.silentNanos(partner) >= aloneAfterNanos(state)
                || (roster.hasCrashed(partner) && seams.listener().failsOverFast(state));
        if (mayAssume(state) && isReady(self) && isOverdue) {
            partnerBefore = told;
            become(new Solitude(
                    Solitude.Kind.ASSUMED, state.epoch(), seams.clock().wallMicros()));
        }
    }

    /**
     * The member that is to go on alone in the place of this one, among those that it hears; null if there is none. A
     * member that is alone already keeps that role. Of two that are, the one with the lower rank gives it up.
     */
    private @Nullable NodeId preferredToGoOn(RingState state) {
        Comparator<NodeId> rank = Comparator.<NodeId, Boolean>comparing(node -> isAlone(node, state))
                .thenComparing(node -> state.attendance().away().getOrDefault(node, Long.MAX_VALUE))
                // Members that were down go away together with the one that is closed, and learn of that later.
                .thenComparing(node -> noteOf(node).startedAway());
        Comparator<NodeId> order = rank.thenComparing(Comparator.naturalOrder());
        return state.holders().stream()
                .filter(node -> !node.equals(self) && isStaying(node))
                .max(order)
                .filter(best -> (views.solitude().isAlone() ? order : rank).compare(best, self) > 0)
                .orElse(null);
    }

    private boolean isAlone(NodeId node, RingState state) {
        if (node.equals(self)) {
            return views.solitude().isAlone();
        }
        EndpointState told = roster.endpoint(node);
        return told != null && told.attendance().alone() && told.ring().epoch().equals(state.epoch());
    }

    private boolean mayAssume(RingState state) {
        return !hasThirdVote(state) && partnerWasEven && aloneAfterNanos(state) > 0;
    }

    private boolean hasThirdVote(RingState state) {
        return !state.witnesses().isEmpty() || tieBreaker.isRequired(state);
    }

    /** 0 for never. */
    private long aloneAfterNanos(RingState state) {
        long nanos = seams.config()
                .goOnAloneAfter()
                .orElse(state.attendance().goesOnAlone() ? KvConfig.GO_ON_ALONE_AFTER_DEFAULT : Duration.ZERO)
                .toNanos();
        return nanos == 0 ? 0 : Math.max(nanos, missingNanos());
    }

    /** Saved first: after a restart this member must still know that others lack what it has acknowledged. */
    private boolean become(Solitude next) {
        try {
            records.save(next);
        } catch (NodeStoreException e) {
            LOG.debug("Whether this member is alone is saved later", e);
            return false;
        }
        if (next.isAlone()) {
            LOG.warn("This member goes on alone. If another one does so too, the newer value of each key will stand");
        }
        views.solitude(next);
        return true;
    }

    /** Whether this member has all that the other one of a pair has acknowledged, as far as that one has told. */
    private boolean isPartnerBehind(RingState state) {
        NodeId partner = partner(state);
        return partner != null
                && state.attendance().even()
                && state.attendance().isFull()
                && !noteOf(partner).apart();
    }

    /** Whether a member has told of itself since this one is alone. */
    private boolean isMet(NodeId node) {
        EndpointState told = roster.endpoint(node);
        EndpointState before = partnerBefore;
        return isThere(node)
                && told != null
                && told.place() != null
                && (before == null || !before.peer().equals(told.peer()) || before.version() != told.version());
    }

    // The next state of the ring.

    /** The state that this member proposes in its own cause, whosever turn it is; null for none. */
    @Nullable
    RingState ownProposal(RingState state) {
        if (isSteppingBack() && needsCancellation(self, state)) {
            return state.cancelled();
        }
        NodeId partner = partner(state);
        if (partner != null && isPartnerBehind(state)) {
            // An attempt without the row would fail, and keep the proposer busy when the database is back.
            boolean canBeDecided = !state.witnesses().isEmpty() || tieBreaker.voter(state) != null;
            boolean isLost = canBeDecided
                    && isReady(self)
                    && (isMissing(partner) || seams.listener().isSilent(partner));
            if (isLost || (views.solitude().isAlone() && isMet(partner))) {
                return state.attended(
                        changing(state, List.of(partner), List.of()).finished());
            }
        }
        long nowNanos = seams.clock().monotonicNanos();
        boolean pauses = goingAwayNanos != null && nowNanos - goingAwayNanos < STEP_BACK_PAUSE_NANOS;
        Attendance without = isSteppingBack() && !pauses ? withoutSelf(state) : null;
        return without == null ? null : state.attended(without);
    }

    /** Whether the join or leave is to be cancelled for a member that is being closed and cannot propose that. */
    boolean isCancellationWanted(RingState state) {
        return state.seats().keySet().stream()
                .filter(node -> isThere(node) && noteOf(node).stopping())
                .anyMatch(node -> !state.voters().contains(node) && needsCancellation(node, state));
    }

    /**
     * Whether the others can go on without a member only if the move of partitions is cancelled: quorums change in a
     * steady ring only. The removal of a lost member is never cancelled, since it restores the quorums.
     */
    private boolean needsCancellation(NodeId closing, RingState state) {
        if (state.phase() != RingState.Phase.STREAMING || !state.removed().isEmpty() || !isNeeded(closing, state)) {
            return false;
        }
        return state.standing(closing) == RingState.Standing.JOINING
                || (state.replication().total() > 1
                        && state.cancelled().holders().stream()
                                .anyMatch(node -> !node.equals(closing)
                                        && isStaying(node)
                                        && !state.attendance().misses(node)));
    }

    /** The state that makes it certain that this member is alone, if somebody vouches that the others are gone. */
    @Nullable
    RingState vouchedProposal(RingState state, Predicate<NodeId> isGone) {
        if (!views.solitude().isAlone() || state.phase() != RingState.Phase.STEADY) {
            return null;
        }
        List<NodeId> others = countingOthers(state);
        return others.stream().allMatch(node -> !isThere(node) && isGone.test(node))
                ? state.attended(changing(state, others, List.of(self)).finished())
                : null;
    }

    /** How the others can go on without this member; null if they need not, or cannot now. */
    private @Nullable Attendance withoutSelf(RingState state) {
        if (state.phase() != RingState.Phase.STEADY
                || state.attendance().next() != null
                || views.solitude().isApart()
                || !hasMajority(state)) {
            return null;
        }
        Ring before = views.rings().counting();
        List<NodeId> withAllDown = state.holders().stream()
                .filter(node -> node.equals(self) || !isStaying(node))
                .toList();
        for (List<NodeId> going : List.of(withAllDown, List.of(self))) {
            Attendance changing = changing(state, going, List.of());
            Ring after = views.rings().ring().without(changing.finished().away());
            boolean helps = isVoteNeeded(self, state)
                    || neededIn(self, before)
                            .anyMatch(partition -> !after.replicasOf(partition).contains(self));
            // Members that are being closed wait for a change by which they go as well.
            Predicate<NodeId> serves = node -> node.equals(self)
                    || isReady(node)
                    || (going.contains(node) && isThere(node) && noteOf(node).ready());
            if (helps
                    && state.holders().stream().anyMatch(node -> !changing.misses(node))
                    && sparedVotes(self, state.with(changing)) >= 0
                    && new RingChange(before, after).hasQuorums(serves)) {
                // At a local level the member in another data centre is not waited for, and may lack the last writes.
                boolean mayLack = (stop != null && stop.hasOwnWrites())
                        || (state.replication().isPerDataCenter() && !before.isInOneDataCenter());
                return state.isPair() && changing.even() && !mayLack ? changing.finished() : changing;
            }
        }
        return null;
    }

    /** Whether no majority would be left to let the next member stop. */
    private boolean isVoteNeeded(NodeId closing, RingState state) {
        return state.holders().contains(closing)
                && state.voters().contains(closing)
                && sparedVotes(closing, state) <= 0
                && hasMajority(state);
    }

    /** Members that are being closed still vote. */
    private boolean hasMajority(RingState state) {
        List<NodeId> voters = state.voters();
        return 2 * voters.stream().filter(this::isThere).count() > voters.size();
    }

    /** How many more voters are there than a majority takes. */
    private long sparedVotes(NodeId closing, RingState state) {
        List<NodeId> voters = state.voters();
        return voters.stream()
                        .filter(node -> node.equals(closing) || isStaying(node))
                        .count()
                - (voters.size() / 2 + 1);
    }

    /** The partitions that lose a quorum when a member stops. */
    private IntStream neededIn(NodeId closing, Ring ring) {
        return IntStream.range(0, ring.partitions())
                .filter(partition -> ring.needs(closing, partition, node -> node.equals(closing) || isStaying(node)));
    }

    /** Whether a quorum of voters or of replicas is lost when a member stops. */
    private boolean isNeeded(NodeId closing, RingState state) {
        Ring other = views.rings().otherCounting();
        return isVoteNeeded(closing, state)
                || neededIn(closing, views.rings().counting()).findAny().isPresent()
                || (other != null && neededIn(closing, other).findAny().isPresent());
    }

    /** Whether others need this member, which is being closed, and may soon be able to do without it. */
    private boolean isWorthWaiting(RingState state) {
        if (needsCancellation(self, state)) {
            return true;
        }
        List<NodeId> staying = state.seats().keySet().stream()
                .filter(node -> isStaying(node) && !state.witnesses().contains(node))
                .toList();
        if (!isNeeded(self, state) || staying.isEmpty() || state.replication().total() == 1) {
            return false;
        }
        return views.rings().otherCounting() != null
                || (!state.attendance().misses(self)
                        && (views.solitude().isApart()
                                || staying.stream()
                                        .anyMatch(node -> !isReady(node)
                                                || state.attendance().misses(node))
                                || withoutSelf(state) != null));
    }

    /**
     * The state that the member proposes whose turn it is, in a ring that is steady; null for none.
     *
     * @param isOverdue whether the present state has lasted for so long that a change is given up
     */
    @Nullable
    RingState nextProposal(RingState state, boolean isOverdue) {
        Attendance attendance = state.attendance();
        if (attendance.next() != null) {
            boolean allCome = attendance.away().keySet().stream()
                    .allMatch(node -> attendance.finished().misses(node) || isReady(node));
            if (isOverdue || !allCome || !isPossible(state, attendance)) {
                // The one that stays of an even pair has what quorums acknowledged, also without its briefing.
                boolean goesAnyway =
                        state.isPair() && attendance.even() && attendance.away().isEmpty();
                return state.attended(goesAnyway ? attendance.finished() : attendance.cancelled());
            }
            return haveBriefed(state, this::isThere) ? state.attended(attendance.finished()) : null;
        }
        for (NodeId back : attendance.away().keySet()) {
            Attendance changing = changing(state, List.of(), List.of(back));
            if (isReady(back) && haveBriefed(state, back::equals) && isPossible(state, changing)) {
                return state.attended(changing);
            }
        }
        boolean isUneven = attendance.isFull() && !attendance.even() && state.isPair();
        if (isUneven && state.holders().stream().allMatch(this::isReady) && haveBriefed(state, this::isThere)) {
            return state.attended(changing(state, List.of(), List.of()));
        }
        RingState recorded = tieBreaker.nextProposal(state);
        return recorded != null && allowsMoves(state) ? recorded : null;
    }

    private Attendance changing(RingState state, List<NodeId> going, List<NodeId> coming) {
        return state.attendance()
                .changing(
                        going, coming, state.epoch().number() + 1, seams.clock().wallMicros());
    }

    private boolean isPossible(RingState state, Attendance changing) {
        Ring after = views.rings().ring().without(changing.finished().away());
        return state.isPair()
                ? state.holders().stream().allMatch(this::isThere)
                : new RingChange(views.rings().counting(), after).hasQuorums(this::isThere);
    }

    /** Whether no living member has any of these left to brief under this state. */
    private boolean haveBriefed(RingState state, Predicate<NodeId> targets) {
        return state.holders().stream()
                .filter(this::isThere)
                .map(this::noteOf)
                .allMatch(note -> hasBriefed(note, state, targets));
    }

    private static boolean hasBriefed(AttendanceNote note, RingState state, Predicate<NodeId> targets) {
        return note.epoch().equals(state.epoch()) && note.owed().stream().noneMatch(targets);
    }

    /**
     * Whether members may join and leave. They must not fetch from one that lacks what another one wrote alone, nor
     * come to depend on one that is being closed.
     */
    boolean allowsMoves(RingState state) {
        return state.attendance().next() == null
                && roster.endpoints().stream()
                        .noneMatch(told -> told.attendance().stopping()
                                && isThere(told.peer().node()))
                && state.holders().stream()
                        .filter(this::isThere)
                        .map(this::noteOf)
                        .allMatch(note -> !note.apart() || hasBriefed(note, state, this::isThere));
    }

    // What people are told.

    private String describe(RingState state) {
        Solitude solitude = views.solitude();
        Attendance attendance = state.attendance();
        if (solitude.isAlone()) {
            return "this member stands alone since " + Instant.ofEpochSecond(solitude.sinceMicros() / 1_000_000)
                    + ", without " + names(countingOthers(state))
                    + (solitude.kind() == Solitude.Kind.DECIDED
                            ? ""
                            : "; atomic maps, locks and counters refuse until both are back, or Admin.goOnAlone()"
                                    + " or Admin.removeMember says that the other one does not run");
        }
        if (attendance.away().containsKey(self)) {
            List<NodeId> others = countingOthers(state);
            if (!others.stream().allMatch(this::isMissing)) {
                return "this member was away, and counts for quorums once it has what it missed from " + names(others);
            }
            NodeId preferred = preferredToGoOn(state);
            return "this member waits for " + names(others) + ", which went on without it and may have newer values"
                    + (preferred == null ? WAY_OUT : "; it hears " + describePreferred(state, preferred));
        }
        if (!attendance.away().isEmpty()) {
            return (countingOthers(state).isEmpty() && state.holders().contains(self)
                            ? "this member stands alone" + since(attendance)
                            : "the ring goes on")
                    + ", as agreed, without " + names(attendance.away().keySet());
        }
        NodeId partner = partner(state);
        if (partner != null && isMissing(partner)) {
            return "this member waits for " + names(List.of(partner)) + describeWait(state, partner);
        }
        if (partner != null && !isReady(partner)) {
            return names(List.of(partner)) + " could not go on alone now: it starts, stops, or lacks something";
        }
        boolean isUneven = solitude.isApart() || (partner != null && !isPartnerBehind(state));
        return isUneven || !attendance.isFull() ? "members are bringing each other what they lack" : "";
    }

    private String describePreferred(RingState state, NodeId preferred) {
        return names(List.of(preferred))
                + (isAlone(preferred, state)
                        ? ", which goes on alone; start what is missing, or take it out with Admin.removeMember there"
                        : ", which counted for longer; start what is missing, or let that member go on alone");
    }

    private static String since(Attendance attendance) {
        return " since " + Instant.ofEpochSecond(attendance.sinceMicros() / 1_000_000);
    }

    private String describeWait(RingState state, NodeId partner) {
        if (hasThirdVote(state) && !isPartnerBehind(state)) {
            return ", which may have newer values" + WAY_OUT;
        }
        if (!state.witnesses().isEmpty()) {
            return ", or for the vote of the witness, " + names(state.witnesses());
        }
        if (hasThirdVote(state)) {
            return ", or for the vote of the tie-breaker" + (tieBreaker.voter(state) == null ? WAY_OUT : "");
        }
        if (aloneAfterNanos(state) == 0) {
            return ", since goOnAloneAfter is zero or not set for this ring" + WAY_OUT;
        }
        if (!partnerWasEven) {
            return ", which may have gone on without it, so that goOnAloneAfter does not apply" + WAY_OUT;
        }
        long leftSeconds =
                1 + TimeUnit.NANOSECONDS.toSeconds(Math.max(0, aloneAfterNanos(state) - roster.silentNanos(partner)));
        return ", and goes on alone in " + leftSeconds + " s (goOnAloneAfter)";
    }

    private String names(Collection<NodeId> nodes) {
        return nodes.stream()
                .map(node -> {
                    EndpointState told = roster.endpoint(node);
                    return "member " + node + (told == null ? "" : " at " + told.address());
                })
                .collect(Collectors.joining(" and "));
    }

    // Who is there.

    /** The other member of a pair in which both count; else null. */
    private @Nullable NodeId partner(RingState state) {
        return state.isPair()
                        && state.attendance().away().isEmpty()
                        && !state.attendance().misses(self)
                        && state.holders().contains(self)
                ? countingOthers(state).get(0)
                : null;
    }

    private List<NodeId> countingOthers(RingState state) {
        return state.holders().stream()
                .filter(node -> !node.equals(self) && !state.attendance().away().containsKey(node))
                .toList();
    }

    private boolean isThere(NodeId node) {
        return node.equals(self) || (roster.state(node) == MemberState.ALIVE && !isMissing(node));
    }

    /** Gossip keeps a member alive through third members, but calls need a connection to it. */
    private boolean isReached(NodeId node) {
        return node.equals(self)
                || (roster.state(node) == MemberState.ALIVE
                        && seams.messenger().hasSession(node)
                        && !seams.listener().isSilent(node));
    }

    private boolean isMissing(NodeId node) {
        return roster.silentNanos(node) >= missingNanos() || roster.hasCrashed(node);
    }

    private boolean isStaying(NodeId node) {
        return isThere(node) && !noteOf(node).stopping();
    }

    private boolean isReady(NodeId node) {
        return isStaying(node) && noteOf(node).ready();
    }

    private long missingNanos() {
        return MISSING_AFTER_INTERVALS * seams.config().gossipIntervalNanos();
    }

    private AttendanceNote noteOf(NodeId node) {
        EndpointState told = roster.endpoint(node);
        return told == null ? AttendanceNote.NONE : told.attendance();
    }
}
