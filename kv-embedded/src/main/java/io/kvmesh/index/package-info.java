/**
 * The secondary indexes of one member. Read {@link io.kvmesh.index.IndexDefinition} for what an entry is, {@link
 * io.kvmesh.index.LocalIndex} for how entries follow the records, and {@link io.kvmesh.index.LocalIndexes} for when an
 * index is built and trusted.
 */
@NullMarked
package io.kvmesh.index;

import org.jspecify.annotations.NullMarked;
