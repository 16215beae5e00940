package io.kvmesh.runtime;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

/** Each look at the clock lets the time of one yield pass. */
class YieldingTest implements Clock {
    private static final long SLICE_NANOS = 4_000_000;
    private static final long QUICK_NANOS = 200_000;

    private long nowNanos;
    private long stepNanos;
    private final Yielding yielding = new Yielding(this);

    @Test
    void besideAThreadThatComputesLittleTimeGoesIntoYields() {
        stepNanos = SLICE_NANOS;
        long lostNanos = 0;
        while (nowNanos < 20 * Yielding.PAUSE_NANOS_MAX) {
            lostNanos += yielding.yieldIfItPays(1) ? SLICE_NANOS : 0;
        }
        assertThat(lostNanos).isPositive().isLessThan(nowNanos / 50);

        stepNanos = QUICK_NANOS;
        nowNanos += Yielding.PAUSE_NANOS_MAX;
        assertThat(yielding.yieldIfItPays(1)).as("when that thread is done").isTrue();
    }

    @Test
    void aSlowYieldNowAndThenStopsNothing() {
        for (int i = 0; i < 2_000; i++) {
            stepNanos = i % 20 == 0 ? SLICE_NANOS : QUICK_NANOS;
            assertThat(yielding.yieldIfItPays(1)).isTrue();
        }
    }

    @Test
    void aStallThatAWholeCrowdSeesCountsOnce() {
        stepNanos = Yielding.LOSS_NANOS_MAX / 2;
        for (int i = 0; i < 21; i++) {
            assertThat(yielding.yieldIfItPays(20)).isTrue();
        }
    }

    @Override
    public long wallMicros() {
        return nowNanos / 1_000;
    }

    @Override
    public long monotonicNanos() {
        nowNanos += stepNanos;
        return nowNanos;
    }
}
