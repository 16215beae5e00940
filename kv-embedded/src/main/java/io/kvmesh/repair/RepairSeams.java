package io.kvmesh.repair;

import io.kvmesh.membership.ClusterView;
import io.kvmesh.model.Key;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.MapId;
import io.kvmesh.replica.CopyPermits;
import io.kvmesh.replica.PageMessages.KeyedCell;
import io.kvmesh.replica.Replica;
import io.kvmesh.replica.Settler;
import io.kvmesh.runtime.Clock;
import io.kvmesh.runtime.Jobs;
import io.kvmesh.runtime.Scheduler;
import io.kvmesh.runtime.Signal;
import io.kvmesh.storage.Clearings;
import io.kvmesh.storage.StorageEngine;
import io.kvmesh.transport.Messenger;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * What all parts of a comparison use. Immutable.
 *
 * @param replica takes what other members have
 * @param view yields the newest view of the cluster, which must know all members by now
 * @param jobs lets the code of jobs wait
 */
public record RepairSeams(
        StorageEngine engine,
        Replica replica,
        Messenger messenger,
        Supplier<ClusterView> view,
        Clock clock,
        Scheduler scheduler,
        Jobs jobs,
        Settler settler,
        CopyPermits permits) {
    /**
     * How many bytes of records a comparison reads, or moves, in a second: little beside what the disk and one
     * processor can do, so that those who wait for answers do not notice.
     */
    static final long BYTES_PER_SECOND_MAX = 32L << 20;
    /** How many bytes of records are read in one go: what else waits for the lane comes between. */
    static final long STEP_BYTES_MAX = 1L << 20;

    /**
     * So many bytes of a move of partitions are fetched, or checked for a hand-over, without giving way to callers. A
     * small ring then changes within seconds, and the second quorum that each write needs meanwhile ends as soon.
     */
    static final long BURST_BYTES = 256L << 20;

    /** While callers are active, a job pauses for so many times what its step took. */
    static final int GIVE_WAY_STEPS = 2;

    /** A step that a silent member has made long says nothing of the next one. */
    private static final long GIVE_WAY_NANOS_MAX = TimeUnit.MILLISECONDS.toNanos(100);

    private static final int SETTLED_AT_ONCE_MAX = 32;
    private static final int SETTLE_ATTEMPTS_MAX = 3;

    /** Whether replicas join the cells of a map. Then an older cell can have something that a newer one lacks. */
    static boolean hasSiblings(StorageEngine engine, MapId map) {
        MapDescriptor descriptor = engine.map(map);
        return descriptor != null && descriptor.hasSiblings();
    }

    /**
     * Has replicas agree on keys before cells are copied that may be proposals which failed. A mere copy could give
     * such a cell a majority, while a replica that was not heard has a newer proposal that was computed without it.
     *
     * <p>Returns also if no majority answers. The floor then keeps such a cell out, unless it is sent as confirmed.
     */
    void settle(MapId map, List<KeyedCell> cells) {
        if (map.equals(Clearings.MAP.id())) {
            // A clearing is a plain deletion that keeps its stamp under any ballot, and a later one contains it.
            return;
        }
        if (hasSiblings(engine, map)) {
            // No such cell is a proposal, and a Paxos repair would choose one cell instead of joining them.
            return;
        }
        for (int from = 0; from < cells.size(); from += SETTLED_AT_ONCE_MAX) {
            List<KeyedCell> open = cells.subList(from, Math.min(cells.size(), from + SETTLED_AT_ONCE_MAX));
            for (int attempt = 0; !open.isEmpty(); attempt++) {
                if (attempt == SETTLE_ATTEMPTS_MAX) {
                    return;
                }
                open = unsettled(Objects.requireNonNull(engine.map(map)), open);
            }
        }
    }

    private List<KeyedCell> unsettled(MapDescriptor map, List<KeyedCell> cells) {
        List<KeyedCell> failed = Collections.synchronizedList(new ArrayList<>());
        List<Signal> ends = new ArrayList<>();
        for (KeyedCell each : cells) {
            Signal end = new Signal();
            ends.add(end);
            settler.settle(map, each.key(), each.cell(), settled -> {
                if (!settled) {
                    failed.add(each);
                }
                end.fire();
            });
        }
        ends.forEach(jobs::await);
        return failed;
    }

    /** Asks for permits for some cells at once, and returns those that were given. */
    Map<Key, CopyPermits.Permit> permitsFor(MapId map, List<KeyedCell> cells) {
        MapDescriptor descriptor = Objects.requireNonNull(engine.map(map));
        Map<Key, CopyPermits.Permit> given = Collections.synchronizedMap(new TreeMap<>());
        List<Signal> ends = new ArrayList<>();
        for (KeyedCell each : cells) {
            Signal end = new Signal();
            ends.add(end);
            permits.request(descriptor, each.key(), each.cell(), permit -> {
                if (permit != null) {
                    given.put(each.key(), permit);
                }
                end.fire();
            });
        }
        ends.forEach(jobs::await);
        return given;
    }

    /** Lets a job wait until so many bytes are paid for. They cost more if others use the engine meanwhile. */
    void pay(long bytes) {
        long dueNanos = bytes * TimeUnit.SECONDS.toNanos(1) / BYTES_PER_SECOND_MAX;
        long activity = engine.activity();
        jobs.pause(dueNanos);
        if (engine.activity() != activity) {
            giveWay(dueNanos);
        }
    }

    /** Leaves processor, disk and network to callers, after a step of a job that took so long. */
    void giveWay(long stepNanos) {
        jobs.pause(Math.min(GIVE_WAY_NANOS_MAX, GIVE_WAY_STEPS * stepNanos));
    }
}
