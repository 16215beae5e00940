package io.kvmesh.coordinator;

import io.kvmesh.model.Actor;
import io.kvmesh.model.Cell;
import io.kvmesh.model.KeyOfMap;
import io.kvmesh.model.SiblingKind;
import io.kvmesh.replica.SiblingWrite;
import io.kvmesh.replica.SiblingWrite.Author;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Gives dots to sibling writes for which no replica can be reached. Guarded by its own monitor.
 *
 * <p>This member has no copy of such a key, so each write has a new actor. A busy counter would grow by an entry for
 * each addition. The cell of a counter therefore stays in memory for a while, as the copy of its actor.
 */
final class DetachedWrites {
    private static final int COUNTERS_MAX = 4_096;
    private static final long COUNTER_NANOS = TimeUnit.MINUTES.toNanos(10);

    private final CoordinatorContext context;
    private final LongSupplier random;

    /** The oldest first. */
    private final Map<KeyOfMap, Copy> counters = new LinkedHashMap<>();

    private record Copy(Actor actor, Cell cell, long untilNanos) {}

    DetachedWrites(CoordinatorContext context, LongSupplier random) {
        this.context = context;
        this.random = random;
    }

    /** See {@link SiblingWrite#applyTo}. */
    synchronized Cell cellOf(KeyOfMap key, SiblingWrite write) {
        long nowNanos = context.clock().monotonicNanos();
        Copy known = counters.get(key);
        Copy copy = known != null && nowNanos - known.untilNanos < 0 ? known : null;
        Actor actor = copy == null ? new Actor(context.self(), random.getAsLong()) : copy.actor;
        Author author = new Author(actor, context.stamps().nowMicros(), 0);
        Cell cell = write.applyTo(copy == null ? null : copy.cell, author, context.stamps());
        if (write.kind() == SiblingKind.COUNTER) {
            counters.put(key, new Copy(actor, cell, copy == null ? nowNanos + COUNTER_NANOS : copy.untilNanos));
        }
        if (counters.size() > COUNTERS_MAX) {
            counters.remove(counters.keySet().iterator().next());
        }
        return cell;
    }
}
