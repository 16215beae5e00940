/**
 * Rules of the protocol for one key, without locks, clocks or I/O. {@link io.kvmesh.protocol.BallotBound} bounds the
 * ballots that a replica may have promised.
 */
@NullMarked
package io.kvmesh.protocol;

import org.jspecify.annotations.NullMarked;
