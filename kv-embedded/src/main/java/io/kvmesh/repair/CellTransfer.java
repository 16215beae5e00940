package io.kvmesh.repair;

import io.kvmesh.codec.ByteReader;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.MapId;
import io.kvmesh.model.NodeId;
import io.kvmesh.replica.PageMessages.KeyedCell;
import io.kvmesh.replica.ReplicaMessages;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;

/**
 * Moves cells between this member and others: fetches what they have, pushes what this one has. Used by one job. What
 * is moved is written like any other cell, so the newest stays whatever comes in which order.
 */
final class CellTransfer {
    private final RepairSeams seams;
    private final MapId map;
    private final MovedCells moved;
    private final Question.Patience patience;

    /** @param moved counts what this moves */
    CellTransfer(RepairSeams seams, MapId map, MovedCells moved, Question.Patience patience) {
        this.patience = patience;
        this.seams = seams;
        this.map = map;
        this.moved = moved;
    }

    /**
     * Takes over the cells of some keys from a member; {@code keys} is used up.
     *
     * @param isInDoubt see {@link RepairSeams#settle}
     */
    void fetch(NodeId from, List<Key> keys, Predicate<KeyedCell> isInDoubt) {
        while (!keys.isEmpty()) {
            List<Key> asked = new ArrayList<>(keys.subList(0, countUpTo(keys, MerkleMessages.PAGE_BYTES_MAX)));
            int askedCount = asked.size();
            List<KeyedCell> cells = Question.compare(
                    seams,
                    from,
                    patience,
                    MerkleMessages.cells(map, asked),
                    reply -> MerkleMessages.readFound(reply, asked));
            keys.subList(0, askedCount - asked.size()).clear();
            seams.settle(map, cells.stream().filter(isInDoubt).toList());
            LocalWrites.write(seams, map, cells);
            moved.fetched += cells.size();
            seams.pay(cells.stream().mapToLong(CellTransfer::bytesOf).sum());
        }
    }

    private static int countUpTo(List<Key> keys, int bytesMax) {
        int count = 0;
        for (long bytes = 0; count < Math.min(keys.size(), MerkleMessages.KEYS_MAX) && bytes < bytesMax; count++) {
            bytes += keys.get(count).length();
        }
        return count;
    }

    /**
     * Sends what this member has of some keys to another one.
     *
     * @param keys what may have to go there; it is used up
     * @param isWanted decides when the present cell was read
     */
    void push(NodeId to, List<Key> keys, Predicate<KeyedCell> isWanted, Predicate<KeyedCell> isInDoubt) {
        while (!keys.isEmpty()) {
            List<KeyedCell> batch = new ArrayList<>();
            long bytes = 0;
            int taken = 0;
            while (taken < Math.min(keys.size(), MerkleMessages.KEYS_MAX) && bytes < MerkleMessages.PAGE_BYTES_MAX) {
                Key key = keys.get(taken++);
                Cell cell = seams.engine().read(map, key);
                KeyedCell present = cell == null ? null : new KeyedCell(key, cell);
                if (present != null && isWanted.test(present)) {
                    batch.add(present);
                    bytes += bytesOf(present);
                }
            }
            keys.subList(0, taken).clear();
            if (!batch.isEmpty()) {
                seams.settle(map, batch.stream().filter(isInDoubt).toList());
                Question.compare(seams, to, patience, MerkleMessages.push(map, batch), ByteReader::remaining);
                moved.pushed += batch.size();
                seams.pay(bytes);
            }
        }
    }

    private static long bytesOf(KeyedCell each) {
        return 4L + each.key().length() + ReplicaMessages.cellBytes(each.cell());
    }

    /**
     * How many cells a repair has moved so far, also if it does not come to its end. Used by one job.
     */
    static final class MovedCells {
        /** Taken over from others. */
        long fetched;
        /** Taken over by others. */
        long pushed;
    }
}
