/**
 * The command line, {@code kv.jar}. {@link io.kvmesh.cli.Kv} has the verbs, and {@code Member} talks to the HTTP port.
 */
@NullMarked
package io.kvmesh.cli;

import org.jspecify.annotations.NullMarked;
