package io.kvmesh.api;

import java.time.Duration;

/**
 * When a member raises an {@link Alert}. Immutable.
 *
 * @param p99 of the reads, writes or changes of the last minute, if there were at least 100
 * @param diskShare how much of the disk that holds the store may be used, by anybody: above 0, at most 1
 * @param unreachable how long a member of the ring may be silent
 * @param compactionPendingBytes how much merges may be behind for a minute
 */
public record AlertLimits(Duration p99, double diskShare, Duration unreachable, long compactionPendingBytes) {
    /** 50 ms, 80 %, 30 s and 4 GiB. */
    public static final AlertLimits DEFAULT =
            new AlertLimits(Duration.ofMillis(50), 0.8, Duration.ofSeconds(30), 4L << 30);

    /** @throws IllegalArgumentException if a limit is not positive, or the share is above 1 */
    public AlertLimits {
        boolean arePositive = p99.compareTo(Duration.ZERO) > 0
                && diskShare > 0
                && unreachable.compareTo(Duration.ZERO) > 0
                && compactionPendingBytes > 0;
        if (!arePositive || diskShare > 1) {
            throw new IllegalArgumentException("the limits " + p99 + ", " + diskShare + ", " + unreachable + " and "
                    + compactionPendingBytes + " of alerts must be positive, and the share of the disk at most 1");
        }
    }
}
