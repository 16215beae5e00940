package io.kvmesh.gossip;

import io.kvmesh.gossip.EndpointState.EndpointStatus;
import io.kvmesh.gossip.EndpointState.RingNote;
import io.kvmesh.gossip.GossipMessage.Delta;
import io.kvmesh.gossip.GossipMessage.Digest;
import io.kvmesh.gossip.GossipMessage.Probe;
import io.kvmesh.gossip.GossipMessage.StateDelta;
import io.kvmesh.metadata.NodeStore;
import io.kvmesh.metadata.NodeStore.KnownPeer;
import io.kvmesh.model.NodeId;
import io.kvmesh.ring.RingState;
import io.kvmesh.transport.Hello;
import io.kvmesh.transport.PeerAddress;
import io.kvmesh.transport.PeerId;
import java.nio.charset.StandardCharsets;
import java.util.Collection;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Finds out who is a member and who is alive. Confined to the control lane. It decides nothing about the ring.
 *
 * <ol>
 *   <li>The {@code Connector} dials the seeds, the members of the last run, and each member that others tell of.
 *   <li>Once a round the {@code Gossiper} compares digests with some peers, and both send what the other lacks.
 *   <li>Several times a round the {@code FailureDetector} judges the heartbeats. The {@code Prober} pings a silent
 *       member, first directly and then through others, before it is suspected.
 *   <li>The {@link Roster} holds the result, and the {@code PeerStore} saves addresses for the next run.
 * </ol>
 */
public final class Gossip {
    /** How often in a round {@link #lookForFailures} is to be called. */
    public static final int TICKS_PER_INTERVAL = FailureDetector.TICKS_PER_INTERVAL;

    private static final int TROUBLE_CHARS_MAX = 500;
    private static final int TROUBLE_HEAD_CHARS = 32;

    private final GossipSeams seams;
    private final Listener listener;
    private final Roster roster;
    private final Seeds seeds;
    private final Gossiper gossiper;
    private final Prober prober;
    private final Connector connector;
    private final PeerStore peerStore;
    /** What others were told last of this member's own properties. */
    private EndpointState told;

    /** What gossip asks of the ring, and tells it. Called on the control lane. */
    public interface Listener {
        /** Whether a member has a seat, or this one is in no ring that could tell. Such a member is never forgotten. */
        boolean mayHaveSeat(NodeId node);

        /** The state, address, protocol or trouble of a member has changed, or the member is forgotten. */
        void onChanged(NodeId node);

        /** A member with this one's identity and a later generation is in the mesh. */
        void onSuperseded(PeerId other);
    }

    /** @param saveDepartures stores who is dead and has no seat; may throw a {@code NodeStoreException} */
    public Gossip(
            GossipSeams seams,
            PeerAddress ownAddress,
            Place place,
            List<PeerAddress> seedAddresses,
            Consumer<Collection<Departures.Departure>> saveDepartures,
            Listener listener) {
        this.seams = seams;
        this.listener = listener;
        EndpointStatus status = place.dataless() ? EndpointStatus.LEFT : EndpointStatus.JOINING;
        EndpointState self = EndpointState.started(seams.self(), ownAddress, status, place, RingNote.NONE)
                .withProtocol(Hello.VERSION);
        this.roster = new Roster(seams, self, listener);
        this.told = roster.table().self();
        this.seeds = new Seeds(
                seams,
                roster,
                seedAddresses.stream().filter(seed -> !seed.equals(ownAddress)).toList());
        this.gossiper = new Gossiper(seams, roster, seeds, this::merge);
        this.prober = new Prober(seams, roster);
        this.connector = new Connector(seams, roster, seeds);
        this.peerStore = new PeerStore(roster.table(), roster.departures(), saveDepartures);
    }

    public Roster roster() {
        return roster;
    }

    public Seeds seeds() {
        return seeds;
    }

    /**
     * Takes up what the last run knew, and dials.
     *
     * @param store where peers are saved; null if they are not
     */
    public void start(List<KnownPeer> peers, List<Departures.Departure> departures, @Nullable NodeStore store) {
        roster.departures().restore(departures);
        peers.forEach(this::remember);
        if (store != null) {
            peerStore.attach(store, peers);
        }
        connector.connectToSeeds();
    }

    public void onSession(PeerId peer, PeerAddress address) {
        GossipTable.Change change = roster.met(peer, address);
        connector.onSession(peer.node());
        keepIf(change, peer.node());
        gossiper.greet(peer);
    }

    /** The connection to a peer was closed, and its process no longer listens at its address. */
    public void onCrashEvidence(PeerId peer) {
        if (roster.crashReported(peer)) {
            prober.probeThroughOthers(peer.node());
        }
    }

    public void onMessage(PeerId from, GossipMessage message) {
        roster.crashRefuted(from);
        if (message instanceof Digest digest) {
            gossiper.onDigest(from, digest);
        } else if (message instanceof Delta delta) {
            gossiper.onDelta(from, delta);
        } else {
            prober.onProbe(from, (Probe) message);
        }
    }

    /** To be called once per interval of gossip. */
    public void round() {
        gossiper.round();
        roster.catchUp();
        roster.forgetDeparted();
        connector.round();
        peerStore.flush();
    }

    /** Ends the connections to members that were forgotten, and takes them out of what is saved. */
    public void dropForgotten() {
        roster.tellForgotten(node -> {
            connector.onDead(node);
            peerStore.onChanged(node);
        });
    }

    /** Saves what changed of peers. What cannot be saved now is tried again in each round. */
    public void savePeers() {
        peerStore.flush();
    }

    /** Each change is sent to other members at once, so details stand for as long as the kind of trouble does. */
    public void tellTrouble(String trouble) {
        String before = roster.table().self().trouble();
        if (!headOf(trouble).equals(headOf(before))) {
            String cut = trouble.substring(0, Math.min(trouble.length(), TROUBLE_CHARS_MAX));
            roster.table().tell(EndpointState.TROUBLE, cut.getBytes(StandardCharsets.UTF_8));
        }
    }

    /** What kind of trouble it is, without the details and numbers that follow. */
    private static String headOf(String trouble) {
        return trouble.substring(0, Math.min(trouble.length(), TROUBLE_HEAD_CHARS));
    }

    public void lookForFailures() {
        for (FailureDetector.Finding finding : roster.tick()) {
            switch (finding.verdict()) {
                case PROBE -> prober.probe(finding.node());
                case PROBE_THROUGH_OTHERS -> {
                    prober.probe(finding.node());
                    prober.probeThroughOthers(finding.node());
                }
                case SUSPECTED, STILL_SUSPECTED -> prober.tellSuspicion(finding.node());
                case DIED -> connector.onDead(finding.node());
            }
        }
    }

    /**
     * Tells others at once what this member changed about itself: joining and leaving wait for nothing else.
     *
     * @param state of the ring, whose first voter is always told; null if there is no ring
     */
    public void announce(@Nullable RingState state) {
        EndpointState self = roster.table().self();
        if (!self.sameProperties(told)) {
            told = self;
            gossiper.announce(state);
        }
    }

    private void remember(KnownPeer peer) {
        PeerId id = new PeerId(peer.node(), peer.generation());
        PeerAddress address = new PeerAddress(peer.host(), peer.port());
        connectIf(roster.remember(id, address), peer.node());
    }

    private void merge(StateDelta delta) {
        if (delta.peer().node().equals(seams.self().node())) {
            if (delta.peer().generation() > seams.self().generation()) {
                listener.onSuperseded(delta.peer());
            }
            return;
        }
        GossipTable.Change change = roster.merge(delta);
        connectIf(change, delta.peer().node());
        keepIf(change, delta.peer().node());
    }

    private void connectIf(GossipTable.Change change, NodeId node) {
        EndpointState state = roster.table().state(node);
        boolean isNew = change == GossipTable.Change.MEMBER || change == GossipTable.Change.GENERATION;
        if (state != null && isNew) {
            connector.connect(state);
        }
    }

    private void keepIf(GossipTable.Change change, NodeId node) {
        switch (change) {
            case MEMBER, GENERATION, PROPERTIES -> peerStore.onChanged(node);
            case NONE, HEARTBEAT, REFUSED -> {}
        }
    }
}
