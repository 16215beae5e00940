/**
 * The agreement on the ring. {@link io.kvmesh.membership.ClusterView} is what others read, and
 * {@link io.kvmesh.membership.Membership} is what changes it. Inside, read {@code RingControl} first, then
 * {@code RingSteward} (which state comes next), {@code RingProposer} (how a state is decided) and {@code RingKeeper}
 * (how a member takes it over). Who is alive comes from {@code io.kvmesh.gossip}.
 */
@NullMarked
package io.kvmesh.membership;

import org.jspecify.annotations.NullMarked;
