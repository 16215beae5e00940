/**
 * The agreement on the ring. {@link io.kvmesh.membership.ClusterView} is what others read, and
 * {@link io.kvmesh.membership.Membership} is what changes it. Inside, read {@code RingAgreement} first, then
 * {@code RingPlanner} (which state comes next), {@code Paxos} (how a state is decided) and {@code RingStore}
 * (how a member takes it over). {@code TieBreakerVoter} adds the vote of a database.
 * Who is alive comes from {@code io.kvmesh.gossip}.
 */
@NullMarked
package io.kvmesh.membership;

import org.jspecify.annotations.NullMarked;
