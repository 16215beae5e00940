package io.kvmesh.map;

import java.time.Duration;

/** The range of leases and of the spans of rate limits. Stateless. */
final class Spans {
    static final Duration MAX = Duration.ofDays(365);

    private static final Duration MIN = Duration.ofMillis(1);

    private Spans() {}

    static void require(Duration duration, String name) {
        if (duration.compareTo(MIN) < 0 || duration.compareTo(MAX) > 0) {
            throw new IllegalArgumentException(name + " " + duration + " must be between 1 ms and 365 days");
        }
    }
}
