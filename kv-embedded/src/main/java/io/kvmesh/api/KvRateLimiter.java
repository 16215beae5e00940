package io.kvmesh.api;

/**
 * Lets callers of all members together do something so many times in a span of time. Safe for any thread.
 *
 * <p>After a pause as many may begin at once as the limit allows for a whole span; then one follows the other evenly.
 * So within any span at most twice the limit are let through. Times are those of the members' wall clocks.
 *
 * <p>Where one of two members has crashed and there is no witness, calls throw {@link UnavailableException}: see
 * {@link KvSettings#goOnAloneAfter}.
 */
public interface KvRateLimiter {
    /**
     * Whether the caller may go on now.
     *
     * @throws KvException if too few replicas answer. It is for the caller to go on then, or not to
     */
    boolean tryAcquire();
}
