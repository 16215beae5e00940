package io.kvmesh.coordinator;

import io.kvmesh.coordinator.Operation.OpenOperations;
import io.kvmesh.hint.HintedHandoff;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.model.Cell;
import io.kvmesh.model.HybridClock;
import io.kvmesh.model.Key;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.MapId;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.Version;
import io.kvmesh.replica.KeyMessages;
import io.kvmesh.replica.KeyService;
import io.kvmesh.replica.PeerCall;
import io.kvmesh.replica.PeerCall.RingNews;
import io.kvmesh.replica.Replica;
import io.kvmesh.runtime.Blocking;
import io.kvmesh.runtime.Clock;
import io.kvmesh.runtime.RandomSource;
import io.kvmesh.runtime.Scheduler;
import io.kvmesh.storage.StorageEngine;
import io.kvmesh.transport.Messenger;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * What all operations of a member share. Immutable.
 *
 * @param view yields the newest view of the cluster, at the cost of a volatile read
 * @param replica this member as a replica, which it may be of any key
 * @param ringNews is told when a replica knows another state of the ring
 * @param paxosRepair null until the {@link Coordinator} has taken the context
 * @param handoff takes the writes that replicas miss; null if there is nobody to miss any
 * @param syncsWrites whether replicas sync their log before they answer a write
 */
public record CoordinatorContext(
        NodeId self,
        StorageEngine engine,
        Messenger messenger,
        Supplier<ClusterView> view,
        HybridClock stamps,
        Clock clock,
        Scheduler scheduler,
        Blocking blocking,
        Replica replica,
        RingNews ringNews,
        SlowReplicas slowReplicas,
        RandomSource random,
        BackgroundRepair backgroundRepair,
        SpeculativeDelay speculativeDelay,
        OpenOperations openOperations,
        CallSlots slots,
        FutureTimestamps futureTimestamps,
        @Nullable PaxosRepair paxosRepair,
        ReplicaPlans plans,
        KeyService keyService,
        FunctionScope functionScope,
        LongAdder readRepairs,
        long operationTimeoutNanos,
        @Nullable HintedHandoff handoff,
        boolean syncsWrites) {

    /** @param speculativeDelay after how long a read asks one more replica; empty for a delay that follows the reads */
    public CoordinatorContext(
            NodeId self,
            StorageEngine engine,
            Messenger messenger,
            Supplier<ClusterView> view,
            HybridClock stamps,
            Clock clock,
            Scheduler scheduler,
            Blocking blocking,
            Replica replica,
            RingNews ringNews,
            long operationTimeoutNanos,
            Optional<Duration> speculativeDelay) {
        this(
                self,
                engine,
                messenger,
                view,
                stamps,
                clock,
                scheduler,
                blocking,
                replica,
                ringNews,
                new SlowReplicas(),
                RandomSource.seeded(self.value()),
                new BackgroundRepair(RandomSource.seeded(self.value() + 1)),
                speculativeDelay
                        .map(delay -> SpeculativeDelay.fixed(delay.toNanos()))
                        .orElseGet(SpeculativeDelay::followingReads),
                new OpenOperations(),
                new CallSlots(clock, blocking, messenger.limits().peerMessagesMax(), operationTimeoutNanos),
                new FutureTimestamps(engine.generation(), operationTimeoutNanos),
                null,
                new ReplicaPlans(view),
                new KeyService(engine, stamps, scheduler, replica),
                new FunctionScope(),
                new LongAdder(),
                operationTimeoutNanos,
                null,
                false);
    }

    /** Whether there is no other member, and never will be one while the store is open. */
    public boolean isAlone() {
        return handoff == null && view.get().members().size() == 1;
    }

    /**
     * Whether the time of a value was over just now. Others may still see it, as their clocks go: it has to be deleted
     * before anybody is told that it is gone. A clock that is far ahead ends no value: replicas refuse its ballot.
     */
    boolean hasJustEnded(@Nullable Cell cell) {
        if (cell == null || cell.expiryMicros() == Cell.NEVER || isAlone()) {
            return false;
        }
        long overMicros = stamps.nowMicros() - cell.expiryMicros();
        return overMicros >= 0 && overMicros <= 2 * HybridClock.AHEAD_MICROS_MAX;
    }

    /** The cell if it has a value whose time is not over; else null. */
    @Nullable
    Cell living(@Nullable Cell cell) {
        return cell != null && cell.isLive(stamps.nowMicros()) ? cell : null;
    }

    /** A caller sees its own write, also where this member stores no copy of it. */
    void forgetRead(MapId map, Key key) {
        if (!isAlone()) {
            replica.cache().invalidate(map, key);
        }
    }

    /** Whether a member is known to speak a protocol version with tables and turns. */
    boolean knowsTables(NodeId member) {
        return member.equals(self) || messenger.versionWith(member) >= KeyMessages.TABLES_VERSION;
    }

    KeyMessages.Form formFor(NodeId replica) {
        return knowsTables(replica) ? KeyMessages.Form.VERSION_6 : KeyMessages.Form.VERSION_5;
    }

    /** The reason in the error of an operation that has reached its deadline. */
    String timeIsOver() {
        return "its time of " + operationTimeoutNanos / 1_000_000 + " ms is over";
    }

    /** A call to replicas of a map. A replica that lacks the map is sent its schema, and news of the ring are noted. */
    PeerCall newCall(MapDescriptor map, long deadlineNanos, PeerCall.Asker asker) {
        return new PeerCall(messenger, deadlineNanos, asker).teaching(map).telling(ringNews);
    }

    /** The targets of a plan, this member before all others, and last those that were slow of late. */
    List<NodeId> nearFirst(ReplicaPlan plan) {
        List<NodeId> ordered = new ArrayList<>(slowReplicas.ordered(plan.nearFirst(), clock.monotonicNanos()));
        if (ordered.remove(self)) {
            ordered.add(0, self);
        }
        return ordered;
    }

    /**
     * This stamp, or one just above a stored version that is not older, as after a clock was set back. For keys of
     * which no other member has a copy: nobody else can refuse a stamp from the future.
     */
    long stampAbove(@Nullable Version stored, long stampMicros) {
        if (stored == null || stored.timestampMicros() < stampMicros) {
            return stampMicros;
        }
        long aboveMicros = stored.timestampMicros() + 1;
        stamps.gave(aboveMicros);
        return aboveMicros;
    }

    /** The same with a place for hints, and another way of answering writes. */
    public CoordinatorContext with(@Nullable HintedHandoff newHandoff, boolean newSyncsWrites) {
        return with(view, paxosRepair, newHandoff, newSyncsWrites);
    }

    CoordinatorContext with(PaxosRepair repair) {
        return with(view, repair, handoff, syncsWrites);
    }

    /** The same for atomic maps: see {@link ClusterView#certain()}. */
    CoordinatorContext certain() {
        return with(() -> view.get().certain(), paxosRepair, handoff, syncsWrites);
    }

    private CoordinatorContext with(
            Supplier<ClusterView> newView,
            @Nullable PaxosRepair newRepair,
            @Nullable HintedHandoff newHandoff,
            boolean newSyncsWrites) {
        return new CoordinatorContext(
                self,
                engine,
                messenger,
                newView,
                stamps,
                clock,
                scheduler,
                blocking,
                replica,
                ringNews,
                slowReplicas,
                random,
                backgroundRepair,
                speculativeDelay,
                openOperations,
                slots,
                futureTimestamps,
                newRepair,
                plans,
                keyService,
                functionScope,
                readRepairs,
                operationTimeoutNanos,
                newHandoff,
                newSyncsWrites);
    }
}
