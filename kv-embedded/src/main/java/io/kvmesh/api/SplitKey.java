package io.kvmesh.api;

/**
 * A sum, 0 at first, to which members add without waiting for each other. Safe for any thread. Each member changes a
 * key of its own, so a split key takes more additions than a {@link KvCounter}, and reading it costs more.
 *
 * <p>No addition is lost. A call that fails with an outcome of UNKNOWN may have counted. As for a counter, calls throw
 * {@link UnavailableException} where one of two members has crashed and there is no witness or tie-breaker.
 */
public interface SplitKey {
    /** Adds a number, which may be negative. The sum overflows as a {@code long} does. */
    void add(long delta);

    /**
     * All additions that returned before this call, and any of those under way. It need not be the sum of one moment.
     */
    long sum();
}
