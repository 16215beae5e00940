package io.kvmesh.repair;

import io.kvmesh.codec.ByteWriter;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.KeySpan;
import io.kvmesh.model.MapId;
import io.kvmesh.model.Murmur3;
import io.kvmesh.model.Murmur3.Hash128;
import io.kvmesh.model.SiblingState;
import io.kvmesh.model.Version;
import io.kvmesh.repair.MerkleMessages.Entry;
import io.kvmesh.repair.MerkleMessages.EntryPage;
import io.kvmesh.storage.CellCursor;
import io.kvmesh.storage.StorageEngine;
import io.kvmesh.storage.record.RecordView;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * What a comparison of replicas looks at: the cells of one partition of one map that all replicas must have. Immutable.
 *
 * <p>A deletion that all replicas know, and that is older than gc grace, may be forgotten by one replica and not yet by
 * another, since each merges its tables when it likes. The same holds for what has expired, which a merge turns into a
 * deletion first. So neither counts below {@code forgottenBeforeMicros}, the greatest stamp below which any replica may
 * have forgotten something; and above it what has expired counts as the deletion that it becomes. In a map
 * with siblings a cell without items is a deletion, too.
 *
 * @param forgottenBeforeMicros below this stamp deletions do not count
 * @param nowMicros the wall time at which the comparison began, by which all of them tell what has expired
 */
record CompareScope(MapId map, int partition, long forgottenBeforeMicros, long nowMicros) {
    private static final int RECORD_BYTES = 32;

    KeySpan span() {
        return KeySpan.ofPartitions(partition, partition);
    }

    private boolean counts(RecordView record, boolean hasSiblings) {
        if (record.timestampMicros() >= forgottenBeforeMicros) {
            return true;
        }
        return record.isLive(nowMicros)
                && !(hasSiblings
                        && SiblingState.isEmpty(record.valueArray(), record.valueOffset(), record.valueLength()));
    }

    /**
     * Shows the records that count, from one key on, until a bound of bytes is read or the visitor has enough. At least
     * one record is read if there is one.
     *
     * @param visitor tells whether it wants more
     */
    private Stop walk(StorageEngine engine, Key from, long bytesMax, Predicate<RecordView> visitor) {
        KeySpan span = span();
        Key to = span.to();
        if (to != null && from.compareTo(to) >= 0) {
            return new Stop(null, 0);
        }
        long bytes = 0;
        boolean more = true;
        boolean hasSiblings = RepairSeams.hasSiblings(engine, map);
        try (CellCursor cursor = engine.scan(map(), from, to)) {
            while (cursor.next()) {
                if (!more || bytes >= bytesMax) {
                    return new Stop(cursor.key(), bytes);
                }
                RecordView record = cursor.record();
                bytes += record.keyLength() + record.valueLength() + RECORD_BYTES;
                more = !counts(record, hasSiblings) || visitor.test(record);
            }
        }
        return new Stop(null, bytes);
    }

    /** How far a walk came: the key from which another one goes on, null at the end, and what it read. */
    private record Stop(@Nullable Key next, long bytes) {}

    /**
     * Builds the tree of a partition in steps, between which whoever builds it waits until they are paid for. Used by
     * one thread at a time.
     *
     * <p>What is written meanwhile may be in the tree or not, and then looks like a difference; that costs a few bytes
     * and does no harm.
     */
    static final class TreeBuilding {
        private final StorageEngine engine;
        private final CompareScope scope;
        private final CellDigest digest = new CellDigest();
        private final MerkleTree.Builder builder = new MerkleTree.Builder();
        /** From where the next step reads; null when all is read. */
        private @Nullable Key next;

        TreeBuilding(StorageEngine engine, CompareScope scope) {
            this.engine = engine;
            this.scope = scope;
            this.next = scope.span().from();
        }

        /** Reads on, and tells how many bytes that were; none if all is read. */
        long step() {
            Key from = next;
            if (from == null) {
                return 0;
            }
            Stop stop = scope.walk(engine, from, RepairSeams.STEP_BYTES_MAX, record -> {
                Hash128 key = CellDigest.ofKey(record);
                builder.add(key, digest.of(record, key, scope.nowMicros()));
                return true;
            });
            next = stop.next();
            return stop.bytes();
        }

        boolean isDone() {
            return next == null;
        }

        /** With all that was read. */
        MerkleTree.Builder builder() {
            return builder;
        }
    }

    /** Lists keys and versions of some leaves, page by page. Not safe for several threads. */
    static final class EntryLister {
        /** How much is read for one page, in which there may be nothing. */
        private static final long WALK_BYTES_MAX = 4 * RepairSeams.STEP_BYTES_MAX;

        private final CellDigest digest = new CellDigest();
        private final CompareScope scope;
        private final int levels;

        EntryLister(CompareScope scope, int levels) {
            this.scope = scope;
            this.levels = levels;
        }

        /** A page and how many bytes were read for it. */
        record Listed(EntryPage page, long bytes) {}

        Listed page(StorageEngine engine, Key from, BitSet leaves) {
            List<Entry> entries = new ArrayList<>();
            long[] bytes = new long[1];
            Stop stop = scope.walk(engine, from, WALK_BYTES_MAX, record -> {
                Hash128 key = CellDigest.ofKey(record);
                if (leaves.get(MerkleTree.leafOf(key, levels))) {
                    Entry entry = entry(record, key);
                    entries.add(entry);
                    bytes[0] += entry.bytes();
                }
                return bytes[0] < MerkleMessages.PAGE_BYTES_MAX;
            });
            return new Listed(new EntryPage(entries, stop.next()), stop.bytes());
        }

        Entry entry(Key key, Cell cell) {
            RecordView record = new RecordView().show(key, cell);
            return entry(record, CellDigest.ofKey(record));
        }

        private Entry entry(RecordView record, Hash128 key) {
            return new Entry(
                    record.toKey(),
                    new Version(record.timestampMicros(), record.origin()),
                    !record.isLive(scope.nowMicros()),
                    digest.of(record, key, scope.nowMicros()).low());
        }
    }

    /**
     * Hashes cells for comparison: key, version, and value with its expiry or that there is none. Not safe for several
     * threads. The version alone would tell most differences; with the value those are found, too, that a faulty disk
     * or memory made.
     */
    private static final class CellDigest {
        private static final int BYTES = 7 * Long.BYTES + 1;

        private final ByteWriter parts = new ByteWriter(BYTES);

        /** Where among the leaves a key belongs. */
        static Hash128 ofKey(RecordView record) {
            return Murmur3.hash128(record.key(), 0, record.keyLength());
        }

        /** The hash of a cell under its key. What has expired has the same one as the deletion that takes its place. */
        Hash128 of(RecordView record, Hash128 key, long nowMicros) {
            boolean live = record.isLive(nowMicros);
            parts.reset();
            parts.putLong(key.high()).putLong(key.low());
            parts.putLong(record.timestampMicros()).putLong(record.origin().value());
            parts.putByte(live ? 1 : 0);
            if (live) {
                Hash128 value = Murmur3.hash128(record.valueArray(), record.valueOffset(), record.valueLength());
                parts.putLong(record.expiryMicros()).putLong(value.high()).putLong(value.low());
            }
            return Murmur3.hash128(parts.array(), 0, parts.length());
        }
    }
}
