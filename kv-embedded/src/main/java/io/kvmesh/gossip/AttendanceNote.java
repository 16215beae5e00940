package io.kvmesh.gossip;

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
 * @param apart whether it may have acknowledged writes that no quorum of the agreed ring has
 * @param epoch the state of the ring that {@code owed} is about
 * @param owed the members that it has still to brief under that state
 */
public record AttendanceNote(boolean ready, boolean stopping, boolean apart, RingEpoch epoch, List<NodeId> owed) {
    public static final AttendanceNote NONE = new AttendanceNote(false, false, false, RingEpoch.NONE, List.of());

    private static final int READY = 1;
    private static final int STOPPING = 2;
    private static final int APART = 4;

    public byte[] encode() {
        ByteWriter writer =
                new ByteWriter(32).putByte((ready ? READY : 0) | (stopping ? STOPPING : 0) | (apart ? APART : 0));
        writer.putLong(epoch.lineage()).putLong(epoch.number());
        writer.putInt(owed.size());
        owed.forEach(node -> writer.putLong(node.value()));
        return writer.toBytes();
    }

    /** @throws io.kvmesh.codec.MalformedBytesException if that is no note */
    static AttendanceNote decode(byte[] bytes) {
        ByteReader reader = new ByteReader(bytes);
        int flags = reader.readUnsignedByte();
        RingEpoch epoch = new RingEpoch(reader.readLong(), reader.readLong());
        List<NodeId> owed = new ArrayList<>();
        for (int left = reader.readCount(Long.BYTES); left > 0; left--) {
            owed.add(new NodeId(reader.readLong()));
        }
        return new AttendanceNote(
                (flags & READY) != 0, (flags & STOPPING) != 0, (flags & APART) != 0, epoch, List.copyOf(owed));
    }
}
