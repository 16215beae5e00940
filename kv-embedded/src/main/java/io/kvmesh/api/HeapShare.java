package io.kvmesh.api;

/** Scales the defaults of memory settings down, so that they fit into a small heap together. Stateless. */
final class HeapShare {
    private HeapShare() {}

    /** So many bytes, or the largest heap divided by the divisor if that is less. */
    static long atMost(long bytes, int divisor) {
        return Math.min(bytes, Runtime.getRuntime().maxMemory() / divisor);
    }
}
