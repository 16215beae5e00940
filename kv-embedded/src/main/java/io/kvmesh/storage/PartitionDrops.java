package io.kvmesh.storage;

import io.kvmesh.api.StoreException;
import io.kvmesh.api.StoreReadOnlyException;
import java.io.IOException;
import java.util.BitSet;
import java.util.OptionalLong;
import java.util.concurrent.locks.ReentrantLock;

/** Removes whole partitions from all maps of an engine, table by table. Thread-safe. */
public final class PartitionDrops {
    private final int partitionCount;
    private final Rewrites rewrites;
    private final Clearings clearings;
    private final ReentrantLock appendLock;
    private final Damages damages;
    private final Runnable flush;
    private final Runnable ensureOpen;

    /**
     * Follows each drop that finds something to remove. Until such a drop is complete, a key can show a cell that a
     * removed table had superseded. After a crash, neither end is reported.
     */
    public interface Listener {
        /** Called before the first table changes. If this throws, the drop fails and has removed nothing. */
        default void beforeDrop() {}

        /** Nothing is left of the partitions. Must not throw. */
        default void onDropComplete() {}

        /** The drop has failed or was stopped, and superseded cells may stay. Must not throw. */
        default void onDropInterrupted() {}
    }

    /** @param flush writes memtables to tables, and returns when that is done */
    PartitionDrops(int partitionCount, StorageOpening opening, Damages damages, Runnable flush, Runnable ensureOpen) {
        this.partitionCount = partitionCount;
        this.rewrites = opening.rewrites;
        this.clearings = opening.clearings;
        this.appendLock = opening.appendLock;
        this.damages = damages;
        this.flush = flush;
        this.ensureOpen = ensureOpen;
    }

    /** Sets the one listener, before the first drop. */
    public void listen(Listener listener) {
        rewrites.listen(listener);
    }

    /** As {@link #dropPartitions(BitSet)}, of the partitions from a first to a last one. */
    public void dropPartitions(int first, int last) {
        if (first < 0 || first > last || last >= partitionCount) {
            throw new IllegalArgumentException("partitions " + first + " to " + last + " are not a range of the "
                    + partitionCount + " partitions");
        }
        BitSet range = new BitSet();
        range.set(first, last + 1);
        dropPartitions(range);
    }

    /**
     * Removes all that is stored of some partitions, of all maps, and returns when that is durable. Takes as long as
     * rewriting the tables that have other partitions, too; {@link #dropSome} leaves room for other work. The caller
     * must prevent writes to these partitions meanwhile; what is written to them afterwards is kept. One that
     * fails, or is cut short by a crash, may have removed some of it, and is to be repeated. Damage is no obstacle:
     * what of it was in these partitions is forgotten, and of the others nothing is answered that it may hide, as
     * before, until it is repaired.
     *
     * @throws StoreException if that fails
     * @throws StoreReadOnlyException if the disk failed, now or before
     */
    public void dropPartitions(BitSet partitions) {
        while (dropSome(partitions).isPresent()) {
            ensureOpen.run();
        }
    }

    /**
     * Does a part of {@link #dropPartitions(BitSet)}, so that other work of a thread comes between.
     *
     * @return how many nanoseconds to wait at least before this is called again with the same partitions; empty when
     *     nothing is stored of them any more
     * @throws StoreException if that fails; then it begins again
     */
    public OptionalLong dropSome(BitSet partitions) {
        return dropSome(partitions, new DroppedPartitions(partitions, partitionCount));
    }

    /**
     * As {@link #dropSome}, but maps with siblings keep their cells that are younger than gc grace. Such a cell may be
     * the only copy of an acknowledged write, and no replica has forgotten a removal that follows it.
     */
    public OptionalLong dropSomeStale(BitSet partitions) {
        return dropSome(partitions, new DroppedPartitions(partitions, partitionCount).sparingRecentSiblings());
    }

    private OptionalLong dropSome(BitSet partitions, DroppedPartitions dropped) {
        ensureOpen.run();
        if (partitions.isEmpty() || partitions.length() > partitionCount) {
            throw new IllegalArgumentException(
                    "partitions " + partitions + " are not some of the " + partitionCount + " partitions");
        }
        if (!rewrites.isDropping(dropped)) {
            flush.run();
        }
        try {
            OptionalLong pauseNanos = rewrites.dropSome(dropped);
            if (pauseNanos.isEmpty()) {
                damages.forget(dropped);
                forgetClearings(dropped);
            }
            return pauseNanos;
        } catch (IOException e) {
            throw new StoreException("dropping partitions " + partitions + " failed: " + e, e);
        }
    }

    /** Partitions of which {@link #dropSome} has removed a part keep the rest. */
    public void stopDropping() {
        rewrites.stopDropping();
    }

    private void forgetClearings(DroppedPartitions dropped) {
        appendLock.lock();
        try {
            clearings.forget(dropped);
        } finally {
            appendLock.unlock();
        }
    }
}
