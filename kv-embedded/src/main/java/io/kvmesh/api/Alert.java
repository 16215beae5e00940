package io.kvmesh.api;

import java.time.Instant;

/**
 * A limit of {@link AlertLimits} that is exceeded, or a certificate that expires. Immutable.
 *
 * @param text what is measured, and what to do
 * @param since when the alert began
 */
public record Alert(Kind kind, String text, Instant since) {
    /** What an alert is about. */
    public enum Kind {
        HIGH_LATENCY,
        DISK_FULL,
        MEMBER_UNREACHABLE,
        COMPACTION_BEHIND,
        /** More hints wait than half a minute ago, and then more than a minute ago. */
        HINTS_GROWING,
        /**
         * This member's certificate for the mesh or for HTTPS expires within 14 days or has expired, or a file with
         * certificates, keys or tokens cannot be reloaded.
         */
        CERTIFICATE_EXPIRING
    }
}
