package io.kvmesh.api;

import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * What each replica has of one key. Immutable. The replicas are asked at about the same time, and nothing is repaired.
 *
 * @param replicas in the order of the ring; behind them those that gain the partition at present
 * @param lastRepair when the last comparison of the partition began in which all replicas took part; empty if there was
 *     none, or the member that was asked is no replica
 * @param reasons what a read would answer and why, a sentence each
 */
public record KeyInfo(int partition, List<Copy> replicas, Optional<Instant> lastRepair, List<String> reasons) {
    /** Copies the lists. */
    public KeyInfo {
        replicas = List.copyOf(replicas);
        reasons = List.copyOf(reasons);
    }

    /** What a replica has. */
    public enum Content {
        VALUE,
        DELETION,
        /** A value whose time is over. */
        EXPIRED,
        NOTHING,
        /** The replica did not answer. */
        UNKNOWN
    }

    /**
     * One replica. Immutable.
     *
     * @param version as {@link Versioned#version()}; empty if it has nothing, or did not answer
     * @param written the time of that version
     * @param bytes of the encoded value
     * @param newest whether no replica that answered has a later version
     * @param hints how many writes of any key the member that was asked keeps for this replica
     * @param problem why it did not answer
     */
    public record Copy(
            String member,
            String address,
            Content content,
            Optional<String> version,
            Optional<Instant> written,
            int bytes,
            boolean newest,
            long hints,
            Optional<String> problem) {}
}
