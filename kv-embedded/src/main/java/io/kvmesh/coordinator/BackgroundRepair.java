package io.kvmesh.coordinator;

import io.kvmesh.runtime.RandomSource;

/**
 * Chooses the reads after which all replicas are compared and repaired in the background. Safe for any thread.
 *
 * <p>That costs more than the read itself, so few are chosen. It finds what hints and read repair have missed, in
 * keys that are read often.
 */
final class BackgroundRepair {
    /** How many of a thousand reads are chosen. */
    static final int CHOSEN_PER_MILLE = 10;

    private final RandomSource random;

    /** @param random of this member */
    BackgroundRepair(RandomSource random) {
        this.random = random;
    }

    boolean isNextChosen() {
        return random.nextInt(1_000) < CHOSEN_PER_MILLE;
    }
}
