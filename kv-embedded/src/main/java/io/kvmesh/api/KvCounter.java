package io.kvmesh.api;

/**
 * A number that all members change, 0 at first. Safe for any thread; no change is lost, whoever makes one at the same
 * time.
 *
 * <p>A call that fails with an outcome of UNKNOWN may have counted, see {@link KvException#outcome()}. Counting once
 * more would then count twice.
 *
 * <p>Where one of two members has crashed and there is neither a witness nor a {@link TieBreaker}, calls throw
 * {@link UnavailableException}: see {@link KvSettings#goOnAloneAfter}.
 */
public interface KvCounter {
    long get();

    /** Adds a number, which may be negative, and returns the sum. */
    long add(long delta);

    default long increment() {
        return add(1);
    }

    /** Sets the number if it is the expected one, and returns whether it was. */
    boolean compareAndSet(long expected, long next);
}
