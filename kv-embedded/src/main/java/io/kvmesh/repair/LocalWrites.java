package io.kvmesh.repair;

import io.kvmesh.api.KvException;
import io.kvmesh.api.OverloadedException;
import io.kvmesh.api.StoreException;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.MapId;
import io.kvmesh.model.Mutation;
import io.kvmesh.model.Version;
import io.kvmesh.replica.PageMessages.KeyedCell;
import io.kvmesh.runtime.Signal;
import io.kvmesh.storage.WriteCallback;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** Writes cells of other members, as fast as the memtables take them. Stateless; for jobs. */
final class LocalWrites {
    /** After so long memtables that were full have room again. */
    private static final long OVERLOAD_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    /** How many cells are written at once: as few as leave no other writer waiting for long. */
    private static final int BATCH_CELLS = 100;

    private LocalWrites() {}

    /**
     * Writes all of them, and waits until they are in the log.
     *
     * @throws StoreException if they cannot be stored
     */
    static void write(RepairSeams seams, MapId map, List<KeyedCell> cells) {
        List<Batch> begun = new ArrayList<>();
        for (int from = 0; from < cells.size(); from += BATCH_CELLS) {
            List<KeyedCell> some = cells.subList(from, Math.min(cells.size(), from + BATCH_CELLS));
            Batch batch = new Batch();
            begin(seams, map, some, batch);
            while (batch.failure instanceof OverloadedException) {
                seams.jobs().pause(OVERLOAD_PAUSE_NANOS);
                batch = new Batch();
                begin(seams, map, some, batch);
            }
            begun.add(batch);
        }
        // Only now, so that the batches share a sync.
        for (Batch batch : begun) {
            seams.jobs().await(batch);
            KvException reason = batch.failure;
            if (reason != null) {
                throw new StoreException("what other members have cannot be stored: " + reason.getMessage(), reason);
            }
        }
    }

    /** Writes all of them at once, or none, without waiting. */
    static void begin(RepairSeams seams, MapId map, List<KeyedCell> cells, WriteCallback callback) {
        try {
            seams.replica()
                    .copyAll(
                            cells.stream()
                                    .map(cell -> new Mutation(map, cell.key(), cell.cell()))
                                    .toList(),
                            stalled -> repair(seams, stalled),
                            callback);
        } catch (KvException e) {
            callback.onFailed(e);
        }
    }

    /** Has the replicas agree on a key whose promise keeps a copy out. The next attempt to copy shows the result. */
    private static void repair(RepairSeams seams, Mutation stalled) {
        MapDescriptor map = seams.engine().map(stalled.map());
        if (map != null) {
            seams.settler().settle(map, stalled.key(), stalled.cell(), settled -> {});
        }
    }

    /** Fires with the engine's answer. */
    private static final class Batch extends Signal implements WriteCallback {
        volatile @Nullable KvException failure;

        @Override
        public void onWritten(@Nullable Version newer) {
            fire();
        }

        @Override
        public void onFailed(KvException reason) {
            failure = reason;
            fire();
        }
    }
}
