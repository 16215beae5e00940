package io.kvmesh.coordinator;

import io.kvmesh.model.KeyOfMap;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The changes that callers of this member make of the same keys at the same time. Guarded by its own monitor.
 *
 * <p>One of them leads: it has the replicas promise a ballot. The others wait, and take part in what it proposes. So
 * callers of one member are no rivals, and a key that all of them change costs one round for many.
 */
final class KeyQueues {
    private final Map<KeyOfMap, ArrayDeque<ConditionalOperation<?>>> waiting = new HashMap<>();
    private long begun;

    /** Counts an operation that begins, of any key. What has a smaller number began earlier. */
    synchronized long begin() {
        return ++begun;
    }

    /** The number of the latest operation that has begun. */
    synchronized long latestBegun() {
        return begun;
    }

    /** Whether this one leads now; else it waits for its turn. */
    synchronized boolean enter(KeyOfMap key, ConditionalOperation<?> operation) {
        ArrayDeque<ConditionalOperation<?>> queue = waiting.get(key);
        if (queue == null) {
            waiting.put(key, new ArrayDeque<>(0));
            return true;
        }
        queue.add(operation);
        return false;
    }

    /** Takes the next one that waits, if it can take part in this change. */
    synchronized @Nullable ConditionalOperation<?> next(KeyOfMap key, SharedChange change) {
        ArrayDeque<ConditionalOperation<?>> queue = waiting.get(key);
        while (queue != null && !queue.isEmpty()) {
            ConditionalOperation<?> next = queue.peek();
            if (!next.isDone() && !change.admits(next)) {
                return null;
            }
            queue.poll();
            if (!next.isDone()) {
                return next;
            }
        }
        return null;
    }

    /** What these took part in did not take effect: they wait again, before all others. */
    synchronized void putBack(KeyOfMap key, List<ConditionalOperation<?>> operations) {
        ArrayDeque<ConditionalOperation<?>> queue = waiting.get(key);
        if (queue != null) {
            for (int i = operations.size() - 1; i >= 0; i--) {
                // It may wait already, if no ballot was proposed since it was last put back.
                queue.remove(operations.get(i));
                queue.addFirst(operations.get(i));
            }
        }
    }

    /** The one that led is over. Returns who leads next; null if nobody waits. */
    synchronized @Nullable ConditionalOperation<?> leave(KeyOfMap key) {
        ArrayDeque<ConditionalOperation<?>> queue = waiting.get(key);
        ConditionalOperation<?> next = queue == null ? null : queue.poll();
        if (next == null) {
            waiting.remove(key);
        }
        return next;
    }
}
