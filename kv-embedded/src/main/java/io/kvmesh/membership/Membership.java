package io.kvmesh.membership;

import io.kvmesh.api.MemberState;
import io.kvmesh.api.StoreException;
import io.kvmesh.codec.ByteReader;
import io.kvmesh.codec.MalformedBytesException;
import io.kvmesh.gossip.Farewell;
import io.kvmesh.gossip.GossipCodec;
import io.kvmesh.gossip.GossipConfig;
import io.kvmesh.gossip.GossipMessage.Probe;
import io.kvmesh.gossip.Place;
import io.kvmesh.gossip.Seeds;
import io.kvmesh.membership.ClusterView.RingViews;
import io.kvmesh.membership.MemberRecords.SavedRing;
import io.kvmesh.metadata.NodeStore;
import io.kvmesh.metadata.NodeStore.KnownPeer;
import io.kvmesh.metadata.NodeStoreException;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.ring.Partitioner;
import io.kvmesh.ring.Replication;
import io.kvmesh.ring.RingState;
import io.kvmesh.runtime.Clock;
import io.kvmesh.runtime.Invariants;
import io.kvmesh.runtime.Lane;
import io.kvmesh.runtime.RandomSource;
import io.kvmesh.runtime.Scheduler;
import io.kvmesh.transport.Messenger;
import io.kvmesh.transport.PeerAddress;
import io.kvmesh.transport.PeerId;
import io.kvmesh.transport.PeerSessions;
import io.kvmesh.transport.Verb;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds the other members, tells them of this one, and watches who is alive. Safe for any thread: everything that
 * changes happens on the control thread, and {@link #view()} reads the latest immutable view.
 *
 * <p>Who is in the ring is agreed on by its members, one state of the ring after the other, see {@link RingAgreement}.
 * A member keeps its place when it is dead, until it is taken out.
 */
public final class Membership implements PeerSessions.Listener {
    private static final Logger LOG = LoggerFactory.getLogger(Membership.class);

    private final MembershipSeams seams;
    private final AtomicBoolean started = new AtomicBoolean();
    private final AtomicBoolean closed = new AtomicBoolean();
    private final AtomicLong malformedMessages = new AtomicLong();
    private final Convergence convergence = new Convergence();
    private volatile ClusterView view;
    /** For which change of the ring this member has fetched all that it gains. */
    private volatile RingEpoch streamed = RingEpoch.NONE;

    private volatile int expectedMembers;
    private volatile List<Seeds.Origin> seedSources = List.of();
    private volatile Runnable afterView = () -> {};

    // Only on the control thread:
    private final List<Runnable> beforeStart = new ArrayList<>();
    private @Nullable ControlLoop loop;
    private @Nullable Farewell farewell;

    /**
     * Registers the handlers of its verbs; does nothing else before {@link #start}.
     *
     * @param expectedMembers for how many members a ring is founded, this one included; 0 for two, or one if the seeds
     *     name no other member
     */
    public Membership(
            GossipConfig config,
            PeerId self,
            Partitioner partitioner,
            Replication replication,
            int expectedMembers,
            Messenger messenger,
            PeerSessions sessions,
            Clock clock,
            Scheduler scheduler,
            RandomSource random,
            Listener listener) {
        Invariants.check(self.generation() >= 0, "a generation is not negative");
        this.expectedMembers = expectedMembers;
        this.seams = new MembershipSeams(
                config,
                self,
                partitioner,
                replication,
                expectedMembers,
                messenger,
                sessions,
                clock,
                scheduler,
                random,
                listener);
        this.view =
                new ClusterView(self.node(), RingViews.none(partitioner, replication), false, null, new TreeMap<>());
        handle(Verb.GOSSIP_DIGEST, GossipCodec::decodeDigest, ControlLoop::onGossip);
        handle(Verb.GOSSIP_DELTA, GossipCodec::decodeDelta, ControlLoop::onGossip);
        handle(Verb.GOSSIP_DELTA_BACK, GossipCodec::decodeDelta, ControlLoop::onGossip);
        handle(Verb.PING, GossipCodec::decodeProbe, ControlLoop::onGossip);
        handle(Verb.RING, RingCodec::decodeMessage, ControlLoop::onRing);
    }

    /**
     * Starts to gossip. Once; the transport must be bound before.
     *
     * @param place where this member is, and what it wants of the ring
     * @param seeds where other members may be found; this member's own address among them does no harm
     * @param store what an earlier run knew of members and ring, and where both are saved; null if nothing is. It stays
     *     the caller's to close, after this membership; until then it may be used only on the control thread
     * @throws NodeStoreException if the store cannot be read
     */
    public void start(PeerAddress ownAddress, Place place, List<PeerAddress> seeds, @Nullable NodeStore store) {
        Invariants.check(started.compareAndSet(false, true), "a membership starts once");
        List<PeerAddress> addresses = List.copyOf(seeds);
        List<KnownPeer> peers = store == null ? List.of() : store.peers();
        NodeStore watched = store == null ? null : new WatchedNodeStore(store, seams.listener());
        MemberRecords records = new MemberRecords(watched);
        SavedRing saved = records.load();
        onLane(() -> {
            ControlLoop begun = new ControlLoop(
                    seams,
                    ownAddress,
                    place,
                    addresses,
                    records,
                    saved.vote(),
                    () -> streamed,
                    this::publish,
                    closed::get,
                    convergence);
            loop = begun;
            begun.expectSeeds(seedSources);
            expectedMembers = begun.expectedMembers();
            begun.start(peers, saved, watched);
            beforeStart.forEach(Runnable::run);
            beforeStart.clear();
        });
    }

    /**
     * Whether an earlier run of a member was in a ring.
     *
     * @throws NodeStoreException if the store cannot be read
     */
    public static boolean knowsRing(NodeStore store) {
        return store.record(MemberRecords.RING).isPresent();
    }

    /** This member has fetched all that it gains by the change that began with this state. Any thread. */
    public void streamed(RingEpoch change) {
        // Nobody says it again: if an error ends the task, the next round looks here.
        streamed = change;
        onLane(() -> whenStarted(running -> running.streamed(change)));
    }

    /** Nothing is stored here any more that the ring gives to others. Any thread. */
    public void handedOver() {
        onLane(() -> whenStarted(ControlLoop::handedOver));
    }

    /** A drop of partitions has ended, for which {@link Listener#onGaining} may have waited. Any thread. */
    public void roomMade() {
        onLane(() -> whenStarted(ControlLoop::roomMade));
    }

    /** What the listener says of being ready, or of what is owed, has changed. Any thread. */
    public void onAttendanceNews() {
        onLane(() -> whenStarted(running -> running.callTheRoll(RollCall::look)));
    }

    /** Takes this member out of the ring, or settles that the others go on without it, as far as they need that. */
    public void stop(StopRequest request) {
        onLane(() -> whenStarted(running -> running.callTheRoll(rollCall -> rollCall.stop(request))));
    }

    /**
     * Goes on without the other members. Any thread.
     *
     * @param then told on the control thread why not, or null when the view says so
     */
    public void goOnAlone(Consumer<@Nullable StoreException> then) {
        onLane(() -> whenStarted(running -> {
            try {
                running.callTheRoll(RollCall::goOnAlone);
                then.accept(null);
            } catch (StoreException e) {
                then.accept(e);
            }
        }));
    }

    /** Gives up this member's seat, once others have fetched what it holds. Any thread. */
    public void leaveRing() {
        onLane(() -> whenStarted(ControlLoop::leaveRing));
    }

    /** Takes a member out of the ring that does not come back. Any thread. */
    public void remove(NodeId node) {
        onLane(() -> whenStarted(running -> running.remove(node)));
    }

    /** A member was found to act by another state of the ring than this one. Any thread. */
    public void onOtherEpoch(NodeId from, RingEpoch theirs) {
        seams.scheduler().offer(Lane.CONTROL, () -> whenStarted(running -> running.onOtherEpoch(from, theirs)));
    }

    /** The members and the ring as of now. Before the start it is empty. */
    public ClusterView view() {
        return view;
    }

    /** Sets the one action that runs on {@code Lane.CONTROL} after each new {@link #view()}. It must not block. */
    public void afterEachView(Runnable action) {
        afterView = action;
    }

    public Convergence convergence() {
        return convergence;
    }

    /** How many gossip messages were refused because they were damaged or of an unknown format. */
    public long malformedMessages() {
        return malformedMessages.get();
    }

    /** Called on the control thread. */
    @Override
    public void onSession(PeerId peer, PeerAddress address) {
        Farewell last = farewell;
        if (last != null) {
            last.onSession(peer.node());
        }
        whenStarted(running -> running.onSession(peer, address));
    }

    /** Called on the control thread. */
    @Override
    public void onFound(PeerAddress asked, NodeId node) {
        whenStarted(running -> {
            running.onFound(asked, node);
            expectedMembers = running.expectedMembers();
        });
    }

    /** Called on the control thread. */
    @Override
    public void onCrashEvidence(PeerId peer) {
        whenStarted(running -> running.onCrashEvidence(peer));
    }

    /** Declares the sources of further seeds. Before {@link #start}. */
    public void expectSeeds(List<Seeds.Origin> sources) {
        seedSources = sources;
    }

    /** The source with this index has returned these addresses. Any thread. */
    public void onSeeds(int source, List<PeerAddress> addresses) {
        onLane(() -> whenStarted(running -> running.onSeeds(source, addresses)));
    }

    /** For how many members a ring is founded, this one included. Fewer once its seeds turn out to be this member. */
    public int expectedMembers() {
        return expectedMembers;
    }

    /** Called on the control thread. */
    @Override
    public void onRejected(PeerAddress address, String reason) {
        seams.listener().onRejected(address, reason);
    }

    /**
     * Stops gossip and says goodbye to all living members, so that they need not find out by silence. Any thread; only
     * the first call has an effect.
     *
     * @param then run on the control thread once the living members have heard it, or after 0.5 s; the messenger
     *     is to be closed there and not before
     */
    public void close(Runnable then) {
        if (closed.compareAndSet(false, true)) {
            onLane(() -> {
                Farewell begun = new Farewell(seams.ofGossip(), then);
                farewell = begun;
                SortedMap<NodeId, MemberState> states = new TreeMap<>();
                view.members().forEach((node, member) -> {
                    if (!member.dataless()) {
                        states.put(node, member.state());
                    } else if (seams.messenger().hasSession(node)) {
                        begun.tell(node);
                    }
                });
                begun.begin(states);
            });
        }
    }

    private void publish(ClusterView changed) {
        expectedMembers = loop == null ? expectedMembers : loop.expectedMembers();
        seams.listener().beforeView(changed);
        view = changed;
        seams.listener().onViewChanged(changed);
        afterView.run();
    }

    /** Decodes on the transport's thread, so that the lane sees only what is well formed. */
    private <T> void handle(Verb verb, Function<ByteReader, T> decode, Reaction<T> reaction) {
        seams.messenger().handle(verb, (request, payload) -> {
            T message;
            try {
                message = decode.apply(payload);
            } catch (MalformedBytesException e) {
                if (malformedMessages.getAndIncrement() == 0) {
                    LOG.warn("Refused {} of {}, and will refuse more of the kind silently", verb, request.from(), e);
                }
                return;
            }
            PeerId from = request.from();
            // A full lane drops the message: gossip makes up for it in the next round.
            seams.scheduler().offer(Lane.CONTROL, () -> {
                ControlLoop running = loop;
                Farewell last = farewell;
                if (running != null && !closed.get()) {
                    running.catchUp();
                    reaction.react(running, from, message);
                } else if (last != null && message instanceof Probe probe) {
                    last.onProbe(from, probe);
                }
            });
        });
    }

    private void whenStarted(Consumer<ControlLoop> action) {
        ControlLoop running = loop;
        if (closed.get()) {
            return;
        }
        if (running != null) {
            running.catchUp();
            action.accept(running);
        } else {
            Invariants.check(beforeStart.size() < GossipConfig.MEMBERS_MAX, "too many events before the start");
            beforeStart.add(() -> whenStarted(action));
        }
    }

    /** A delayed task is late rather than lost when the lane is full. */
    private void onLane(Runnable task) {
        seams.scheduler().schedule(Lane.CONTROL, 0, task);
    }

    /** What the loop does with a message. */
    private interface Reaction<T> {
        void react(ControlLoop running, PeerId from, T message);
    }

    /** The members that this one has still to brief under one state of the ring: see {@link RollCall}. */
    public record Owed(RingEpoch epoch, Solitude solitude, List<NodeId> members) {}

    /** Learns what the node must know. Called on the control thread; must not block. */
    public interface Listener {
        /**
         * The next state of the ring gives partitions to this member. From here on until that is known nothing is to be
         * dropped that others were given before.
         *
         * @param stale those of which this member must have nothing left, since others, from whom it fetches them, may
         *     have forgotten by now that it was deleted
         * @return whether that is so; if not, this is asked again after {@link #roomMade}, and in the next round
         */
        boolean onGaining(BitSet stale);

        /**
         * Whether it is certain that nothing is stored here that a state of the ring does not give to this member. What
         * a member without a seat has it must hand over before it asks for one, or says that it has left: what others
         * lack would be lost, since a member with a seat drops what it gains before it fetches that.
         */
        boolean isNothingLeft(RingEpoch state);

        /** Whether no answer that this member gave under the present state of the ring has to stay true any more. */
        default boolean mayLeaveState() {
            return true;
        }

        /** Another view is about to be published: requests must be judged by it before anybody acts by it. */
        void beforeView(ClusterView view);

        /** What keeps this member from doing its part, for the others to know; empty if nothing does. Asked often. */
        default String trouble() {
            return "";
        }

        /** Whether this member is open, and has all that it ever acknowledged. Asked often. */
        default boolean isReady() {
            return false;
        }

        /** Null if that is not known. Asked often. */
        default @Nullable Owed owed() {
            return null;
        }

        /** Whether a member answers none of this member's requests, although others may hear it. */
        default boolean isSilent(NodeId node) {
            return false;
        }

        /**
         * Tells the state of the ring that all members go by while they reach each other and none is about to stop or
         * leave; {@link RingEpoch#NONE} while that is not so. Called often.
         */
        default void onSettled(RingEpoch state) {}

        /** The tie-breaker that this member is configured with. Asked once. */
        default Optional<TieBreakerSetting> tieBreaker() {
            return Optional.empty();
        }

        /** Tells why the tie-breaker could not vote now; empty if it could, or there is none. Called often. */
        default void onTieBreakerProblem(Optional<String> problem) {}

        /** Whether evidence of a crash lets one of two members of this ring go on alone without waiting. */
        default boolean failsOverFast(RingState state) {
            return false;
        }

        /** Another view was published. */
        void onViewChanged(ClusterView view);

        /** The member at an address refused to talk to this one, or this one to it. Said again while that lasts. */
        void onRejected(PeerAddress address, String reason);

        /** The ring or peers could not be saved. It is tried again every round, and said once until that succeeds. */
        void onNodeStoreFailure(NodeStoreException failure);

        /** Ring and peers can be saved again. */
        void onNodeStoreRecovery();

        /** A member with this one's identity and a later generation is in the mesh: a copied directory, most likely. */
        void onSuperseded(PeerId other);
    }

    /**
     * A node store that tells the node when it begins to fail and when it saves again, once each: what could not be
     * saved is tried again in every round. Confined to the control thread.
     */
    private static final class WatchedNodeStore implements NodeStore {
        private final NodeStore store;
        private final Membership.Listener listener;
        private boolean failing;

        WatchedNodeStore(NodeStore store, Membership.Listener listener) {
            this.store = store;
            this.listener = listener;
        }

        @Override
        public List<KnownPeer> peers() {
            return store.peers();
        }

        @Override
        public void savePeer(KnownPeer peer) {
            watch(() -> store.savePeer(peer));
        }

        @Override
        public void removePeer(NodeId peer) {
            watch(() -> store.removePeer(peer));
        }

        @Override
        public Optional<byte[]> record(String name) {
            return store.record(name);
        }

        @Override
        public void saveRecord(String name, byte[] bytes) {
            watch(() -> store.saveRecord(name, bytes));
        }

        @Override
        public void close() {
            store.close();
        }

        private void watch(Runnable saving) {
            try {
                saving.run();
            } catch (NodeStoreException e) {
                if (!failing) {
                    failing = true;
                    listener.onNodeStoreFailure(e);
                }
                throw e;
            }
            if (failing) {
                failing = false;
                listener.onNodeStoreRecovery();
            }
        }
    }
}
