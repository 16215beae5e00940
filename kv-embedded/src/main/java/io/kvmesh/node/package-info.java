/**
 * Where a member is put together. Read {@link io.kvmesh.node.Node} first, then {@code Mesh}, which a store that is
 * alone does not have. {@link io.kvmesh.node.Environment} is what a member is given of the outside world. This package
 * may use all others, and none of them may use it.
 */
@NullMarked
package io.kvmesh.node;

import org.jspecify.annotations.NullMarked;
