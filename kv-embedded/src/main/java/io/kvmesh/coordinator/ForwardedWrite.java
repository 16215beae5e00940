package io.kvmesh.coordinator;

import io.kvmesh.codec.ByteWriter;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.NodeId;
import io.kvmesh.replica.KeyMessages;
import io.kvmesh.replica.KeyRequest;
import io.kvmesh.replica.PeerCall;
import io.kvmesh.replica.ReplicaMessages;
import io.kvmesh.transport.Verb;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * Sends a write to other data centres, once to each. Guarded by its own monitor, which is not held while it sends.
 *
 * <ol>
 *   <li>One replica there forwards the write to the others, another one each time. The others reply through it, whether
 *       or not they can be reached from here. Their budgets are held as for a direct write.
 *   <li>Replicas that do not reply for a while, or whose forwarder failed, get the write directly. A replica that only
 *       the forwarder reaches may still reply through it.
 *   <li>A silent forwarder gets the write from one of the others too, since only the link to it may be cut.
 * </ol>
 */
final class ForwardedWrite {
    private final CoordinatorContext context;
    private final PeerCall call;
    private final MapDescriptor map;
    private final KeyRequest request;
    private final Consumer<NodeId> onResent;
    private final long directNanos;
    private final List<Route> routes = new ArrayList<>(0);
    private final Set<NodeId> answered = ConcurrentHashMap.newKeySet();

    /** @param form one that all replicas of the data centre are known to understand */
    private record Route(NodeId forwarder, List<NodeId> receivers, KeyMessages.Form form) {}

    /** @param onResent is told of each replica before it gets the write a second time */
    ForwardedWrite(
            CoordinatorContext context,
            PeerCall call,
            MapDescriptor map,
            KeyRequest request,
            Consumer<NodeId> onResent) {
        this.context = context;
        this.call = call;
        this.map = map;
        this.request = request;
        this.onResent = onResent;
        this.directNanos = context.clock().monotonicNanos() + context.operationTimeoutNanos() / 4;
    }

    /** @param far the replicas of each data centre that has several */
    void sendTo(List<List<NodeId>> far) {
        long nowNanos = context.clock().monotonicNanos();
        int turn = context.slowReplicas().nextTurn();
        for (List<NodeId> there : far) {
            KeyMessages.Form form = there.stream().allMatch(context::knowsTables)
                    ? KeyMessages.Form.VERSION_6
                    : KeyMessages.Form.VERSION_5;
            List<NodeId> connected =
                    there.stream().filter(context.messenger()::hasSession).toList();
            if (connected.isEmpty()) {
                // The messenger reports each of them as unreachable.
                there.forEach(replica -> call.ask(replica, direct(form)));
            } else {
                send(there, context.slowReplicas().choose(connected, turn, nowNanos), form);
            }
        }
    }

    private void send(List<NodeId> there, NodeId forwarder, KeyMessages.Form form) {
        ByteWriter write = direct(form);
        List<NodeId> receivers = new ArrayList<>(there.size());
        for (NodeId replica : there) {
            if (replica.equals(forwarder)) {
                continue;
            }
            if (call.expect(replica, Verb.REPLICA_WRITE, write)) {
                receivers.add(replica);
            } else {
                // The messenger reports why it cannot be reached.
                call.ask(replica, write);
            }
        }
        if (receivers.isEmpty()) {
            call.ask(forwarder, write);
            return;
        }
        add(new Route(forwarder, receivers, form));
        call.ask(forwarder, forwarding(receivers, form), write);
    }

    private ByteWriter direct(KeyMessages.Form form) {
        ByteWriter bytes = call.newRequest(Verb.REPLICA_WRITE, KeyMessages.requestBytes(request));
        KeyMessages.putRequest(bytes, map, request, form);
        return bytes;
    }

    private ByteWriter forwarding(List<NodeId> receivers, KeyMessages.Form form) {
        ByteWriter bytes = call.newRequest(
                Verb.CARRIED_WRITE,
                ReplicaMessages.receiversBytes(receivers.size()) + KeyMessages.requestBytes(request));
        ReplicaMessages.putReceivers(bytes, receivers);
        KeyMessages.putRequest(bytes, map, request, form);
        return bytes;
    }

    /** A replica has replied, or has failed. */
    void onAnswered(NodeId replica) {
        answered.add(replica);
    }

    /** A forwarder that failed may have forwarded nothing. */
    void onUnreachable(NodeId replica) {
        for (Route route : take(route -> route.forwarder().equals(replica))) {
            List<NodeId> open = takeOpen(route, receiver -> true);
            ByteWriter write = direct(route.form());
            open.forEach(receiver -> call.ask(receiver, write));
        }
    }

    void onTick(long nowNanos) {
        if (nowNanos - directNanos >= 0) {
            take(route -> true).forEach(this::goAround);
        }
    }

    private synchronized void add(Route route) {
        routes.add(route);
    }

    private synchronized List<Route> take(Predicate<Route> wanted) {
        List<Route> taken = routes.stream().filter(wanted).toList();
        routes.removeAll(taken);
        return taken;
    }

    /** The forwarder was silent, or its receivers were. */
    private void goAround(Route route) {
        boolean isSilent = !answered.contains(route.forwarder());
        List<NodeId> open = takeOpen(route, context.messenger()::hasSession);
        ByteWriter write = direct(route.form());
        for (NodeId receiver : open) {
            boolean forwards = isSilent
                    && receiver.equals(open.get(0))
                    && call.expect(route.forwarder(), Verb.REPLICA_WRITE, write);
            if (forwards) {
                onResent.accept(route.forwarder());
            }
            call.ask(receiver, forwards ? forwarding(List.of(route.forwarder()), route.form()) : write, write);
        }
    }

    /** The receivers that are to get the write again. Their replies through the forwarder are no longer awaited. */
    private List<NodeId> takeOpen(Route route, Predicate<NodeId> getsItAgain) {
        List<NodeId> open = new ArrayList<>(route.receivers());
        open.removeAll(answered);
        if (!open.isEmpty()) {
            // A forwarder that has replied has also forwarded, so the silent receivers are the slow ones.
            List<NodeId> slow = answered.contains(route.forwarder()) ? open : List.of(route.forwarder());
            context.slowReplicas().mark(slow, context.clock().monotonicNanos());
        }
        open.removeIf(receiver -> !getsItAgain.test(receiver) || !call.stopExpecting(receiver, Verb.REPLICA_WRITE));
        open.forEach(onResent);
        return open;
    }
}
