package io.kvmesh.coordinator;

import io.kvmesh.api.ConsistencyLevel;
import io.kvmesh.model.Key;
import io.kvmesh.model.MapDescriptor;

/** The arguments that every {@link KeyOperation} has. Immutable. */
record KeyCall(CoordinatorContext context, MapDescriptor map, Key key, ConsistencyLevel level, long deadlineNanos) {}
