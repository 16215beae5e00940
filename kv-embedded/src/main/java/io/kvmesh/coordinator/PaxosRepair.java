package io.kvmesh.coordinator;

import io.kvmesh.model.Cell;
import io.kvmesh.model.Version;

/** Lets a read go on as a compare-and-set that changes nothing. */
interface PaxosRepair {
    /**
     * Starts the repair. Its result is the living cell of the key.
     *
     * @param rejected see {@link QueuedCall#rejected}
     */
    Operation<Cell> read(KeyCall call, Version rejected);
}
