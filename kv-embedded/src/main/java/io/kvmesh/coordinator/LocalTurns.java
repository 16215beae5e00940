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
                call.hasHadTurn = ahead[0] == 0;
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
            queue.remove(call);
            next[0] = passTurn(queue);
            return queue.isEmpty() ? null : queue;
        });
        if (next[0] != null) {
            next[0].onTurn();
        }
    }

    /**
     * Lets a waiting call go ahead of the first function in its queue, if it may. A call with a function leaves the
     * queue and runs at once. Any other call moves in front of that function together with the like calls before it, so
     * that writes keep their order.
     */
    void bypass(LocalCas<?> call) {
        @Nullable LocalCas<?>[] next = {null};
        queues.computeIfPresent(call.key, (key, queue) -> {
            LocalCas<?> slow = firstFunctionBefore(call, queue);
            if (slow == null || call.hasHadTurn || !call.mayBypass(slow.isRerunning()) || !queue.contains(call)) {
                return queue;
            }
            if (call.hasFunction()) {
                queue.remove(call);
                call.hasHadTurn = true;
                next[0] = call;
            } else {
                moveAhead(call, slow.isRerunning(), queue);
                next[0] = passTurn(queue);
            }
            return queue;
        });
        if (next[0] != null) {
            next[0].onTurn();
        }
    }

    private static @Nullable LocalCas<?> firstFunctionBefore(LocalCas<?> call, ArrayDeque<LocalCas<?>> queue) {
        for (LocalCas<?> other : queue) {
            if (other.equals(call)) {
                break;
            } else if (other.hasFunction()) {
                return other;
            }
        }
        return null;
    }

    private static void moveAhead(LocalCas<?> last, boolean isExclusive, ArrayDeque<LocalCas<?>> queue) {
        ArrayDeque<LocalCas<?>> moving = new ArrayDeque<>();
        ArrayDeque<LocalCas<?>> staying = new ArrayDeque<>();
        LocalCas<?> call;
        do {
            call = queue.remove();
            boolean moves = !call.hasFunction() && (staying.isEmpty() || call.mayBypass(isExclusive));
            (moves ? moving : staying).add(call);
        } while (!call.equals(last));
        staying.descendingIterator().forEachRemaining(queue::addFirst);
        moving.descendingIterator().forEachRemaining(queue::addFirst);
    }

    /** Returns the first call of a queue if it is to be told of its turn now. */
    private static @Nullable LocalCas<?> passTurn(ArrayDeque<LocalCas<?>> queue) {
        LocalCas<?> first = queue.peek();
        if (first == null || first.hasHadTurn) {
            return null;
        }
        first.hasHadTurn = true;
        return first;
    }
}
