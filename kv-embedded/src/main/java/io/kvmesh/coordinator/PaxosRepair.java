package io.kvmesh.coordinator;

import io.kvmesh.api.ConsistencyLevel;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.MapDescriptor;

/** Lets a read go on as a compare-and-set that changes nothing. */
interface PaxosRepair {
    /** Starts the repair. Its result is the living cell of the key. */
    Operation<Cell> read(
            CoordinatorContext context, MapDescriptor map, Key key, ConsistencyLevel level, long deadlineNanos);
}
