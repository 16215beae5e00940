package io.kvmesh.membership;

import io.kvmesh.metadata.NodeStore;
import io.kvmesh.metadata.NodeStore.KnownPeer;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.runtime.Job;
import io.kvmesh.runtime.Lane;
import io.kvmesh.transport.PeerAddress;
import io.kvmesh.transport.PeerId;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * What a running member does about membership: its rounds, its ticks and its reactions. Confined to the control lane.
 * After each of them the view is published if it changed.
 */
final class ControlLoop {
    /** Rounds begin within this share of the interval around their time, so that members do not keep step. */
    private static final double JITTER = 0.1;

    private static final int TROUBLE_CHARS_MAX = 500;
    private static final int TROUBLE_HEAD_CHARS = 32;

    private final MembershipSeams seams;
    private final Consumer<ClusterView> publish;
    private final Roster roster;
    private final Seeds seeds;
    private final Gossiper gossiper;
    private final Prober prober;
    private final Connector connector;
    private final PeerKeeper keeper;
    private final RingControl ring;
    private final Supplier<RingEpoch> streamed;
    private final BooleanSupplier stopped;
    private final Job rounds;
    private final Job ticks;
    private final long tickNanos;
    /** A view that an error has kept from being published. */
    private @Nullable ClusterView unpublished;
    /** What others were told last of this member's own properties. */
    private EndpointState told;

    ControlLoop(
            MembershipSeams seams,
            PeerAddress ownAddress,
            Place place,
            List<PeerAddress> seedAddresses,
            RingRecords records,
            RingVote vote,
            Supplier<RingEpoch> streamed,
            Consumer<ClusterView> publish,
            BooleanSupplier stopped) {
        List<PeerAddress> otherSeeds =
                seedAddresses.stream().filter(seed -> !seed.equals(ownAddress)).toList();
        this.seams = seams;
        this.streamed = streamed;
        this.publish = publish;
        this.stopped = stopped;
        this.roster = new Roster(
                seams, EndpointState.started(seams.self(), ownAddress, EndpointStatus.JOINING, place, RingNote.NONE));
        this.told = roster.table().self();
        this.seeds = new Seeds(seams, roster, otherSeeds);
        this.gossiper = new Gossiper(seams, roster, seeds, this::merge);
        this.prober = new Prober(seams, roster);
        this.connector = new Connector(seams, roster, seeds);
        this.keeper = new PeerKeeper(roster.table(), roster.departures(), records);
        this.ring = new RingControl(seams, roster, records, vote, seeds);
        long intervalNanos = seams.config().gossipIntervalNanos();
        this.tickNanos = intervalNanos / FailureDetector.TICKS_PER_INTERVAL;
        this.rounds = seams.scheduler().job(Lane.CONTROL, "gossiping", intervalNanos, this::round);
        this.ticks = seams.scheduler().job(Lane.CONTROL, "looking for dead members", tickNanos, this::tick);
    }

    void start(List<KnownPeer> rememberedPeers, SavedRing saved, @Nullable NodeStore store) {
        ring.keeper().resume(saved);
        roster.departures().restore(saved.departures());
        rememberedPeers.forEach(this::remember);
        if (store != null) {
            keeper.attach(store, rememberedPeers);
        }
        tellTrouble();
        connector.connectToSeeds();
        ring.onNews();
        publishChanges();
        ticks.runAfter(tickNanos);
        rounds.runAfter(seams.random().nextLong(seams.config().gossipIntervalNanos()));
    }

    /**
     * Publishes what an error, as a lack of memory, has kept from being published. To be called before anything else is
     * done, since all that others are told must be judged by here.
     */
    void catchUp() {
        if (unpublished != null || roster.isViewStale()) {
            publishChanges();
        }
    }

    void onRing(PeerId from, RingMessage message) {
        ring.onMessage(from, message);
        ring.onNews();
        publishChanges();
    }

    void streamed(RingEpoch change) {
        ring.keeper().streamed(change);
        ring.onNews();
        publishChanges();
    }

    void handedOver() {
        ring.keeper().handedOver();
        ring.onNews();
        publishChanges();
    }

    void callTheRoll(Consumer<RollCall> news) {
        news.accept(ring.rollCall());
        ring.onNews();
        publishChanges();
    }

    void leaveRing() {
        roster.table().tell(EndpointStatus.LEAVING);
        ring.onNews();
        publishChanges();
    }

    void remove(NodeId node) {
        ring.steward().condemn(node);
        ring.onNews();
        publishChanges();
    }

    void onOtherEpoch(NodeId from, RingEpoch theirs) {
        ring.onOtherEpoch(from, theirs);
    }

    void onSession(PeerId peer, PeerAddress address) {
        if (peer.node().equals(seams.self().node())) {
            return;
        }
        GossipTable.Change change = roster.met(peer, address);
        connector.onSession(peer.node());
        keepIf(change, peer.node());
        gossiper.greet(peer);
        publishChanges();
    }

    void onFound(PeerAddress seed, NodeId node) {
        seeds.onFound(seed, node);
        ring.onNews();
        publishChanges();
    }

    int expectedMembers() {
        return seeds.expectedMembers();
    }

    void onDigest(PeerId from, Digest digest) {
        gossiper.onDigest(from, digest);
        publishChanges();
    }

    void onDelta(PeerId from, Delta delta) {
        gossiper.onDelta(from, delta);
        ring.onNews();
        publishChanges();
    }

    void onProbe(PeerId from, Probe probe) {
        prober.onProbe(from, probe);
        publishChanges();
    }

    private long round() {
        if (stopped.getAsBoolean()) {
            return Job.WHEN_ASKED;
        }
        catchUp();
        gossiper.round();
        roster.catchUp();
        roster.forgetDeparted();
        connector.round();
        keeper.flush();
        ring.keeper().catchUp(streamed.get());
        ring.round();
        publishChanges();
        double jitter = 1 + JITTER * (2 * seams.random().nextDouble() - 1);
        return (long) (seams.config().gossipIntervalNanos() * jitter);
    }

    private long tick() {
        if (stopped.getAsBoolean()) {
            return Job.WHEN_ASKED;
        }
        catchUp();
        lookForFailures();
        ring.tick();
        tellTrouble();
        publishChanges();
        return tickNanos;
    }

    /** Each change is sent to other members at once, so details stand for as long as the kind of trouble does. */
    private void tellTrouble() {
        String trouble = seams.listener().trouble();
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

    private void lookForFailures() {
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

    private void remember(KnownPeer peer) {
        PeerId id = new PeerId(peer.node(), peer.generation());
        PeerAddress address = new PeerAddress(peer.host(), peer.port());
        connectIf(roster.remember(id, address), peer.node());
    }

    private void merge(StateDelta delta) {
        if (delta.peer().node().equals(seams.self().node())) {
            if (delta.peer().generation() > seams.self().generation()) {
                seams.listener().onSuperseded(delta.peer());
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
            case MEMBER, GENERATION, PROPERTIES -> keeper.onChanged(node);
            case NONE, HEARTBEAT, REFUSED -> {}
        }
    }

    private void publishChanges() {
        roster.tellForgotten(node -> {
            connector.onDead(node);
            keeper.onChanged(node);
        });
        ClusterView changed = roster.takeChangedView();
        changed = changed == null ? unpublished : changed;
        if (changed != null) {
            unpublished = changed;
            // Saved before anything is done by this view: a member that forgot the others in a crash would start again
            // as a ring of its own, whose every quorum is itself.
            keeper.flush();
            publish.accept(changed);
            unpublished = null;
        }
        // Who says that it knows a state of the ring must refuse by then what goes by the one before.
        announce();
    }

    /** What this member changed about itself others hear at once: joining and leaving waits for nothing else. */
    private void announce() {
        EndpointState self = roster.table().self();
        if (!self.sameProperties(told)) {
            told = self;
            gossiper.announce();
        }
    }
}
