package io.kvmesh.gossip;

import io.kvmesh.api.MemberState;
import io.kvmesh.model.NodeId;
import io.kvmesh.transport.PeerAddress;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Where other members may be found, and who answered there. Confined to the control lane.
 *
 * <p>A seed may be a host name, or an address that its member spells in another way. So a seed is known by the member
 * that answered a hello to it, and not only by its text; this member itself may be the one that answers.
 */
public final class Seeds {
    private static final int MEMBERS_WITH_SEEDS = 2;

    private final GossipSeams seams;
    private final Roster roster;
    private final List<PeerAddress> addresses;
    private final Map<PeerAddress, NodeId> found = new HashMap<>();

    /** @param addresses without the one by which this member is known to others */
    Seeds(GossipSeams seams, Roster roster, List<PeerAddress> addresses) {
        this.seams = seams;
        this.roster = roster;
        this.addresses = addresses;
    }

    List<PeerAddress> all() {
        return addresses;
    }

    public void onFound(PeerAddress seed, NodeId node) {
        if (addresses.contains(seed)) {
            found.put(seed, node);
        }
    }

    /**
     * For how many members a ring is founded, this one included: as many as the settings say, or else two, unless no
     * seed is or may be another member.
     */
    public int expectedMembers() {
        if (seams.expectedMembers() > 0) {
            return seams.expectedMembers();
        }
        return addresses.stream().allMatch(this::isSelf) ? 1 : MEMBERS_WITH_SEEDS;
    }

    boolean include(NodeId node) {
        EndpointState state = roster.table().state(node);
        return found.containsValue(node) || (state != null && addresses.contains(state.address()));
    }

    public boolean haveAllAnswered() {
        return addresses.stream().allMatch(seed -> isSelf(seed) || isAlive(seed));
    }

    /**
     * Those at which no other member is known to live. Where this member answered itself another one may answer later:
     * a name that stands for all members of a group gets an address for each that has started.
     */
    List<PeerAddress> lost() {
        return addresses.stream().filter(seed -> !isAlive(seed)).toList();
    }

    private boolean isSelf(PeerAddress seed) {
        return seams.self().node().equals(found.get(seed));
    }

    private boolean isAlive(PeerAddress seed) {
        NodeId answered = found.get(seed);
        return (answered != null && roster.state(answered) == MemberState.ALIVE)
                || roster.table().states().stream()
                        .anyMatch(state -> seed.equals(state.address())
                                && roster.state(state.peer().node()) == MemberState.ALIVE);
    }
}
