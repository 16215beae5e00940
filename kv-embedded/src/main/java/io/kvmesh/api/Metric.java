package io.kvmesh.api;

import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * One measured quantity of a member, as Prometheus has it. Immutable.
 *
 * @param name begins with {@code kvmesh_}, and ends with its unit
 * @param help one sentence
 */
public record Metric(String name, Kind kind, String help, List<Sample> samples) {
    /** Copies the list. */
    public Metric {
        samples = List.copyOf(samples);
    }

    /** How the samples of a metric are to be read. */
    public enum Kind {
        /** Grows, and begins at 0 when the store is opened. */
        COUNTER,
        /** The present value. */
        GAUGE,
        /** Quantiles of the last minute, and count and sum since the store was opened. */
        SUMMARY,
        /** How many events were at most the label {@code le}, and count and sum, since the store was opened. */
        HISTOGRAM
    }

    /**
     * One series of a metric. Immutable.
     *
     * @param name that of the metric, or with {@code _count}, {@code _sum} or {@code _bucket} behind it
     * @param value NaN for a quantile of no events
     */
    public record Sample(String name, SortedMap<String, String> labels, double value) {
        /** Copies the labels. */
        public Sample {
            labels = Collections.unmodifiableSortedMap(new TreeMap<>(labels));
        }
    }
}
