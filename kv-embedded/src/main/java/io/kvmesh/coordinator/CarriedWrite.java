package io.kvmesh.coordinator;

import io.kvmesh.codec.ByteWriter;
import io.kvmesh.model.NodeId;
import io.kvmesh.replica.PeerCall;
import io.kvmesh.transport.Verb;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;

/**
 * Brings a write to other data centres, once to each. Guarded by its own monitor, which is not held while something is
 * sent.
 *
 * <ol>
 *   <li>One replica there carries the write to the others, another one each time. The others answer through the
 *       carrier, whether or not they can be reached from here. Their budgets are held as for a direct write.
 *   <li>Replicas that do not answer for a while, or whose carrier failed, get the write directly. A replica that only
 *       the carrier reaches may still answer through it.
 *   <li>A silent carrier gets the write from one of the others, too, since only the way to it may be cut.
 * </ol>
 */
final class CarriedWrite {
    private final CoordinatorContext context;
    private final WriteRound round;
    private final PeerCall call;

    /** How long those are waited for to which the write is carried. */
    private final long patienceNanos;

    private final List<Crossing> crossings = new ArrayList<>(0);
    private long directNanos;

    /** Who carries the write to whom. */
    private record Crossing(NodeId carrier, List<NodeId> receivers) {}

    CarriedWrite(CoordinatorContext context, WriteRound round, PeerCall call) {
        this.context = context;
        this.round = round;
        this.call = call;

        this.patienceNanos = context.operationTimeoutNanos() / 4;
    }

    /** A carrier that failed may have passed nothing on. */
    void onUnanswered(NodeId replica) {
        takeCrossingOf(replica).forEach(this::sendDirectly);
    }

    void onTick(long nowNanos) {
        takeOverdue(nowNanos).forEach(this::goAround);
    }

    /** @param far the replicas of each data centre that has several */
    void crossAll(List<List<NodeId>> far, ByteWriter write) {
        long nowNanos = context.clock().monotonicNanos();
        int turn = context.slowReplicas().nextTurn();
        synchronized (this) {
            directNanos = nowNanos + patienceNanos;
        }
        for (List<NodeId> there : far) {
            List<NodeId> met =
                    there.stream().filter(context.messenger()::hasSession).toList();
            if (met.isEmpty()) {
                // Tells the round, too, that nobody there can be reached.
                there.forEach(replica -> call.ask(replica, write));
            } else {
                cross(there, context.slowReplicas().choose(met, turn, nowNanos), write);
            }
        }
    }

    private void cross(List<NodeId> there, NodeId carrier, ByteWriter write) {
        List<NodeId> receivers = new ArrayList<>(there.size());
        for (NodeId replica : there) {
            if (replica.equals(carrier)) {
                continue;
            }
            if (call.expect(replica, Verb.REPLICA_WRITE, write)) {
                receivers.add(replica);
            } else {
                // Tells the round, too, why it cannot be reached.
                call.ask(replica, write);
            }
        }
        if (receivers.isEmpty()) {
            call.ask(carrier, write);
            return;
        }
        add(new Crossing(carrier, receivers));
        call.ask(carrier, round.newCarriedWrite(receivers), write);
    }

    private synchronized void add(Crossing crossing) {
        crossings.add(crossing);
    }

    private synchronized List<Crossing> takeCrossingOf(NodeId carrier) {
        List<Crossing> taken = crossings.stream()
                .filter(each -> each.carrier().equals(carrier))
                .toList();
        crossings.removeAll(taken);
        return taken;
    }

    private synchronized List<Crossing> takeOverdue(long nowNanos) {
        if (crossings.isEmpty() || nowNanos - directNanos < 0) {
            return List.of();
        }
        List<Crossing> taken = List.copyOf(crossings);
        crossings.clear();
        return taken;
    }

    /** The carrier was silent, or those were to whom it carries. */
    private void goAround(Crossing crossing) {
        boolean stopped = round.pending().contains(crossing.carrier());
        List<NodeId> open = takeOpen(crossing, stopped, context.messenger()::hasSession);
        ByteWriter write = round.newWrite();
        for (NodeId receiver : open) {
            boolean carries = stopped
                    && receiver.equals(open.get(0))
                    && call.expect(crossing.carrier(), Verb.REPLICA_WRITE, write);
            call.ask(receiver, carries ? round.newCarriedWrite(List.of(crossing.carrier())) : write, write);
        }
    }

    private void sendDirectly(Crossing crossing) {
        List<NodeId> open = takeOpen(crossing, round.pending().contains(crossing.carrier()), receiver -> true);
        ByteWriter write = round.newWrite();
        open.forEach(receiver -> call.ask(receiver, write));
    }

    /**
     * Those that have not answered and are to get the write again; what they answer through the carrier is not awaited
     * any more.
     */
    private List<NodeId> takeOpen(Crossing crossing, boolean stopped, Predicate<NodeId> getsItAgain) {
        List<NodeId> open = new ArrayList<>(crossing.receivers());
        open.retainAll(round.pending());
        if (!open.isEmpty()) {
            // A carrier that answered has passed it on: then those that did not answer should carry nothing, either.
            List<NodeId> slow = stopped ? List.of(crossing.carrier()) : open;
            context.slowReplicas().mark(slow, context.clock().monotonicNanos());
        }
        open.removeIf(receiver -> !getsItAgain.test(receiver) || !call.stopExpecting(receiver, Verb.REPLICA_WRITE));
        if (!open.isEmpty()) {
            round.onSentAgain();
        }
        return open;
    }
}
