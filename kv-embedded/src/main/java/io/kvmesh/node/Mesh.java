package io.kvmesh.node;

import io.kvmesh.api.Durability;
import io.kvmesh.api.JoinRejectedException;
import io.kvmesh.api.KvConfig;
import io.kvmesh.api.MemberState;
import io.kvmesh.api.StoreException;
import io.kvmesh.api.StreamInfo;
import io.kvmesh.api.TrafficInfo;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.membership.Membership;
import io.kvmesh.membership.MembershipConfig;
import io.kvmesh.membership.Place;
import io.kvmesh.metadata.NodeStore;
import io.kvmesh.metadata.NodeStoreException;
import io.kvmesh.model.HybridClock;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.repair.Bootstrap;
import io.kvmesh.repair.Briefings;
import io.kvmesh.repair.CatchUp;
import io.kvmesh.repair.DirectoryHistory;
import io.kvmesh.repair.GivingUp;
import io.kvmesh.repair.HandOver;
import io.kvmesh.repair.Rebuild;
import io.kvmesh.repair.RepairHistory;
import io.kvmesh.repair.RepairSeams;
import io.kvmesh.replica.MapLists;
import io.kvmesh.replica.Replica;
import io.kvmesh.replica.RingFence;
import io.kvmesh.replica.Settler;
import io.kvmesh.ring.Attendance;
import io.kvmesh.ring.Partitioner;
import io.kvmesh.ring.Replication;
import io.kvmesh.ring.RingState;
import io.kvmesh.runtime.Jobs;
import io.kvmesh.runtime.Lane;
import io.kvmesh.runtime.RandomSource;
import io.kvmesh.runtime.Signal;
import io.kvmesh.storage.StorageEngine;
import io.kvmesh.transport.Hello;
import io.kvmesh.transport.Messenger;
import io.kvmesh.transport.MessengerLimits;
import io.kvmesh.transport.PeerAddress;
import io.kvmesh.transport.PeerId;
import io.kvmesh.transport.PeerMessenger;
import io.kvmesh.transport.PeerSessions;
import io.kvmesh.transport.Transport;
import java.io.IOException;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This member's part in a mesh: transport, messenger, membership and node store, and their start and end. Safe for any
 * thread; start and close are called by one thread.
 */
final class Mesh implements PeerSessions.Listener, Membership.Listener, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Mesh.class);

    /** How long a member that is alone waits for an answer of its seeds. */
    private static final long SEED_ANSWER_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** For how long a reason is shown. One that lasts is told again every minute. */
    private static final long REJECTION_NANOS = TimeUnit.MINUTES.toNanos(2);

    /** How long a member that is closed waits for the others to agree that they go on without it. */
    private static final long STEP_BACK_NANOS = TimeUnit.SECONDS.toNanos(2);
    /** How much longer while another member is being briefed. Containers are killed after 30 s as a rule. */
    private static final long HAND_OVER_NANOS = TimeUnit.SECONDS.toNanos(18);
    /** How long the opening waits until a member that was away counts again. Later that goes on in the background. */
    private static final long RETURN_NANOS = TimeUnit.SECONDS.toNanos(10);

    private final KvConfig config;
    private final Environment environment;
    private final RandomSource random;
    private final Transport transport;
    private final PeerMessenger messenger;
    private final Membership membership;
    private final Signal enoughMembers = new Signal();
    private final Signal left = new Signal();
    /** Where nobody has answered yet, other than at this member's own address. */
    private final Set<PeerAddress> silentSeeds = ConcurrentHashMap.newKeySet();

    private final Signal seedsAnswered = new Signal();

    private final NodeId engineNode;
    private final RingFence fence;
    private final Bootstrap bootstrap;
    private final RepairSeams repairSeams;
    private final RepairHistory repairHistory;
    private final GivingUp givingUp;
    private final Rebuild rebuild;
    private final Briefings briefings;
    private final Signal returned = new Signal();
    private final DirectoryHistory directoryHistory;
    /** By address, each reason that kept this member and another one apart. Guarded by itself. */
    private final Map<String, Rejection> rejections = new TreeMap<>();

    private final Set<NodeId> silentPeers = ConcurrentHashMap.newKeySet();
    /** Whether the last view was of a merging member. Used on the control lane only. */
    private boolean merged;

    private volatile @Nullable NodeStore store;
    /** Where another process was found that has this member's identity. */
    private volatile @Nullable PeerAddress sameIdentity;

    private volatile @Nullable String superseded;
    private volatile @Nullable String unsaved;
    private volatile Supplier<List<String>> ownProblems = List::of;

    /** Whether this member takes over what it has lost with its power. */
    private volatile boolean catchingUp;

    private volatile boolean serving;

    private record Rejection(String reason, long atNanos) {}

    private Mesh(
            KvConfig config,
            Environment environment,
            StorageEngine engine,
            Partitioner partitioner,
            Replica replica,
            Jobs jobs,
            Settler settler) {
        this.config = config;
        this.environment = environment;
        this.fence = replica.fence();
        this.random = environment.random().split();
        this.engineNode = engine.nodeId();
        PeerId self = new PeerId(engine.nodeId(), engine.generation());
        transport = environment.transports().create(config);
        messenger = new PeerMessenger(
                new Hello(config.cluster(), config.partitions(), self),
                transport,
                environment.clock(),
                environment.scheduler(),
                limits(config),
                this);
        membership = new Membership(
                MembershipConfig.of(config.gossipInterval().toNanos(), config.suspicionThreshold())
                        .removingAfter(config.removeAfter().toNanos())
                        .goingOnAloneAfter(config.goOnAloneAfter()),
                self,
                partitioner,
                Replication.of(config),
                config.expectMembers(),
                messenger,
                messenger,
                environment.clock(),
                environment.scheduler(),
                random.split(),
                this);
        repairSeams = new RepairSeams(
                engine, replica, messenger, this::view, environment.clock(), environment.scheduler(), jobs, settler);
        bootstrap = new Bootstrap(repairSeams, config.streamBytesPerSecond(), this::useStore, membership::streamed);
        repairHistory = new RepairHistory(config.partitions(), config.gcGrace().toNanos() / 1_000, this::useStore);
        rebuild =
                new Rebuild(repairSeams, repairHistory, fence, config.gcGrace().toNanos() / 1_000, this::useStore);
        directoryHistory = new DirectoryHistory(repairSeams, rebuild, this::useStore);
        givingUp = new GivingUp(repairSeams, repairHistory, this::origin, membership::handedOver);
        briefings = new Briefings(repairSeams, this::isReady, membership::onAttendanceNews);
        new MapLists(engine, fence).register(messenger);
    }

    /** A mesh that is not started: handlers may still be registered. */
    static Mesh create(
            KvConfig config,
            Environment environment,
            StorageEngine engine,
            Partitioner partitioner,
            Replica replica,
            Jobs jobs,
            Settler settler) {
        return new Mesh(config, environment, engine, partitioner, replica, jobs, settler);
    }

    Messenger messenger() {
        return messenger;
    }

    /** A coordinator met a replica that knows another state of the ring. */
    void onOtherEpoch(NodeId from, RingEpoch theirs) {
        membership.onOtherEpoch(from, theirs);
    }

    void leaveRing() {
        membership.leaveRing();
    }

    void remove(NodeId node) {
        membership.remove(node);
    }

    void goOnAlone() {
        Signal over = new Signal();
        AtomicReference<@Nullable StoreException> refusal = new AtomicReference<>();
        membership.goOnAlone(reason -> {
            refusal.set(reason);
            over.fire();
        });
        if (!await(over, config.joinTimeout().toNanos())) {
            throw new StoreException(
                    "this member is being closed, or too busy to decide; its health tells if it is alone");
        }
        StoreException reason = refusal.get();
        if (reason != null) {
            throw new StoreException(String.valueOf(reason.getMessage()), reason);
        }
    }

    /** Settles with the others that they go on without this member, if they need that and it does not take long. */
    void stepBack(boolean hasOwnWrites) {
        if (!serving) {
            return;
        }
        Signal mayStop = membership.stepBack(hasOwnWrites);
        if (!await(mayStop, STEP_BACK_NANOS) && !view().attendance().isFull()) {
            await(mayStop, HAND_OVER_NANOS);
        }
        if (!mayStop.isFired()) {
            LOG.warn("This member is closed although the others have not agreed to go on without it");
        }
    }

    private boolean await(Signal signal, long nanos) {
        environment.blocking().awaitInterrupted(signal, environment.clock().monotonicNanos() + nanos);
        return signal.isFired();
    }

    /** What this member fetches, since it gains partitions. */
    Optional<String> streaming() {
        return bootstrap.progress();
    }

    /** Where this member has from what it hands over. */
    private HandOver.Origin origin() {
        return view().isMerging() ? HandOver.Origin.OTHER_RING : HandOver.Origin.THIS_RING;
    }

    /** What this member hands over, since the ring gives it to others. */
    Optional<String> givingUp() {
        return givingUp.progress();
    }

    /** Whether nothing is stored here that is not this member's by the present state of the ring. */
    boolean isNothingLeft() {
        return givingUp.isNothingLeft(view().epoch());
    }

    /** What keeps this member from answering reads, as long as something does. */
    Optional<String> rebuilding() {
        return rebuild.progress();
    }

    RepairSeams repairSeams() {
        return repairSeams;
    }

    RepairHistory repairHistory() {
        return repairHistory;
    }

    DirectoryHistory directoryHistory() {
        return directoryHistory;
    }

    /** How far this member is with that. */
    Optional<StreamInfo.Progress> streamProgress() {
        return bootstrap.streamProgress();
    }

    TrafficInfo traffic() {
        return messenger.traffic();
    }

    ClusterView view() {
        return membership.view();
    }

    /**
     * Binds, joins the ring, and returns when the expected members are alive.
     *
     * @param newOwnProblems what is wrong with this member beside its part in the mesh, of which the others are told
     * @throws StoreException if the address cannot be bound, the node store cannot be read, or too few members appear
     * @throws JoinRejectedException if another member refused this one, and too few others appear
     */
    void start(Supplier<List<String>> newOwnProblems) {
        ownProblems = newOwnProblems;
        PeerAddress address = bind();
        boolean wasMember;
        try {
            wasMember = joinFrom(environment.nodeStores().open(config.directory()), address);
        } catch (NodeStoreException e) {
            throw new StoreException(String.valueOf(e.getMessage()), e);
        }
        awaitMembers(wasMember);
        requireOwnIdentity(wasMember);
        rebuild.start();
    }

    /**
     * A copy of the directory of a member that is alone must not serve beside it: each would be a quorum of its own. In
     * a larger ring the others keep the copy out.
     */
    private void requireOwnIdentity(boolean wasMember) {
        boolean isAlone = view().ring().members().stream().allMatch(engineNode::equals);
        if (!isAlone) {
            return;
        }
        try {
            if (wasMember && !silentSeeds.isEmpty()) {
                // Otherwise it has looked for them before it founded its ring.
                long deadlineNanos = environment.clock().monotonicNanos() + SEED_ANSWER_NANOS;
                environment.blocking().await(seedsAnswered, deadlineNanos);
            }
        } catch (InterruptedException e) {
            throw new StoreException("interrupted while waiting for other members", e);
        }
        PeerAddress other = sameIdentity;
        if (other != null) {
            throw new JoinRejectedException("the member at " + other + " has the identity of this one: the directory "
                    + config.directory()
                    + " is a copy of the other's, or the other way round; to add a member, start it"
                    + " with an empty directory");
        }
    }

    /** Returns when this member answers reads, or is known to lack too much for that. */
    void awaitReads(ToLongFunction<NodeId> hintsLeft) {
        if (catchingUp) {
            rebuild.poweredMicros().ifPresent(this::catchUp);
        }
        directoryHistory.await(environment.blocking());
        catchingUp = false;
        serving = true;
        briefings.start(hintsLeft);
        membership.onAttendanceNews();
        if (isReturning(view()) && isReady()) {
            // So that the other member can be closed as soon as this one is open.
            await(returned, Math.min(RETURN_NANOS, config.joinTimeout().toNanos()));
        }
    }

    /** Whether this member is away, and one that counts is there to bring it what it missed. */
    private boolean isReturning(ClusterView view) {
        Attendance attendance = view.attendance();
        return attendance.misses(engineNode)
                && view.ring().members().stream().anyMatch(node -> view.isAlive(node) && !attendance.misses(node));
    }

    @Override
    public boolean isReady() {
        return serving
                && rebuilding().isEmpty()
                && repairSeams.engine().damages().all().isEmpty();
    }

    @Override
    public Membership.@Nullable Owed owed() {
        return briefings.owed();
    }

    @Override
    public boolean isSilent(NodeId node) {
        return silentPeers.contains(node);
    }

    private void catchUp(long poweredMicros) {
        long operationNanos = config.operationTimeout().toNanos();
        // A vote comes this much later than its stamp was given at most, by clocks that differ by a second.
        long lateMicros = operationNanos / 1_000 + 2 * HybridClock.AHEAD_MICROS_MAX;
        new CatchUp(repairSeams, poweredMicros - lateMicros, operationNanos).run();
    }

    /** Starts to gossip with what is remembered; returns whether this member was in a ring before. */
    private boolean joinFrom(NodeStore opened, PeerAddress address) {
        // The last one of a ring has forgotten the others.
        boolean wasMember = !opened.peers().isEmpty() || Membership.knowsRing(opened);
        store = opened;
        if (config.weight() == 0 && !Membership.knowsRing(opened) && !isNothingLeft(RingEpoch.NONE)) {
            throw new StoreException("a witness (weight 0) holds no keys, and " + config.directory()
                    + " has some: give it an empty directory");
        }
        rebuild.open(opened, wasMember, environment.boot());
        catchingUp = config.durability() != Durability.SYNC
                && rebuild.poweredMicros().isPresent();
        directoryHistory.open(opened);
        briefings.load(opened);
        List<PeerAddress> seeds =
                config.seeds().stream().map(PeerAddress::parse).toList();
        seeds.stream().filter(seed -> !seed.equals(address)).forEach(silentSeeds::add);
        // Others may ask for it, and say when partitions were compared, as soon as this member tells its place.
        repairHistory.load(opened, repairSeams.engine().maps());
        membership.start(address, Place.of(config), seeds, opened);
        directoryHistory.start();
        return wasMember;
    }

    /** Runs something with the node store on the control lane, soon; not at all once it is closed. */
    void useStore(Consumer<NodeStore> action) {
        environment.scheduler().schedule(Lane.CONTROL, 0, () -> {
            NodeStore opened = store;
            if (opened != null) {
                action.accept(opened);
            }
        });
    }

    /** Says goodbye to the others, closes the transport, then the node store. */
    @Override
    public void close() {
        // The node store belongs to the control lane, so it is closed there.
        boolean accepted = environment.scheduler().offer(Lane.CONTROL, this::leave);
        if (!accepted) {
            leave();
        }
        environment
                .blocking()
                .awaitInterrupted(
                        left,
                        environment.clock().monotonicNanos()
                                + config.joinTimeout().toNanos());
    }

    @Override
    public void onSession(PeerId peer, PeerAddress address) {
        synchronized (rejections) {
            rejections.remove(address.toString());
        }
        membership.onSession(peer, address);
    }

    private void onAnswer(PeerAddress asked) {
        silentSeeds.remove(asked);
        if (silentSeeds.isEmpty()) {
            seedsAnswered.fire();
        }
    }

    @Override
    public void onOwnIdentity(PeerAddress address) {
        sameIdentity = address;
        onAnswer(address);
    }

    @Override
    public void onFound(PeerAddress asked, NodeId node) {
        onAnswer(asked);
        membership.onFound(asked, node);
        // Fewer members may be expected now.
        fireIfEnough(view());
    }

    @Override
    public void onSilent(NodeId peer) {
        silentPeers.add(peer);
    }

    @Override
    public void onSilenceOver(NodeId peer) {
        silentPeers.remove(peer);
    }

    @Override
    public void onRejected(PeerAddress address, String reason) {
        onAnswer(address);
        long nowNanos = environment.clock().monotonicNanos();
        synchronized (rejections) {
            forgetRejections(nowNanos);
            rejections.put(address.toString(), new Rejection(reason, nowNanos));
        }
    }

    @Override
    public boolean onGaining(BitSet stale) {
        return givingUp.makeWay() && bootstrap.makeRoom(stale);
    }

    @Override
    public boolean isNothingLeft(RingEpoch state) {
        return givingUp.isNothingLeft(state);
    }

    @Override
    public String trouble() {
        List<String> own = ownProblems.get();
        if (!own.isEmpty()) {
            return own.get(0);
        }
        if (catchingUp) {
            return "it answers no reads until it has what it lost with its power";
        }
        return Optional.ofNullable(unsaved)
                .or(this::rebuilding)
                .or(givingUp::hindrance)
                .orElse("");
    }

    @Override
    public void beforeView(ClusterView view) {
        if (!view.epoch().equals(fence.epoch())) {
            fence.adopt(view.epoch(), view.changedAt());
        }
    }

    @Override
    public void onViewChanged(ClusterView view) {
        if (view.isMerging() || merged) {
            // What was compared in another ring tells nothing about the replicas in this one.
            merged = view.isMerging();
            repairHistory.forget(0, config.partitions() - 1);
        }
        bootstrap.onView(view);
        directoryHistory.onView(view);
        givingUp.onView(view);
        briefings.onView(view);
        if (serving && !isReturning(view)) {
            returned.fire();
        }
        fireIfEnough(view);
    }

    private void fireIfEnough(ClusterView view) {
        if (reaches(view)) {
            enoughMembers.fire();
        }
    }

    /** Whether the expected members serve; this one counts also while it fetches what it is to serve. */
    private boolean reaches(ClusterView view) {
        RingState ring = view.ringState();
        if (ring == null || ring.phase() == RingState.Phase.FORMING) {
            return false;
        }
        List<NodeId> voters = ring.voters();
        // Nobody waits for members that the ring does without.
        long witnesses = ring.witnesses().stream()
                .filter(node -> !node.equals(engineNode) && (view.isAlive(node) || !voters.contains(node)))
                .count();
        long away = ring.attendance().away().keySet().stream()
                .filter(node -> !view.isAlive(node))
                .count();
        int comes = view.ring().contains(engineNode) ? 0 : 1;
        return view.solitude().isAlone()
                || (view.servingCount() > 0
                        && view.servingCount() + comes + witnesses + away >= membership.expectedMembers());
    }

    @Override
    public void onNodeStoreFailure(NodeStoreException failure) {
        LOG.error("what this member knows of the ring cannot be saved; it is tried again", failure);
        unsaved = "the node store cannot be written: " + failure.getMessage();
    }

    @Override
    public void onNodeStoreRecovery() {
        LOG.info("what this member knows of the ring can be saved again");
        unsaved = null;
    }

    @Override
    public void onSuperseded(PeerId other) {
        superseded = "another process runs as this member, since generation " + other.generation()
                + ": its directory is most likely a copy of this one; close that one, remove its directory, and start"
                + " this member again";
        LOG.error("{}", superseded);
    }

    /** What is wrong with this member's part in the mesh beyond the state of the members. */
    Optional<String> problem() {
        return Optional.ofNullable(superseded)
                .or(() -> Optional.ofNullable(unsaved))
                .or(this::rejection)
                .or(this::silence)
                .or(briefings::problem);
    }

    private Optional<String> rejection() {
        long nowNanos = environment.clock().monotonicNanos();
        List<String> texts = new ArrayList<>();
        synchronized (rejections) {
            forgetRejections(nowNanos);
            rejections.forEach((address, rejection) -> texts.add("with " + address + ": " + rejection.reason()));
        }
        return texts.isEmpty() ? Optional.empty() : Optional.of("no session " + String.join("; ", texts));
    }

    private Optional<String> silence() {
        List<String> texts = view().members().values().stream()
                .filter(member -> member.state() == MemberState.ALIVE && silentPeers.contains(member.node()))
                .map(member -> "member " + member.node() + " at " + member.address()
                        + " is alive but does not answer this one, which dials it anew")
                .toList();
        return texts.isEmpty() ? Optional.empty() : Optional.of(String.join("; ", texts));
    }

    private void forgetRejections(long nowNanos) {
        rejections.values().removeIf(rejection -> nowNanos - rejection.atNanos() > REJECTION_NANOS);
    }

    /** What this member remembers of the mesh, for a backup. */
    byte[] knownMembers() {
        NodeStore opened = store;
        if (opened == null) {
            throw new StoreException("this member has not joined its mesh yet");
        }
        NodeStoreReading reading = new NodeStoreReading(opened);
        // The node store belongs to the control lane.
        boolean accepted = environment.scheduler().offer(Lane.CONTROL, reading);
        return reading.await(environment, accepted, config.joinTimeout().toNanos());
    }

    private PeerAddress bind() {
        try {
            return messenger.start();
        } catch (IOException e) {
            throw new StoreException(String.valueOf(e.getMessage()), e);
        }
    }

    /** Waits for a view of the control lane in any case: before that, the ring lacks the remembered members. */
    private void awaitMembers(boolean wasMember) {
        long deadlineNanos =
                environment.clock().monotonicNanos() + config.joinTimeout().toNanos();
        try {
            if (environment.blocking().await(enoughMembers, deadlineNanos)) {
                return;
            }
        } catch (InterruptedException e) {
            throw new StoreException("interrupted while waiting for other members", e);
        }
        ClusterView known = membership.view();
        int there = known.ringState() == null ? known.aliveCount() : known.servingCount();
        String state = there + " of " + membership.expectedMembers()
                + " expected members are alive and in the ring after "
                + config.joinTimeout().toMillis() + " ms" + unknownHosts();
        List<String> refused = rejectionTexts();
        if (!refused.isEmpty()) {
            throw new JoinRejectedException(
                    "not admitted to cluster '" + config.cluster() + "': " + String.join("; ", refused) + "; " + state);
        }
        if (!wasMember) {
            throw new StoreException(state + "; asked " + config.seeds()
                    + ". Start the other members, or correct seeds or expectMembers.");
        }
        // A member that comes back serves what it has: the others may be the ones that are down.
        LOG.warn("{}; going on, since this member was in the ring before", state);
    }

    private String unknownHosts() {
        List<String> hosts = transport.unknownHosts();
        return hosts.isEmpty() ? "" : "; no address is known of " + String.join(", ", hosts);
    }

    private List<String> rejectionTexts() {
        synchronized (rejections) {
            List<String> texts = new ArrayList<>();
            rejections.forEach((address, rejection) -> texts.add(address + " refused: " + rejection.reason()));
            return texts;
        }
    }

    private void leave() {
        try {
            directoryHistory.close();
            rebuild.close();
        } finally {
            membership.close(this::depart);
        }
    }

    /** Closes what is still open when no lane runs any more: a task there took too long, or was dropped. */
    void departAtLast() {
        if (!left.isFired()) {
            depart();
        }
    }

    /** The others know that this member stops. */
    private void depart() {
        try {
            messenger.close();
            NodeStore opened = store;
            store = null;
            if (opened != null) {
                rebuild.noteStop(opened);
                directoryHistory.save(opened);
                briefings.save(opened);
                opened.close();
            }
        } finally {
            left.fire();
        }
    }

    private static MessengerLimits limits(KvConfig config) {
        MessengerLimits defaults = MessengerLimits.DEFAULT;
        return new MessengerLimits(
                config.inFlightPerPeerMax(),
                config.inFlightBytesPerPeerMax(),
                defaults.operationsMax(),
                defaults.peersMax(),
                defaults.frameBytesMax());
    }
}
