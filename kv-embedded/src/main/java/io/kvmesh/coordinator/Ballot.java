package io.kvmesh.coordinator;

import io.kvmesh.api.OverloadedException;
import io.kvmesh.model.Key;
import io.kvmesh.model.KeyOfMap;
import io.kvmesh.model.MapId;
import io.kvmesh.model.Version;
import io.kvmesh.replica.Vote;
import java.util.Iterator;
import java.util.LinkedHashMap;
import org.jspecify.annotations.Nullable;

/**
 * The version of a cell that this member is about to propose. Immutable.
 *
 * @param isByClock whether this member's clock gave the stamp. Then replicas refuse one that lies far ahead of theirs
 * @param clockOffsetMicros of the clock when it gave the stamp: what becomes of the stamp tells of the clock
 */
record Ballot(Version version, boolean isByClock, long clockOffsetMicros) {

    /**
     * The next ballot for a key.
     *
     * @param above the greatest version that speaks against a lower ballot. One that lies too far ahead for the clock
     *     is followed without it, or else one wrong clock would carry all keys of this member into the future
     * @param plain see {@link Version#isPlain}
     * @param givenBeforeMicros the greatest stamp that this member gave before the operation began
     * @throws io.kvmesh.api.OverloadedException if too many keys have versions from the future
     */
    static Ballot next(
            CoordinatorContext context, MapId map, Key key, boolean plain, Version above, long givenBeforeMicros) {
        // Before the stamp: if the clock jumps between, a stamp that follows it must not count for the old offset.
        long clockOffsetMicros = context.stamps().offsetMicros();
        if (!above.equals(Vote.NOTHING) && !context.stamps().isTooFarAhead(above.timestampMicros())) {
            context.stamps().observe(above.timestampMicros());
        }
        long stampMicros = context.stamps().nextForOthers(plain);
        if (stampMicros <= givenBeforeMicros && isGivenAgain(context, map, key, stampMicros)) {
            stampMicros = context.stamps().nextForOthers(plain);
        }
        boolean isByClock = stampMicros > above.timestampMicros();
        if (!isByClock) {
            stampMicros = context.stampsAbove()
                    .next(map, key, plain, above, context.clock().monotonicNanos());
        }
        return new Ballot(new Version(stampMicros, context.self()), isByClock, clockOffsetMicros);
    }

    /** After the clock was set back it may give the very stamp that the key has from before. */
    private static boolean isGivenAgain(CoordinatorContext context, MapId map, Key key, long stampMicros) {
        @Nullable Version stored = context.engine().readVersionResident(map, key);
        return stored != null && stored.equals(new Version(stampMicros, context.self()));
    }

    /** How replicas are to take a plain write under this ballot. */
    Vote plain() {
        return isByClock ? Vote.PLAIN : Vote.PLAIN_ABOVE;
    }

    /**
     * Gives stamps to writes that must win over a version from the future. Guarded by its own monitor.
     *
     * <p>Such a version was stamped by a member whose clock was far ahead. The hybrid clock cannot go above it without
     * carrying the error to all other keys, so the write gets a stamp that follows the version instead. The hybrid
     * clock sees to it that no stamp is given twice; here two rules do:
     *
     * <ol>
     *   <li>Within one run of the member no key gets a stamp that is not above the one before, for as long as a write
     *       may be under way that has not seen that one.
     *   <li>Each run gives only stamps that have the same remainder, and the next run another one. So a write of an
     *       earlier run, of which too few replicas tell, has none of them.
     * </ol>
     */
    static final class StampsAbove {
        /** How many keys may have got such stamps within the time of an operation. */
        static final int KEYS_MAX = 100_000;

        /**
         * So many runs have different stamps. A key moves further into the future by twice as many microseconds at
         * most.
         */
        private static final int RUNS = 1_024;

        private final long remainder;
        private final long keptNanos;
        /** In the order in which they were given. */
        private final LinkedHashMap<KeyOfMap, Given> given = new LinkedHashMap<>();

        /**
         * @param generation of this run of the member
         * @param operationTimeoutNanos how long a write may be under way
         */
        StampsAbove(long generation, long operationTimeoutNanos) {
            this.remainder = 2 * Math.floorMod(generation, (long) RUNS);
            this.keptNanos = operationTimeoutNanos;
        }

        /**
         * A stamp above a stored version.
         *
         * @param plain see {@link Version#isPlain}
         * @throws OverloadedException if too many keys got one of late
         */
        synchronized long next(MapId map, Key key, boolean plain, Version stored, long nowNanos) {
            forgetOld(nowNanos);
            KeyOfMap of = new KeyOfMap(map, key);
            Given last = given.remove(of);
            if (last == null && given.size() >= KEYS_MAX) {
                throw new OverloadedException(
                        "more than " + KEYS_MAX + " keys with versions from the future are written at once");
            }
            long floorMicros =
                    last == null ? stored.timestampMicros() : Math.max(last.micros, stored.timestampMicros());
            long wanted = remainder + (plain ? 0 : 1);
            long micros = floorMicros + 1 + Math.floorMod(wanted - floorMicros - 1, 2L * RUNS);
            given.put(of, new Given(micros, nowNanos + keptNanos));
            return micros;
        }

        private void forgetOld(long nowNanos) {
            Iterator<Given> oldest = given.values().iterator();
            while (oldest.hasNext() && nowNanos - oldest.next().untilNanos > 0) {
                oldest.remove();
            }
        }

        private record Given(long micros, long untilNanos) {}
    }
}
