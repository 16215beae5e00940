package io.kvmesh.transport;

import org.jspecify.annotations.Nullable;

/**
 * What a member says of itself before any data flows; two members talk only if their terms agree. Immutable.
 *
 * <p>Two members speak the lower of their newest versions, if both can. A member names 1 as the lowest all the same:
 * members of version 1 would refuse it otherwise, in words that do not tell which of the two is to be updated. So they
 * answer, and are refused in the words of {@link Handshake}.
 *
 * @param clusterName the name that all members of a mesh share
 * @param partitionCount into how many partitions the mesh cuts its ring
 * @param peer identity and generation
 * @param protocolLowest the oldest protocol version by which the member wants an answer
 * @param protocolHighest the newest protocol version that the member speaks
 */
public record Hello(String clusterName, int partitionCount, PeerId peer, int protocolLowest, int protocolHighest) {
    /** The longest cluster name in bytes of UTF-8. */
    public static final int CLUSTER_NAME_BYTES_MAX = 255;

    /** The newest version of the protocol between members. */
    public static final int VERSION = 6;

    /** The version that brought maps with siblings, watches and indexes. */
    public static final int VERSION_WITH_SIBLINGS = 6;

    /** The oldest version that this release still speaks. */
    static final int VERSION_SPOKEN_LOWEST = 4;

    private static final int VERSION_ANSWERED_LOWEST = 1;

    /** The terms of a member of this release. */
    public Hello(String clusterName, int partitionCount, PeerId peer) {
        this(clusterName, partitionCount, peer, VERSION_ANSWERED_LOWEST, VERSION);
    }

    /** Why this member cannot talk to the other one, or null if it can. Names both values, the own one first. */
    @Nullable
    String disagreementWith(Hello other) {
        if (!clusterName.equals(other.clusterName)) {
            return "cluster name '" + clusterName + "' of member " + peer.node() + " is not '" + other.clusterName
                    + "' of member " + other.peer.node();
        }
        if (partitionCount != other.partitionCount) {
            return "partition count " + partitionCount + " of member " + peer.node() + " is not " + other.partitionCount
                    + " of member " + other.peer.node();
        }
        return null;
    }

    /** The version that both would speak. */
    int versionWith(Hello other) {
        return Math.min(protocolHighest, other.protocolHighest);
    }

    boolean sharesVersionWith(Hello other) {
        return versionWith(other) >= Math.max(VERSION_SPOKEN_LOWEST, other.protocolLowest);
    }
}
