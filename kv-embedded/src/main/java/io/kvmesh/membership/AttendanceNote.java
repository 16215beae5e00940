package io.kvmesh.membership;

import io.kvmesh.codec.ByteReader;
import io.kvmesh.codec.ByteWriter;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import java.util.ArrayList;
import java.util.List;

/**
 * What a member tells by gossip about its part in who counts. Immutable.
 *
 * @param ready whether it is open, and has all that it ever acknowledged
 * @param stopping whether it is being closed
 * @param apart see {@link Solitude#isApart()}
 * @param epoch the state of the ring that {@code owed} is about
 * @param owed the members that it has still to brief under that state
 */
record AttendanceNote(boolean ready, boolean stopping, boolean apart, RingEpoch epoch, List<NodeId> owed) {
    static final AttendanceNote NONE = new AttendanceNote(false, false, false, RingEpoch.NONE, List.of());

    private static final int READY = 1;
    private static final int STOPPING = 2;
    private static final int APART = 4;

    byte[] encode() {
        ByteWriter writer =
                new ByteWriter(32).putByte((ready ? READY : 0) | (stopping ? STOPPING : 0) | (apart ? APART : 0));
        RingCodec.putEpoch(writer, epoch);
        writer.putInt(owed.size());
        owed.forEach(node -> writer.putLong(node.value()));
        return writer.toBytes();
    }

    /** @throws io.kvmesh.codec.MalformedBytesException if that is no note */
    static AttendanceNote decode(byte[] bytes) {
        ByteReader reader = new ByteReader(bytes);
        int flags = reader.readUnsignedByte();
        RingEpoch epoch = RingCodec.readEpoch(reader);
        List<NodeId> owed = new ArrayList<>();
        for (int left = reader.readCount(Long.BYTES); left > 0; left--) {
            owed.add(new NodeId(reader.readLong()));
        }
        return new AttendanceNote(
                (flags & READY) != 0, (flags & STOPPING) != 0, (flags & APART) != 0, epoch, List.copyOf(owed));
    }
}
