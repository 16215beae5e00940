package io.kvmesh.coordinator;

import io.kvmesh.api.ConsistencyLevel;
import io.kvmesh.model.Key;
import io.kvmesh.model.MapId;
import io.kvmesh.model.Version;
import io.kvmesh.replica.Vote;
import io.kvmesh.runtime.Job;
import io.kvmesh.runtime.Lane;
import io.kvmesh.runtime.Scheduler;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Lets the plain writes that callers of this member make of one key at the same time share a round. Guarded by its own
 * monitor, under which it calls nobody.
 *
 * <ol>
 *   <li>The first write of a key goes to the replicas at once. Writes that come meanwhile wait for its end.
 *   <li>Only the last of the waiting values is sent then. The others take effect just before it, where nobody can see
 *       them, and their callers learn what becomes of the last one.
 *   <li>A write in doubt need not find out what became of it if others wait: their round takes over, above all that it
 *       has proposed. It took effect earlier, or does so just before them.
 *   <li>A write whose replicas are silent holds others up for an eighth of the operation timeout at most.
 * </ol>
 *
 * So a key has one write of each member under way, however many callers there are. More of them would outvote each
 * other, until replicas no longer remember what became of which.
 */
final class SharedWrites {
    /** Each waiting write holds its value. With so many for one key they go on without waiting. */
    static final int WAITING_MAX = 256;

    /** A write waits for two looks at most. */
    private static final int LOOKS_PER_TIMEOUT = 16;

    private final Map<Place, Queue> queues = new LinkedHashMap<>();
    private final Job look;
    private final long lookNanos;

    /** Writes with the same place can share a round. */
    record Place(MapId map, Key key, ConsistencyLevel level) {}

    private static final class Queue {
        WriteOperation underWay;
        List<WriteOperation> waiting = List.of();

        /** Whether writes waited at the last look already. */
        boolean overdue;

        Queue(WriteOperation underWay) {
            this.underWay = underWay;
        }

        /** The write that stands for all waiting ones is under way from now on. Returns what begins it. */
        Runnable advance(Version above) {
            List<WriteOperation> callers = waiting;
            WriteOperation shared = WriteOperation.standingFor(callers);
            underWay = shared;
            waiting = List.of();
            overdue = false;
            return () -> shared.sendFor(callers, above);
        }
    }

    SharedWrites(Scheduler scheduler, long operationTimeoutNanos) {
        this.lookNanos = operationTimeoutNanos / LOOKS_PER_TIMEOUT;
        this.look = scheduler.job(Lane.CONTROL, "releasing writes that wait", lookNanos, this::releaseOverdue);
    }

    /**
     * Whether a write is to be sent now. If not, it ends with a write that stands for it.
     *
     * @param asksOthers false where one replica counts. Such a write waits only for one that began while more did: that
     *     one could not find out what became of it behind a newer write
     */
    boolean enter(Place place, WriteOperation write, boolean asksOthers) {
        Runnable next;
        synchronized (this) {
            Queue queue = asksOthers ? queues.putIfAbsent(place, new Queue(write)) : queues.get(place);
            if (queue == null || (!asksOthers && !queue.underWay.asksOthers)) {
                return true;
            }
            if (queue.waiting.isEmpty()) {
                queue.waiting = new ArrayList<>();
            }
            queue.waiting.add(write);
            next = queue.waiting.size() < WAITING_MAX ? null : queue.advance(Vote.NOTHING);
        }
        if (next == null) {
            look.runAfter(lookNanos);
        } else {
            next.run();
        }
        return false;
    }

    /**
     * Lets a write in doubt end with those that wait for it. False if there are none.
     *
     * @param above the greatest version that it has proposed or met
     */
    boolean handOver(Place place, WriteOperation write, Version above) {
        Runnable next;
        synchronized (this) {
            Queue queue = queues.get(place);
            if (queue == null || !queue.underWay.equals(write) || queue.waiting.isEmpty()) {
                return false;
            }
            queue.waiting.add(0, write);
            next = queue.advance(above);
        }
        next.run();
        return true;
    }

    /** A write has ended. */
    void leave(Place place, WriteOperation write) {
        Runnable next;
        synchronized (this) {
            Queue queue = queues.get(place);
            if (queue == null || !queue.underWay.equals(write)) {
                return;
            }
            if (queue.waiting.isEmpty()) {
                queues.remove(place);
                return;
            }
            next = queue.advance(Vote.NOTHING);
        }
        next.run();
    }

    private long releaseOverdue() {
        List<Runnable> next = new ArrayList<>();
        synchronized (this) {
            for (Queue queue : queues.values()) {
                if (queue.overdue) {
                    next.add(queue.advance(Vote.NOTHING));
                } else if (!queue.waiting.isEmpty()) {
                    queue.overdue = true;
                    look.runAfter(lookNanos);
                }
            }
        }
        next.forEach(Runnable::run);
        return Job.WHEN_ASKED;
    }
}
