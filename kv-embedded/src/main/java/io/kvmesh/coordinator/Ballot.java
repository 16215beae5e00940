package io.kvmesh.coordinator;

import io.kvmesh.model.HybridClock;
import io.kvmesh.model.Key;
import io.kvmesh.model.KeyOfMap;
import io.kvmesh.model.MapId;
import io.kvmesh.model.Version;
import org.jspecify.annotations.Nullable;

/**
 * The version of a cell that this member is about to propose. Immutable.
 *
 * @param isByClock whether this member's clock gave the timestamp. Then replicas refuse one far ahead of their clocks
 * @param clockOffsetMicros of the clock when it gave the timestamp: what becomes of the timestamp tells of the clock
 */
record Ballot(Version version, boolean isByClock, long clockOffsetMicros) {
    /** Of a read. */
    static final Ballot NONE = new Ballot(Version.NONE, false, 0);

    /** Half of what replicas accept of a clock. The other half is left for the difference between clocks. */
    private static final long LEAD_MICROS_MAX = HybridClock.AHEAD_MICROS_MAX / 2;

    /**
     * The next ballot for a key.
     *
     * @param above the greatest version that speaks against a lower ballot. One that lies too far ahead for the clock
     *     is followed without it, or else one wrong clock would carry all keys of this member into the future
     * @param plain see {@link Version#isPlain}
     * @param givenBeforeMicros the greatest timestamp that this member gave before the operation began
     * @throws io.kvmesh.api.OverloadedException if too many keys have versions from the future
     */
    static Ballot next(
            CoordinatorContext context, MapId map, Key key, boolean plain, Version above, long givenBeforeMicros) {
        // Read first: if the clock jumps before the next line, the timestamp must not count for the old offset.
        long clockOffsetMicros = context.stamps().offsetMicros();
        if (!above.equals(Version.NONE) && context.stamps().aheadMicros(above.timestampMicros()) <= LEAD_MICROS_MAX) {
            context.stamps().observe(above.timestampMicros());
        }
        long stampMicros = context.stamps().nextForOthers(plain);
        if (stampMicros <= givenBeforeMicros && isGivenAgain(context, map, key, stampMicros)) {
            stampMicros = context.stamps().nextForOthers(plain);
        }
        boolean isByClock = stampMicros > above.timestampMicros();
        if (!isByClock) {
            stampMicros = context.futureTimestamps()
                    .next(map, key, plain, above, context.clock().monotonicNanos());
        }
        Version version = new Version(stampMicros, context.self());
        return new Ballot(version, isByClock && !isCountedOn(context.stamps(), stampMicros), clockOffsetMicros);
    }

    /**
     * Whether a timestamp is well ahead of this member's wall clock, because the hybrid clock has observed one like it.
     * It says nothing about the wall clock, and a replica whose clock is a little late must not refuse it.
     */
    private static boolean isCountedOn(HybridClock hlc, long timestampMicros) {
        long aheadMicros = hlc.aheadMicros(timestampMicros);
        return aheadMicros > LEAD_MICROS_MAX && aheadMicros <= HybridClock.AHEAD_MICROS_MAX;
    }

    /** Whether {@link #justAbove} this version gives a ballot below this member's clock. */
    static boolean isPast(CoordinatorContext context, Version version) {
        return version.timestampMicros() < context.stamps().nowMicros() - FutureTimestamps.STEP_MICROS_MAX;
    }

    /**
     * The lowest ballot above a version: step 15.
     *
     * @throws io.kvmesh.api.OverloadedException if too many keys have had such ballots lately
     */
    static Ballot justAbove(CoordinatorContext context, KeyOfMap key, Version above) {
        long micros = context.futureTimestamps()
                .next(key.map(), key.key(), false, above, context.clock().monotonicNanos());
        return new Ballot(
                new Version(micros, context.self()), false, context.stamps().offsetMicros());
    }

    /** After the clock was set back it may give the very timestamp that the key has from before. */
    private static boolean isGivenAgain(CoordinatorContext context, MapId map, Key key, long stampMicros) {
        @Nullable Version stored = context.engine().readVersionResident(map, key);
        return stored != null && stored.equals(new Version(stampMicros, context.self()));
    }

    /** After its wall clock is set right, a member gives timestamps from the wrong time until a replica rejects one. */
    boolean isTrusted(HybridClock hlc) {
        return !isByClock || (hlc.isTrusted(clockOffsetMicros) && !hlc.isTooFarAhead(version.timestampMicros()));
    }
}
