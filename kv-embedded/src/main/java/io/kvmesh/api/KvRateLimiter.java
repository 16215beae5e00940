package io.kvmesh.api;

/**
 * Lets callers of all members together do something so many times in a span of time. Safe for any thread.
 *
 * <p>After a pause as many may begin at once as the limit allows for a whole span; then one follows the other evenly.
 * So within any span at most twice the limit are let through. Time is that of the members' wall clocks; a member whose
 * clock differs from the majority's goes by the majority's.
 *
 * <p>A changed limit of the same name has its new rate at once. It starts with all of its permits if the old limit
 * needs more than the new span to recover, and otherwise with the part that has recovered.
 *
 * <p>When one of two members goes on alone, the limit goes on from its last state. After a network partition without
 * a witness or tie-breaker both members go on, and each grants the whole limit until they meet. Without
 * {@link KvSettings#fastFailover} calls throw {@link UnavailableException} instead.
 */
public interface KvRateLimiter {
    /**
     * Whether the caller may go on now.
     *
     * @throws KvException if too few replicas answer. It is for the caller to go on then, or not to
     */
    boolean tryAcquire();
}
