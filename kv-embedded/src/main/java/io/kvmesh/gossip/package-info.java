/**
 * Who is a member, and who is alive. Read {@link io.kvmesh.gossip.Gossip} first, then {@code Gossiper} with
 * {@code GossipTable} (who is a member), and {@code FailureDetector} with {@code FailureDetector.ArrivalWindow} (who is
 * alive).
 */
@NullMarked
package io.kvmesh.gossip;

import org.jspecify.annotations.NullMarked;
