/**
 * Keys, certificates and tokens: read from files and kept current, or made at the start. Read {@link
 * io.kvmesh.security.Credentials} first, then {@link io.kvmesh.security.WatchedFiles}.
 */
@NullMarked
package io.kvmesh.security;

import org.jspecify.annotations.NullMarked;
