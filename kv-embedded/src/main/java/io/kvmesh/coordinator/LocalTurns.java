package io.kvmesh.coordinator;

import io.kvmesh.model.Key;
import io.kvmesh.model.KeyOfMap;
import io.kvmesh.model.MapId;
import java.util.ArrayDeque;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Lets the calls of a standalone store wait while a function of the application runs on their key, in the order of
 * their arrival. Safe for any thread. Safety does not depend on it: the engine compares before it writes.
 */
final class LocalTurns {
    /** The first call of a key has the turn. A queue is changed only inside a compute method of the map. */
    private final ConcurrentHashMap<KeyOfMap, ArrayDeque<LocalCas<?>>> queues = new ConcurrentHashMap<>();

    /** Whether a call on this key has to queue. */
    boolean isTaken(MapId map, Key key) {
        return !queues.isEmpty() && queues.containsKey(new KeyOfMap(map, key));
    }

    /**
     * Queues a call, unless too many wait. A call that has others ahead is told of its turn by {@link LocalCas#onTurn}.
     *
     * @return how many calls are ahead
     */
    int enter(LocalCas<?> call) {
        int[] ahead = {0};
        queues.compute(call.key, (key, known) -> {
            ArrayDeque<LocalCas<?>> queue = known == null ? new ArrayDeque<>(1) : known;
            ahead[0] = queue.size();
            if (ahead[0] <= UpdateOperation.WAITING_MAX) {
                queue.add(call);
            }
            return queue;
        });
        return ahead[0];
    }

    /** Whether a call waits behind the one that has the turn of a key. */
    boolean hasWaiters(KeyOfMap key) {
        boolean[] found = {false};
        queues.computeIfPresent(key, (same, queue) -> {
            found[0] = queue.size() > 1;
            return queue;
        });
        return found[0];
    }

    /** Takes a call out of its queue, and passes the turn on if it had it. No effect if it is in none. */
    void leave(LocalCas<?> call) {
        @Nullable LocalCas<?>[] next = {null};
        queues.computeIfPresent(call.key, (key, queue) -> {
            boolean hadTurn = call.equals(queue.peek());
            queue.remove(call);
            next[0] = hadTurn ? queue.peek() : null;
            return queue.isEmpty() ? null : queue;
        });
        if (next[0] != null) {
            next[0].onTurn();
        }
    }

    /** Takes a waiting call out of its queue if it may go ahead of the one that has the turn. */
    boolean bypass(LocalCas<?> call) {
        boolean[] left = {false};
        queues.computeIfPresent(call.key, (key, queue) -> {
            LocalCas<?> holder = queue.element();
            left[0] = !call.equals(holder) && call.mayBypass(holder.isRerunning()) && queue.remove(call);
            return queue;
        });
        return left[0];
    }
}
