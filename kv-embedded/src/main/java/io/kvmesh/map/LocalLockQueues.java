package io.kvmesh.map;

import io.kvmesh.runtime.Signal;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;

/**
 * The threads of this member that wait for each lock, in the order of their arrival. Only the first of them asks the
 * replicas. Guarded by its own monitor.
 */
final class LocalLockQueues {
    /** Has no empty queue. */
    private final Map<String, Set<Waiter>> queues = new HashMap<>();

    /** One waiting thread. */
    static final class Waiter {
        private volatile Signal wakeUp = new Signal();

        /** Returns the signal for the next wait. Call it before looking at the lock, so that no wake-up is lost. */
        Signal nextWakeUp() {
            Signal next = new Signal();
            wakeUp = next;
            return next;
        }
    }

    synchronized Waiter enter(String name) {
        Waiter waiter = new Waiter();
        queues.computeIfAbsent(name, absent -> new LinkedHashSet<>()).add(waiter);
        return waiter;
    }

    synchronized boolean hasWaiters(String name) {
        return queues.containsKey(name);
    }

    synchronized boolean isFirst(String name, Waiter waiter) {
        Set<Waiter> queue = queues.get(name);
        return queue != null && queue.iterator().next().equals(waiter);
    }

    synchronized void leave(String name, Waiter waiter) {
        boolean wasFirst = isFirst(name, waiter);
        Set<Waiter> queue = queues.get(name);
        if (queue != null && queue.remove(waiter) && queue.isEmpty()) {
            queues.remove(name);
        }
        if (wasFirst) {
            wakeFirst(name);
        }
    }

    synchronized void wakeFirst(String name) {
        Set<Waiter> queue = queues.get(name);
        if (queue != null) {
            queue.iterator().next().wakeUp.fire();
        }
    }
}
