package io.kvmesh.membership;

import io.kvmesh.api.MemberState;
import io.kvmesh.gossip.EndpointState;
import io.kvmesh.gossip.EndpointState.EndpointStatus;
import io.kvmesh.gossip.EndpointState.RingNote;
import io.kvmesh.gossip.Place;
import io.kvmesh.gossip.Roster;
import io.kvmesh.gossip.Seeds;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.ring.RingMember;
import io.kvmesh.ring.RingState;
import io.kvmesh.ring.Token;
import io.kvmesh.ring.TokenAllocator;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Founds a ring when there is none. Confined to the control lane.
 *
 * <p>Members that start together and know of no ring find each other by their seeds and by gossip. When all seeds have
 * answered, or time is over, and there are as many members as are expected, the one with the smallest identity founds a
 * ring. The others hear of it and ask for seats. Should two of them found a ring, because they could not see each
 * other, the older one stands, see {@link Merging}.
 *
 * <p>A store that was alone before and has data is a ring of its own, and gives way to the one that it meets. That one
 * has to be the older of the two whatever this member's clock says, so it looks for others first.
 */
final class Founding {
    private static final Logger LOG = LoggerFactory.getLogger(Membership.class);
    /** A member waits so many rounds for seeds that do not answer before it founds a ring without them. */
    private static final int ROUNDS_FOR_SEEDS = 5;
    /** A founder waits so many rounds for living members to learn of its ring. */
    private static final int ROUNDS_FOR_CANDIDATES = 3;
    /** With slow gossip so much time is enough. */
    private static final long SEEDS_NANOS = 5_000_000_000L;

    private final MembershipSeams seams;
    private final Roster roster;
    private final RingStore store;
    private final Seeds seeds;
    private int rounds;
    /** The last ring that was given up because its founder had died before it stood. */
    private @Nullable RingState givenUp;

    Founding(MembershipSeams seams, Roster roster, RingStore store, Seeds seeds) {
        this.seams = seams;
        this.roster = roster;
        this.store = store;
        this.seeds = seeds;
    }

    void round() {
        rounds++;
        RingState state = store.state();
        if (state != null && state.phase() == RingState.Phase.FORMING && hasLostItsFounder(state)) {
            LOG.info("The founder of the ring is gone; another one is founded");
            givenUp = state;
            store.abandonForming();
        }
        look();
    }

    /**
     * Whether a member tells of a ring that this one gave up, and will give it up as well: it is not to be learned
     * again meanwhile. When the founder is back it is what it was.
     */
    boolean isGivenUp(RingNote note) {
        RingState state = givenUp;
        return state != null && note.epoch().equals(state.epoch()) && hasLostItsFounder(state);
    }

    private boolean hasLostItsFounder(RingState state) {
        NodeId founder = state.voters().get(0);
        return !founder.equals(seams.self().node()) && roster.state(founder) == MemberState.DEAD;
    }

    void look() {
        if (hasDataAndNoRing()) {
            if (rounds >= roundsForSeeds() || (seeds.haveAllAnswered() && haveAllToldOfThemselves())) {
                foundAlone();
            }
            return;
        }
        if (store.state() != null || roster.self().isDataless() || ringOfAnother() != null) {
            return;
        }
        int others = 0;
        for (EndpointState other : roster.endpoints()) {
            NodeId node = other.peer().node();
            boolean there = !node.equals(seams.self().node()) && roster.state(node) == MemberState.ALIVE;
            // One that was met and has not told anything yet may have a ring, or be about to found one.
            boolean unknown = there && other.place() == null && rounds < roundsForSeeds();
            boolean joining = there && other.status() == EndpointStatus.JOINING;
            if (unknown || (joining && node.compareTo(seams.self().node()) < 0)) {
                return;
            }
            others += joining ? 1 : 0;
        }
        if (others + 1 >= seeds.expectedMembers() && (rounds >= roundsForSeeds() || haveAllStarted())) {
            found();
        }
    }

    /** Pods share one seed name, which has answered as soon as any one of them has. */
    private boolean haveAllStarted() {
        return seeds.haveAllAnswered()
                && (!roster.self().isEphemeral()
                        || roster.others(MemberState.ALIVE).size() + 1 >= seeds.addressesPerNameMax());
    }

    /**
     * Whether an ephemeral founder still waits for living members to ask for a place. A ring of the first two that ask
     * would lose its majority with either of them.
     *
     * @param formingRounds for how many rounds the ring has been forming
     */
    static boolean awaitsCandidates(Roster roster, int formingRounds) {
        return roster.self().isEphemeral()
                && formingRounds < ROUNDS_FOR_CANDIDATES
                && roster.endpoints().stream()
                        .anyMatch(told -> told.ring().isNone()
                                && told.status() != EndpointStatus.LEFT
                                && roster.state(told.peer().node()) == MemberState.ALIVE);
    }

    /** Whether this store was alone before, and is to found a ring of its own. Until then it learns of no other. */
    boolean hasDataAndNoRing() {
        return store.state() == null && !seams.listener().isNothingLeft(RingEpoch.NONE);
    }

    private int roundsForSeeds() {
        long inTime = SEEDS_NANOS / seams.config().gossipIntervalNanos();
        return (int) Math.max(1, Math.min(ROUNDS_FOR_SEEDS, inTime));
    }

    private boolean haveAllToldOfThemselves() {
        return roster.endpoints().stream().allMatch(state -> state.place() != null);
    }

    /** A member that knows of a ring; of several rings, one of the oldest. */
    @Nullable
    EndpointState ringOfAnother() {
        EndpointState best = null;
        for (EndpointState other : roster.endpoints()) {
            boolean knows = !other.ring().isNone() && other.ring().epoch().number() > 0 && !isGivenUp(other.ring());
            if (knows
                    && roster.state(other.peer().node()) == MemberState.ALIVE
                    && !other.peer().equals(seams.self())
                    && (best == null || isOlder(other.ring(), best.ring()))) {
                best = other;
            }
        }
        return best;
    }

    private static boolean isOlder(RingNote one, RingNote other) {
        int byAge = Long.compare(one.foundedMicros(), other.foundedMicros());
        int byLineage = byAge != 0
                ? byAge
                : Long.compare(one.epoch().lineage(), other.epoch().lineage());
        return byLineage != 0
                ? byLineage < 0
                : one.epoch().number() > other.epoch().number();
    }

    private void found() {
        Place place = roster.self().place();
        if (place != null) {
            LOG.info("A new ring is founded, for {} members to begin with", seeds.expectedMembers());
            store.adopt(forming(place));
        }
    }

    /**
     * Makes a store that was alone a ring of its own, so that nothing of what it has is lost: others that come fetch
     * it, and when there is an older ring, this one gives way to that.
     */
    private void foundAlone() {
        Place place = roster.self().place();
        if (place != null) {
            LOG.info("This store was alone before, and becomes a ring of one member");
            List<Token> tokens = TokenAllocator.allocate(place.vnodes(), List.of(), seams.random());
            RingMember self = place.takenBy(seams.self().node()).withTokens(tokens);
            store.adopt(forming(place).formed(List.of(self)));
        }
    }

    /** Later than all rings that are known of. */
    private long foundedMicros() {
        long latest = roster.endpoints().stream()
                .mapToLong(state -> state.ring().foundedMicros())
                .max()
                .orElse(0);
        return Math.max(seams.clock().wallMicros(), latest + 1);
    }

    private RingState forming(Place place) {
        long lineage = RingState.newLineage(seams.random().nextLong());
        return RingState.forming(
                lineage,
                foundedMicros(),
                seams.replication(),
                place.takenBy(seams.self().node()));
    }
}
