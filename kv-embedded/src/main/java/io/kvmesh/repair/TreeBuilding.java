package io.kvmesh.repair;

import io.kvmesh.model.Key;
import io.kvmesh.model.Murmur3.Hash128;
import io.kvmesh.repair.PartitionWalk.Stop;
import io.kvmesh.storage.StorageEngine;
import org.jspecify.annotations.Nullable;

/**
 * Builds the tree of a partition in steps, between which whoever builds it waits until they are paid for. Used by one
 * thread at a time.
 *
 * <p>What is written meanwhile may be in the tree or not, and then looks like a difference; that costs a few bytes and
 * does no harm.
 */
final class TreeBuilding {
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
        Stop stop = PartitionWalk.walk(engine, scope, from, RepairSeams.STEP_BYTES_MAX, record -> {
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
