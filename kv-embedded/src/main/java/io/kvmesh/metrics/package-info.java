/** What a member measures. {@link io.kvmesh.metrics.CallMeter} times calls, and {@code Alerts} judges the figures. */
@NullMarked
package io.kvmesh.metrics;

import org.jspecify.annotations.NullMarked;
