package io.kvmesh.metadata;

import io.kvmesh.api.CorruptDataException;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.MapId;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.SiblingCells;

/**
 * A write that a replica missed, kept for it by another member. Immutable.
 *
 * @param id given by the store, ascending in the order in which hints were added
 * @param target the replica that missed it
 * @param createdMicros when the write was made, in wall time: a hint expires by its age
 * @param decided whether a majority of the replicas has the write: then the target takes it whatever it has promised
 * @param hasSiblings of a hint that is being added: whether its target joins cells, so that a newer version does not
 *     make an older one useless. It is not stored
 */
public record Hint(
        long id,
        NodeId target,
        MapId map,
        Key key,
        Cell cell,
        long createdMicros,
        boolean decided,
        boolean hasSiblings) {
    /**
     * The target of a hint that is the only copy of an acknowledged write. It is no member, so the hint goes to all
     * replicas of its key.
     */
    public static final NodeId ALL_REPLICAS = new NodeId(0);

    /** With so many of the latest hints of its key a hint with siblings is compared. */
    public static final int SIBLINGS_COMPARED_MAX = 8;

    /** The identity of a hint that is in no store yet. */
    public static final long NO_ID = 0;

    public Hint(long id, NodeId target, MapId map, Key key, Cell cell, long createdMicros, boolean decided) {
        this(id, target, map, key, cell, createdMicros, decided, false);
    }

    /** The hint of a write that a majority has. */
    public Hint(long id, NodeId target, MapId map, Key key, Cell cell, long createdMicros) {
        this(id, target, map, key, cell, createdMicros, true);
    }

    /** What a hint counts beyond its key and value. */
    private static final int OVERHEAD_BYTES = 64;

    /** A hint that is in no store yet. */
    public static Hint of(NodeId target, MapId map, Key key, Cell cell, long createdMicros, boolean decided) {
        return new Hint(NO_ID, target, map, key, cell, createdMicros, decided);
    }

    /** A hint of a map with siblings that is in no store yet. */
    public static Hint ofSiblings(NodeId target, MapId map, Key key, Cell cell, long createdMicros) {
        return new Hint(NO_ID, target, map, key, cell, createdMicros, true, true);
    }

    /** Whether this hint with siblings has all that an earlier hint of its key would bring. */
    public boolean includes(Hint earlier) {
        try {
            return SiblingCells.join(earlier.cell, cell).equals(cell);
        } catch (CorruptDataException e) {
            // Both hints stay, and the target reports the one that it cannot read.
            return false;
        }
    }

    /** What it counts against the bounds of bytes. */
    public long bytes() {
        return (long) OVERHEAD_BYTES + key.length() + (cell.isTombstone() ? 0 : cell.value().length);
    }

    public Hint withId(long newId) {
        return new Hint(newId, target, map, key, cell, createdMicros, decided);
    }
}
