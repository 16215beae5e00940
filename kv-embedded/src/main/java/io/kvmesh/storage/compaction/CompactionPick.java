package io.kvmesh.storage.compaction;

import java.util.List;

/**
 * Tables to be merged. Immutable.
 *
 * @param tableIds in ascending order
 */
public record CompactionPick(Reason reason, List<Long> tableIds) {

    public CompactionPick {
        tableIds = tableIds.stream().sorted().toList();
    }

    /** Why these. */
    public enum Reason {
        /** All in them was cleared. They are not read. */
        CLEARED,
        /** Nothing in it is alive, and it hides nothing of other tables; if of memory neither, it is not read. */
        EXPIRED,
        /** Too many tables of a level overlap. */
        OVERLAP,
        /** The window has passed, and is kept in one run. */
        WINDOW,
        /** Too much of a table can be dropped. */
        DROPPABLE,
        /** Deletions in some of them hide much of the others. */
        DELETED,
        /** Somebody has asked for it. */
        ASKED,
        /** It has partitions that are given up. */
        DROPPED
    }
}
