/**
 * The HTTP API and the console. {@link io.kvmesh.http.HttpApi} has the way of a request, {@code Connections} the
 * sockets and their limits, and {@code Gate} who may do what.
 */
@NullMarked
package io.kvmesh.http;

import org.jspecify.annotations.NullMarked;
