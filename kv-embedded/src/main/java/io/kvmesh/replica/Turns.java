package io.kvmesh.replica;

import io.kvmesh.model.KeyOfMap;
import io.kvmesh.model.Version;
import io.kvmesh.runtime.Clock;
import io.kvmesh.runtime.Lane;
import io.kvmesh.runtime.Scheduler;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/**
 * Lets members that change one key at the same time do so one after the other. Safe for any thread. Nothing depends on
 * it but speed: without it most of them would undo each other's promises.
 *
 * <ol>
 *   <li>Who was promised a ballot has the turn until its vote comes, or for {@link #TURN_NANOS}.
 *   <li>Higher ballots of other members wait here meanwhile. They go on in their order, which is the same on all
 *       replicas, and find what the one before has written. Lower ones are refused at once: they may have the turn
 *       elsewhere, and would wait for those who wait for them.
 *   <li>A ballot after which nothing was written was that of a read. Nobody waits for the next one then.
 * </ol>
 */
final class Turns {
    /** Longer than a vote takes as a rule, even on a machine that is busy. */
    static final long TURN_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

    /** With more keys than that none is hot. */
    private static final int KEYS_MAX = 10_000;

    private final Clock clock;
    private final Map<KeyOfMap, Turn> turns = new HashMap<>();

    Turns(Clock clock) {
        this.clock = clock;
    }

    /** Guarded by the turns. */
    private static final class Turn {
        private @Nullable Version ballot;
        private long endNanos;
        private boolean isRead;
        private final List<Waiting> waiting = new ArrayList<>(0);
    }

    /** Goes on once, when its turn comes or its time is over. */
    private static final class Waiting implements Runnable {
        private final AtomicBoolean over = new AtomicBoolean();
        private final Version ballot;
        private final Runnable next;

        Waiting(Version ballot, Runnable next) {
            this.ballot = ballot;
            this.next = next;
        }

        @Override
        public void run() {
            if (over.compareAndSet(false, true)) {
                next.run();
            }
        }
    }

    /** Whether a ballot has to wait. What comes next is done later then; it asks again. */
    boolean waits(KeyOfMap key, Version ballot, Scheduler scheduler, Runnable next) {
        Waiting waiting;
        synchronized (this) {
            Turn turn = turns.get(key);
            Version before = turn == null ? null : turn.ballot;
            if (turn == null
                    || before == null
                    || turn.isRead
                    || !ballot.isNewerThan(before)
                    || before.origin().equals(ballot.origin())
                    || turn.endNanos - clock.monotonicNanos() <= 0) {
                return false;
            }
            waiting = new Waiting(ballot, next);
            turn.waiting.removeIf(other -> other.over.get());
            turn.waiting.add(waiting);
        }
        scheduler.schedule(Lane.READ, TURN_NANOS, waiting);
        return true;
    }

    synchronized void promised(KeyOfMap key, Version ballot) {
        if (turns.size() >= KEYS_MAX && !turns.containsKey(key)) {
            // Those that wait go on when their time is over.
            turns.clear();
        }
        Turn turn = turns.computeIfAbsent(key, absent -> new Turn());
        turn.isRead = turn.ballot != null;
        turn.ballot = ballot;
        turn.endNanos = clock.monotonicNanos() + TURN_NANOS;
    }

    /** The vote for a ballot has come: the next one may go on. */
    void voted(KeyOfMap key, Version version) {
        List<Waiting> next;
        synchronized (this) {
            Turn turn = turns.get(key);
            if (turn == null || !version.equals(turn.ballot)) {
                return;
            }
            next = new ArrayList<>(turn.waiting);
            turns.remove(key);
        }
        next.sort(Comparator.comparing(waiting -> waiting.ballot));
        next.forEach(Waiting::run);
    }
}
