package io.kvmesh.coordinator;

import io.kvmesh.api.ConsistencyLevel;
import io.kvmesh.api.KvException;
import io.kvmesh.api.OverloadedException;
import io.kvmesh.api.ReadTimeoutException;
import io.kvmesh.api.UnavailableException;
import io.kvmesh.hint.HintedHandoff;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.metrics.MetricList;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.KeyOfMap;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.SiblingChange;
import io.kvmesh.model.SiblingKind;
import io.kvmesh.replica.RingFence;
import io.kvmesh.replica.SiblingService;
import io.kvmesh.replica.SiblingWrite;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads and writes the keys of maps with siblings. Thread-safe; all calls block, and may read the disk.
 *
 * <ol>
 *   <li>A replica gives a write its dot and stores it: this member, if it is one.
 *   <li>Otherwise a read finds a replica that answers, and the write is forwarded to it. A forwarded write cannot be
 *       repeated, so it must not go to a replica that is cut off and not suspected yet.
 *   <li>If no replica answers, the write is <em>detached</em>: it gets an actor of its own, and is kept as hints.
 *   <li>The whole cell goes to the other replicas, which join it with theirs.
 * </ol>
 */
public final class SiblingCoordinator {
    private static final Logger LOG = LoggerFactory.getLogger(SiblingCoordinator.class);

    private final Coordinator coordinator;
    private final CoordinatorContext context;
    private final SiblingService replica;
    private final DetachedWrites detached;
    private final LongAdder conflicts = new LongAdder();
    private final LongAdder writesBelowQuorum = new LongAdder();
    private final LongAdder detachedWrites = new LongAdder();
    private final LongAdder refusedWrites = new LongAdder();

    /** Takes over the verb of these maps. {@code random} differs in each run of the member. */
    public SiblingCoordinator(Coordinator coordinator, LongSupplier random) {
        this.coordinator = coordinator;
        this.context = coordinator.context();
        this.replica = new SiblingService(
                context.engine(), context.replica().fence(), context.stamps(), context.scheduler(), random);
        this.detached = new DetachedWrites(context, random);
        replica.register(context.messenger());
    }

    /** A read has returned several siblings to its caller. */
    public void countConflict() {
        conflicts.increment();
    }

    public void report(MetricList to) {
        to.counter("sibling_conflicts_total", "Reads that returned more than one sibling.")
                .add(conflicts.doubleValue());
        to.counter("sibling_writes_below_quorum_total", "Writes to maps with siblings that returned without a quorum.")
                .add(writesBelowQuorum.doubleValue());
        to.counter("sibling_writes_detached_total", "Writes to maps with siblings that reached no replica.")
                .add(detachedWrites.doubleValue());
        to.counter("sibling_writes_refused_total", "Writes that would have made too many siblings or too large a key.")
                .add(refusedWrites.doubleValue());
    }

    /** The wall time by which cells expire. */
    public long nowMicros() {
        return context.stamps().nowMicros();
    }

    /** The join of the replicas' cells, which may be a tombstone or expired. */
    public @Nullable Cell read(MapDescriptor map, Key key, SiblingLevel level) {
        coordinator.hotKeys().count(map.id(), key, 1);
        return inTurn(() -> SiblingRead.read(SiblingCall.of(context, map, key, level), List.of()))
                .cell();
    }

    /** For a scan that finds different versions of a key. */
    static @Nullable Cell readDoubtful(CoordinatorContext context, MapDescriptor map, Key key, ConsistencyLevel level) {
        return SiblingRead.read(SiblingCall.of(context, map, key, SiblingLevel.strict(level)), List.of())
                .cell();
    }

    /** As {@link #read}, for a write that goes on without it; null also if no replica answers soon. */
    public @Nullable Cell readIfReachable(MapDescriptor map, Key key, ConsistencyLevel level) {
        return inTurn(() -> tryRead(SiblingCall.of(context, map, key, SiblingLevel.lenient(level)), level, List.of()))
                .cell();
    }

    /**
     * See {@link SiblingWrite} for the arguments.
     *
     * @throws IllegalArgumentException if the write breaks a limit
     */
    public void write(
            MapDescriptor map,
            Key key,
            SiblingKind kind,
            SiblingChange change,
            @Nullable Cell read,
            long timeToLiveMicros,
            SiblingLevel level) {
        SiblingWrite write = new SiblingWrite(kind, change, read, timeToLiveMicros);
        coordinator.hotKeys().count(map.id(), key, 1);
        boolean hasQuorum;
        try {
            hasQuorum = inTurn(() -> write(SiblingCall.of(context, map, key, level), write));
        } catch (IllegalArgumentException e) {
            refusedWrites.increment();
            throw e;
        }
        if (!hasQuorum) {
            writesBelowQuorum.increment();
        }
        if (!hasQuorum || !level.level().isMajority()) {
            coordinator.noteLooseWrite();
        }
    }

    private <T> T inTurn(Supplier<T> call) {
        return coordinator.isAlone() ? call.get() : context.slots().inTurn(1, call);
    }

    /** Returns whether a quorum has the write. */
    private boolean write(SiblingCall call, SiblingWrite write) {
        List<NodeId> refusing = new ArrayList<>(0);
        KvException refusal = null;
        while (true) {
            ClusterView view = context.view().get();
            requirePossible(call, view);
            NodeId author = chooseAuthor(call, view, refusing);
            if (author == null) {
                return writeDetached(call, write, refusal);
            }
            SiblingDotRequest request = new SiblingDotRequest(call, view, author);
            Cell cell = null;
            try {
                request.start(write, replica);
                cell = Objects.requireNonNull(request.await());
            } catch (KvException e) {
                if (e.outcome() == KvException.Outcome.UNKNOWN || coordinator.isAlone()) {
                    throw e;
                } else if (!request.metOtherRing() || !call.pauseForRing(call.lateNanos())) {
                    refusing.add(author);
                    refusal = e;
                }
            }
            if (cell != null) {
                return SiblingReplication.replicate(call.next(), cell, author);
            }
        }
    }

    private static void requirePossible(SiblingCall call, ClusterView view) {
        if (!call.level().isLenient()) {
            ReplicaPlan plan = SiblingReplication.planOf(call, view);
            if (!plan.isPossible()) {
                throw plan.unavailable("write");
            }
        }
    }

    /** Null if no replica is left that answers. */
    private @Nullable NodeId chooseAuthor(SiblingCall call, ClusterView view, List<NodeId> refusing) {
        int partition = call.key().partition();
        NodeId own = view.holds(partition) && !refusing.contains(context.self()) ? context.self() : null;
        // A copy that is not fit for reads may have values that were replaced long ago, and a write would spread them.
        if (own != null
                && context.replica().fence().admitRead(partition, view.epoch()) != RingFence.Verdict.REBUILDING) {
            return own;
        }
        List<NodeId> answered =
                tryRead(call, ConsistencyLevel.LOCAL_ONE, refusing).answered();
        return answered.isEmpty() ? own : answered.get(0);
    }

    private static SiblingRead.Found tryRead(SiblingCall call, ConsistencyLevel level, List<NodeId> excluded) {
        try {
            return SiblingRead.read(call.brief(SiblingLevel.lenient(level)), excluded);
        } catch (UnavailableException | ReadTimeoutException e) {
            if (e.getCause() instanceof InterruptedException) {
                OverloadedException interrupted = new OverloadedException(e.getMessage() + ". Nothing was written.");
                interrupted.initCause(e);
                throw interrupted;
            }
            LOG.debug("A write goes on although no replica has answered", e);
            return new SiblingRead.Found(null, List.of());
        }
    }

    /** @param refusal why the last replica that answered did not take the write; null if none has answered */
    private boolean writeDetached(SiblingCall call, SiblingWrite write, @Nullable KvException refusal) {
        HintedHandoff handoff = context.handoff();
        boolean mayHint = handoff != null
                && !handoff.ownStandIn().isEmpty()
                && call.level().mode() != SiblingLevel.Mode.STRICT;
        if (refusal != null && !(mayHint && refusal instanceof UnavailableException)) {
            throw refusal;
        } else if (!mayHint) {
            throw new UnavailableException(call.describe() + " was not written: no replica answers, and "
                    + (call.level().isLenient() ? "this member keeps no hints" : "its level needs one")
                    + ". Nothing was done; retry.");
        }
        Cell cell;
        try {
            cell = detached.cellOf(new KeyOfMap(call.map().id(), call.key()), write);
        } catch (IllegalArgumentException e) {
            throw SiblingDotRequest.invalid(call, String.valueOf(e.getMessage()));
        }
        detachedWrites.increment();
        return SiblingReplication.replicate(call.next(), cell, null);
    }
}
