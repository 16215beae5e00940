/**
 * The coordinator's side of a call. {@link io.kvmesh.coordinator.Coordinator} starts it. A write waits in the
 * {@code KeyQueue} of its key for a {@code Batch}. A {@code Driver} runs a machine of {@code io.kvmesh.protocol}, and a
 * {@code ReplicaClient} carries its requests. A standalone store uses {@code LocalWrite} and {@code LocalCas} instead.
 * Scans and reads of many keys go through a {@code BulkReadClient}.
 */
@NullMarked
package io.kvmesh.coordinator;

import org.jspecify.annotations.NullMarked;
