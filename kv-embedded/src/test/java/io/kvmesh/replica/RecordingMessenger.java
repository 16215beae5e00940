package io.kvmesh.replica;

import io.kvmesh.api.OverloadedException;
import io.kvmesh.codec.ByteReader;
import io.kvmesh.codec.ByteWriter;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.replica.ReplicaMessages.ReplyStatus;
import io.kvmesh.transport.Messenger;
import io.kvmesh.transport.Messenger.ReplyHandler;
import io.kvmesh.transport.Messenger.RequestHandler;
import io.kvmesh.transport.Verb;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.atomic.AtomicLong;

/** Keeps who awaits replies and what is sent to whom; the test gives the replies. Safe for any thread. */
public final class RecordingMessenger implements Messenger {
    private final AtomicLong correlations = new AtomicLong();
    private final SortedMap<Long, ReplyHandler> waiting = new ConcurrentSkipListMap<>();
    private final Set<NodeId> expected = new ConcurrentSkipListSet<>();
    private final Set<NodeId> unreachable = new ConcurrentSkipListSet<>();
    private final Set<NodeId> unmet = new ConcurrentSkipListSet<>();
    private final ConcurrentLinkedQueue<Sent> sent = new ConcurrentLinkedQueue<>();
    private volatile boolean full;

    /** One request. Its payload is not changed. */
    public static final class Sent {
        private final NodeId to;
        private final byte[] frame;

        private Sent(NodeId to, byte[] frame) {
            this.to = to;
            this.frame = frame;
        }

        public NodeId to() {
            return to;
        }

        public Verb verb() {
            return Objects.requireNonNull(Verb.ofCode(frame[0]));
        }

        /** Without the frame's header. */
        public byte[] payload() {
            return Arrays.copyOfRange(frame, 1, frame.length);
        }
    }

    /** The payload of a reply. */
    public static ByteReader reply(ReplyStatus status, byte... rest) {
        return new ByteReader(new ByteWriter(1 + rest.length)
                .putByte(status.code())
                .putBytes(rest)
                .toBytes());
    }

    public static ByteReader refusal(Refusal refusal, String text) {
        ByteWriter reply = new ByteWriter(16 + text.length());
        ReplicaMessages.putRefusal(reply, refusal, text);
        return new ByteReader(reply.toBytes());
    }

    /** The reply of a replica that knows another state of the ring. */
    public static ByteReader refusalByRing(Refusal refusal, RingEpoch known) {
        ByteWriter reply = new ByteWriter(32);
        ReplicaMessages.putRingRefusal(reply, refusal, "no", known);
        return new ByteReader(reply.toBytes());
    }

    /** What was sent since the last call. */
    public List<Sent> takeSent() {
        List<Sent> taken = new ArrayList<>();
        for (Sent each = sent.poll(); each != null; each = sent.poll()) {
            taken.add(each);
        }
        return taken;
    }

    /** Those that await replies, the oldest first. */
    public List<ReplyHandler> waiting() {
        return List.copyOf(waiting.values());
    }

    /** No further operation may await replies from now on. */
    public void setFull() {
        full = true;
    }

    @Override
    public long begin(ReplyHandler handler, long deadlineNanos) {
        if (full) {
            throw new OverloadedException("too many operations await replies");
        }
        long correlation = correlations.incrementAndGet();
        waiting.put(correlation, handler);
        return correlation;
    }

    @Override
    public void end(long correlation) {
        waiting.remove(correlation);
    }

    @Override
    public ByteWriter newRequest(Verb verb, long correlation, long deadlineNanos, int payloadBytes) {
        return new ByteWriter(1 + payloadBytes).putByte(verb.code());
    }

    @Override
    public void send(NodeId to, ByteWriter request) {
        sent.add(new Sent(to, request.toBytes()));
    }

    /** Expects answers of all peers but the unreachable ones. */
    @Override
    public boolean expect(NodeId from, Verb verb, long correlation, int frameBytes) {
        return !unreachable.contains(from) && expected.add(from);
    }

    @Override
    public boolean stopExpecting(NodeId from, Verb verb, long correlation) {
        return expected.remove(from);
    }

    /** Nothing can be expected of this peer from now on. */
    public void setUnreachable(NodeId peer) {
        unreachable.add(peer);
    }

    /** An answer of this peer is not expected any more, since it came. */
    public void answered(NodeId peer) {
        expected.remove(peer);
    }

    @Override
    public void handle(Verb verb, RequestHandler handler) {}

    @Override
    public void sendOneWay(NodeId to, Verb verb, byte[] payload) {}

    /** This peer can be reached through others only from now on. */
    public void endSession(NodeId peer) {
        unmet.add(peer);
    }

    @Override
    public boolean hasSession(NodeId peer) {
        return !unmet.contains(peer);
    }
}
