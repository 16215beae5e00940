package io.kvmesh.coordinator;

import io.kvmesh.api.OverloadedException;
import io.kvmesh.model.Key;
import io.kvmesh.model.KeyOfMap;
import io.kvmesh.model.MapId;
import io.kvmesh.model.Version;
import java.util.Iterator;
import java.util.LinkedHashMap;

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
final class StampsAbove {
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
        long floorMicros = last == null ? stored.timestampMicros() : Math.max(last.micros, stored.timestampMicros());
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
