package io.kvmesh.node;

import io.kvmesh.api.KvConfig;
import io.kvmesh.runtime.Clock;
import io.kvmesh.runtime.Lane;
import io.kvmesh.runtime.Scheduler;
import io.kvmesh.transport.jgroups.OwnCertificate;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Announces that a certificate of this member expires. Safe for any thread.
 *
 * <p>Open connections outlive their certificates, so without a warning the next restart would be the first sign.
 */
final class CertificateWatch {
    private static final Duration WARNING_TIME = Duration.ofDays(14);

    /** A key manager of the application may replace its certificate at any time. */
    private static final long REREAD_NANOS = TimeUnit.SECONDS.toNanos(10);

    private final String use;
    private final @Nullable OwnCertificate certificate;
    private final Clock clock;
    private volatile @Nullable Instant expiry;

    private CertificateWatch(String use, Optional<OwnCertificate> certificate, Clock clock) {
        this.use = use;
        this.certificate = certificate.orElse(null);
        this.clock = clock;
    }

    static CertificateWatch ofMesh(KvConfig config, Clock clock) {
        return new CertificateWatch("mesh", OwnCertificate.ofMesh(config), clock);
    }

    static CertificateWatch ofHttps(KvConfig config, Clock clock) {
        return new CertificateWatch("https", OwnCertificate.ofHttps(config), clock);
    }

    /** Reads the certificate now, and then again and again. No effect without one. */
    void start(Scheduler scheduler) {
        OwnCertificate watched = certificate;
        if (watched != null) {
            read(watched);
            scheduler
                    .job(Lane.JOB, "reading the " + use + " certificate", REREAD_NANOS, () -> read(watched))
                    .runAfter(REREAD_NANOS);
        }
    }

    private long read(OwnCertificate watched) {
        watched.readExpiry().ifPresent(read -> expiry = read);
        return REREAD_NANOS;
    }

    /** What the certificate is for, as the label of a metric. */
    String use() {
        return use;
    }

    /** Negative after the expiry; empty if no certificate is known. */
    Optional<Duration> timeLeft() {
        return Optional.ofNullable(expiry).map(end -> Duration.between(now(), end));
    }

    boolean isExpired() {
        return timeLeft().filter(Duration::isNegative).isPresent();
    }

    /** A sentence from 14 days before the expiry on. It names the date, so the health does not change each second. */
    Optional<String> problem() {
        Instant end = expiry;
        Instant now = now();
        if (end == null || now.plus(WARNING_TIME).isBefore(end)) {
            return Optional.empty();
        }
        return Optional.of("the " + use + " certificate "
                + (now.isAfter(end)
                        ? "expired at " + end + ", so new connections fail; renew it"
                        : "expires at " + end + "; renew it before then"));
    }

    private Instant now() {
        return Instant.ofEpochMilli(clock.wallMicros() / 1_000);
    }
}
