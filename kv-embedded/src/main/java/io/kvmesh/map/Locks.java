package io.kvmesh.map;

import io.kvmesh.api.KvLock;
import io.kvmesh.model.HybridClock;
import io.kvmesh.runtime.Blocking;
import io.kvmesh.runtime.Clock;
import io.kvmesh.runtime.Job;
import io.kvmesh.runtime.Lane;
import io.kvmesh.runtime.Scheduler;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;

/** What all locks of one member share: tokens, queues and the sweeper. Safe for any thread. */
public final class Locks {
    final Clock clock;
    final HybridClock hlc;
    final Blocking blocking;
    final Members members;
    final LockTokens tokens;
    final LocalLockQueues localQueues = new LocalLockQueues();
    final MeshLockQueues meshQueues;

    private final Maps maps;
    private final Scheduler scheduler;
    private final LockSweeper sweeper;
    private final AtomicBoolean sweeps = new AtomicBoolean();

    /** Opens the system maps of docs/formats/system-maps.md, each on its first use. */
    public record Maps(
            Supplier<DistributedKvMap<String, String>> locks,
            Supplier<DistributedKvMap<String, Long>> tokens,
            Supplier<DistributedKvMap<String, String>> waiters) {}

    /** The members that share the locks, as this member knows them now. */
    public interface Members {
        String ownId();

        /** Returns the position of this member among all, from 0. */
        int ownRank();

        int count();

        /** Waits briefly for the majority's time, if this member has just started or its wall clock was just set. */
        void ensureClockCompared();

        /** Whether every member is known to choose its tokens above the floor of {@link LockTokens}. */
        boolean allKnowTheFloor();
    }

    public Locks(Maps maps, Members members, Clock clock, HybridClock hlc, Blocking blocking, Scheduler scheduler) {
        this.maps = maps;
        this.members = members;
        this.clock = clock;
        this.hlc = hlc;
        this.blocking = blocking;
        this.scheduler = scheduler;
        this.tokens = new LockTokens(maps.tokens(), members, clock, hlc);
        this.meshQueues = new MeshLockQueues(maps.waiters(), members, clock, hlc);
        this.sweeper = new LockSweeper(maps, tokens, members, clock, hlc, blocking);
    }

    public KvLock lock(String name, Duration lease) {
        Spans.require(lease, "lease");
        KvLock lock = new LeaseLock(this, maps.locks().get(), name, lease.toMillis());
        startSweeping();
        return lock;
    }

    /** Starts the job that deletes the entries of free locks. A store without locks never needs it. Idempotent. */
    public void startSweeping() {
        if (!sweeps.get() && sweeps.compareAndSet(false, true)) {
            Job job = scheduler.job(Lane.JOB, "deleting free locks", LockSweeper.INTERVAL_NANOS, sweeper);
            job.runAfter(LockSweeper.INTERVAL_NANOS);
        }
    }
}
