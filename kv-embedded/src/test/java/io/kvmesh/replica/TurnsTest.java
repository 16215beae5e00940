package io.kvmesh.replica;

import static org.assertj.core.api.Assertions.assertThat;

import io.kvmesh.model.Key;
import io.kvmesh.model.KeyOfMap;
import io.kvmesh.model.MapId;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.Version;
import io.kvmesh.runtime.Clock;
import io.kvmesh.runtime.Lane;
import io.kvmesh.runtime.Scheduler;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class TurnsTest {
    private static final KeyOfMap KEY = new KeyOfMap(new MapId(1), Key.of(0, new byte[] {1}));

    private final Hand clock = new Hand();
    private final Turns turns = new Turns(clock);
    private final List<Runnable> later = new ArrayList<>();
    private final List<String> wentOn = new ArrayList<>();

    /** Shows the time that the test says. */
    private static final class Hand implements Clock {
        private long nanos;

        @Override
        public long wallMicros() {
            return nanos / 1_000;
        }

        @Override
        public long monotonicNanos() {
            return nanos;
        }
    }

    private final Scheduler scheduler = new Scheduler() {
        @Override
        public boolean offer(Lane lane, Runnable task) {
            throw new AssertionError("nothing is due at once");
        }

        @Override
        public Cancellable schedule(Lane lane, long delayNanos, Runnable task) {
            later.add(task);
            return () -> {};
        }

        @Override
        public void close() {}
    };

    private static Version ballot(long micros, long origin) {
        return new Version(micros, new NodeId(origin));
    }

    private boolean waits(long micros, long origin) {
        return turns.waits(KEY, ballot(micros, origin), scheduler, () -> wentOn.add(micros + "@" + origin));
    }

    @Test
    void higherBallotsOfOthersWaitForTheVoteAndGoOnInTheirOrder() {
        assertThat(waits(10, 1)).isFalse();
        turns.promised(KEY, ballot(10, 1));
        assertThat(waits(13, 3)).isTrue();
        assertThat(waits(12, 2)).isTrue();
        assertThat(waits(9, 2)).as("a lower one may have the turn elsewhere").isFalse();
        assertThat(waits(14, 1)).as("the same member has given up its ballot").isFalse();
        turns.voted(KEY, ballot(11, 2));
        assertThat(wentOn).isEmpty();
        turns.voted(KEY, ballot(10, 1));
        assertThat(wentOn).containsExactly("12@2", "13@3");
        later.forEach(Runnable::run);
        assertThat(wentOn).as("each goes on once").hasSize(2);
        assertThat(waits(15, 2)).isFalse();
    }

    @Test
    void nobodyWaitsForLong() {
        turns.promised(KEY, ballot(10, 1));
        assertThat(waits(11, 2)).isTrue();
        clock.nanos += Turns.TURN_NANOS;
        assertThat(waits(12, 3)).isFalse();
        later.forEach(Runnable::run);
        assertThat(wentOn).containsExactly("11@2");
    }

    @Test
    void nobodyWaitsForThoseWhoOnlyRead() {
        turns.promised(KEY, ballot(10, 1));
        clock.nanos += Turns.TURN_NANOS;
        turns.promised(KEY, ballot(11, 2));
        assertThat(waits(12, 3)).isFalse();
        turns.promised(KEY, ballot(12, 3));
        turns.voted(KEY, ballot(12, 3));
        turns.promised(KEY, ballot(13, 1));
        assertThat(waits(14, 2)).as("the last one has written").isTrue();
    }
}
