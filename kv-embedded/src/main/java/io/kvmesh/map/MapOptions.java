package io.kvmesh.map;

import io.kvmesh.api.ConsistencyLevel;
import io.kvmesh.api.MapSpec;
import io.kvmesh.codec.ByteReader;
import io.kvmesh.codec.ByteWriter;
import io.kvmesh.codec.MalformedBytesException;
import io.kvmesh.codec.TypeSignature;
import io.kvmesh.index.IndexDefinition;
import io.kvmesh.map.MapAgreements.Agreement;
import io.kvmesh.model.Cell;
import io.kvmesh.model.MapDescriptor;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * What all members know of one map beyond its {@link Agreement}: a value of the system map {@code kv.options}, under
 * the map's stored name. Immutable. Its bytes are in docs/formats/indexes.md.
 */
public final class MapOptions {
    /**
     * {@code kv.options} is stored as a second life of {@code kv.maps}. Earlier releases hide every life of that map
     * from their users, and read only the first.
     */
    public static final MapSpec<String, byte[]> SPEC = MapSpec.of(MapAgreements.NAME, String.class, byte[].class)
            .withConsistency(ConsistencyLevel.QUORUM, ConsistencyLevel.QUORUM)
            .withSloppyQuorum(false);

    public static final Agreement AGREEMENT =
            new Agreement(2, false, "string.1", "bytes.1", TypeSignature.UNKNOWN, Cell.NEVER, Cell.NEVER, false);

    public static final MapDescriptor MAP = AGREEMENT.descriptor(SPEC.name());

    /** Of the options of one map. */
    public static final int BYTES_MAX = 64 << 10;

    private static final int INDEX = 1;

    private final List<IndexDefinition> indexes;

    /** The items of later releases, with their tags and sizes. They are written back as they are. */
    private final byte[] unknownItems;

    private MapOptions(List<IndexDefinition> indexes, byte[] unknownItems) {
        this.indexes = List.copyOf(indexes);
        this.unknownItems = unknownItems;
    }

    /**
     * @param bytes null for a map without options
     * @throws MalformedBytesException if the bytes are no options
     */
    static MapOptions of(byte @Nullable [] bytes) {
        ByteReader in = new ByteReader(bytes == null ? new byte[0] : bytes);
        List<IndexDefinition> indexes = new ArrayList<>();
        ByteWriter unknown = new ByteWriter(0);
        while (in.remaining() > 0) {
            int tag = in.readUnsignedByte();
            byte[] body = in.readSizedBytes();
            if (tag == INDEX) {
                indexes.add(IndexDefinition.of(body));
            } else {
                unknown.putByte(tag).putSizedBytes(body);
            }
        }
        return new MapOptions(indexes, unknown.toBytes());
    }

    /** The oldest first. */
    List<IndexDefinition> indexes() {
        return indexes;
    }

    MapOptions withIndexes(List<IndexDefinition> newIndexes) {
        return new MapOptions(newIndexes, unknownItems);
    }

    /** Null if there is nothing to store. */
    byte @Nullable [] bytes() {
        ByteWriter out = new ByteWriter(128);
        indexes.forEach(index -> out.putByte(INDEX).putSizedBytes(index.bytes()));
        out.putBytes(unknownItems);
        return out.length() == 0 ? null : out.toBytes();
    }
}
