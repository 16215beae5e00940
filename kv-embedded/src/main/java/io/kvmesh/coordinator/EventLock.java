package io.kvmesh.coordinator;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Handles events one at a time under its monitor, and performs what they ask for after releasing it. So a subclass
 * calls nothing under its lock that could call back or block.
 */
abstract class EventLock {
    private @Nullable List<Runnable> effects;

    /** Runs an event under the lock, and then its effects in this thread. */
    final void feed(Runnable event) {
        List<Runnable> due;
        synchronized (this) {
            try {
                event.run();
                afterEvent();
                due = effects;
            } finally {
                effects = null;
            }
        }
        for (int i = 0; due != null && i < due.size(); i++) {
            due.get(i).run();
        }
    }

    /** Adds an effect of the present event. */
    final void later(Runnable effect) {
        if (effects == null) {
            effects = new ArrayList<>(4);
        }
        effects.add(effect);
    }

    /** Runs under the lock after each event. */
    abstract void afterEvent();
}
