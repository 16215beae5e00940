/**
 * Ordinary programs over a map that all members share: each is a class of its own, which an application can use as it
 * is, and a {@code main} that shows it on a standalone store.
 */
@NullMarked
package io.kvmesh.examples.programs;

import org.jspecify.annotations.NullMarked;
