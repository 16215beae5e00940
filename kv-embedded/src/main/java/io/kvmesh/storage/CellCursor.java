package io.kvmesh.storage;

import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.KeyOrder;
import io.kvmesh.model.Murmur3;
import io.kvmesh.model.Version;
import io.kvmesh.storage.record.RecordView;

/**
 * Walks the newest cell of each key in ascending order, or in descending order if it was opened so, tombstones
 * included, over the state at the time it was opened: what is written later may be seen or not. Not safe for several
 * threads. Must be closed.
 */
public interface CellCursor extends AutoCloseable {

    /** Moves to the next key. False at the end. */
    boolean next();

    /** A copy of the key that the cursor stands on. */
    Key key();

    /** A copy of its cell. */
    Cell cell();

    /** Whether the cell has a value at this wall time: neither deleted nor expired. */
    default boolean isLive(long nowMicros) {
        return record().isLive(nowMicros);
    }

    /** The version of its cell. */
    default Version version() {
        RecordView record = record();
        return new Version(record.timestampMicros(), record.origin());
    }

    /** The size of its key and value. */
    default int sizeBytes() {
        RecordView record = record();
        return record.keyLength() + record.valueLength();
    }

    /** When its value expires; {@link Cell#NEVER} for a tombstone and for a value without an expiry. */
    default long expiryMicros() {
        return record().expiryMicros();
    }

    /** The partition of its key. */
    default int partition() {
        return record().partition();
    }

    /** Whether its key comes behind another one in an order. */
    default boolean isBehind(Key other, KeyOrder order) {
        RecordView record = record();
        return order.compare(record.key(), record.keyLength(), other) > 0;
    }

    /** Of the key and its version; sums of it tell sets of keys apart. */
    default long hash() {
        RecordView record = record();
        return hash(
                record.key(),
                record.keyLength(),
                record.timestampMicros(),
                record.origin().value());
    }

    /** The same of a key and its version. */
    static long hash(Key key, Version version) {
        return hash(
                key.bytes(),
                key.length(),
                version.timestampMicros(),
                version.origin().value());
    }

    private static long hash(byte[] key, int keyLength, long timestampMicros, long origin) {
        long version = timestampMicros * 0x9E3779B97F4A7C15L + origin;
        return (Murmur3.hash128(key, 0, keyLength).high() ^ version) * 0xC2B2AE3D27D4EB4FL;
    }

    /** The cell in place, for those who need neither for longer: valid until the cursor moves on or is closed. */
    RecordView record();

    @Override
    void close();
}
