package io.kvmesh.api;

import java.time.Duration;
import java.util.Optional;

/**
 * A lock that one caller holds at a time, over all members of a mesh. Safe for any thread.
 *
 * <p>Who takes it has it for the time of its lease, and may renew that. If the holder dies, or cannot reach a majority
 * of the replicas, others get the lock when the lease is over.
 *
 * <p>A holder that is paused for longer than its lease, as by a garbage collection, does not notice at once that others
 * have the lock by now. No lock can prevent that. So each holder has a <em>token</em>, greater than those of all
 * before: pass it on with whatever the lock protects, and refuse there what comes with a lower token than the last one.
 *
 * <p>Leases are judged by the wall clocks of members. If these differ, a lease ends that much earlier for others.
 *
 * <p>Where one of two members has crashed and there is no witness, calls throw {@link UnavailableException}: see
 * {@link KvSettings#goOnAloneAfter}.
 */
public interface KvLock {
    /**
     * Takes the lock if nobody has it.
     *
     * @return empty if somebody has it
     * @throws KvException if too few replicas answer. If its outcome is UNKNOWN the lock may be taken until the lease
     *     is over
     */
    Optional<Hold> tryLock();

    /**
     * Takes the lock as soon as nobody has it.
     *
     * @param patience how long to wait at most
     * @return empty if somebody has it all the time
     */
    Optional<Hold> tryLock(Duration patience);

    /** A lock that is held. Safe for any thread. */
    interface Hold extends AutoCloseable {
        /** Greater than that of every holder before. */
        long token();

        /**
         * Begins the lease anew.
         *
         * @return false if somebody else has taken the lock since
         */
        boolean renew();

        /** Gives the lock back, if nobody else has taken it since. Idempotent. */
        @Override
        void close();
    }
}
