/**
 * The HTTP API and the console. {@link io.kvmesh.http.HttpApi} has the way of a request, {@code Connections} the
 * sockets and their limits, {@code Gate} who may do what, and {@code EventStream} how a watch reaches a client.
 */
@NullMarked
package io.kvmesh.http;

import org.jspecify.annotations.NullMarked;
