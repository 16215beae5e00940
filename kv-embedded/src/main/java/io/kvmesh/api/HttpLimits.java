package io.kvmesh.api;

import java.time.Duration;

/**
 * What the clients of one store's HTTP port may take. Immutable.
 *
 * @param headBytes request line and headers of one request
 * @param bodyBytes the body of one request
 * @param memoryBytes large bodies and answers of all requests together, roughly; at least four times {@code bodyBytes}
 * @param connections open ones; beyond it the one that was idle longest is closed
 * @param threads requests that are served at once; an idle connection takes no thread
 * @param timeout for the head of a request, for each 64 KiB of a body or an answer, and for the wait for memory
 * @param idleTimeout after which a connection without a request is closed
 */
public record HttpLimits(
        int headBytes,
        int bodyBytes,
        long memoryBytes,
        int connections,
        int threads,
        Duration timeout,
        Duration idleTimeout) {
    /**
     * 64 KiB, 16 MiB, 128 MiB, 2,048 connections, 128 threads, 10 s and 60 s. In a heap of less than 512 MiB,
     * {@code memoryBytes} is a quarter of the heap, and {@code bodyBytes} at most a quarter of that.
     */
    public static final HttpLimits DEFAULT = withMemory(HeapShare.atMost(128L << 20, 4));

    /** @throws IllegalArgumentException naming the limit that is too small */
    public HttpLimits {
        atLeast("headBytes", headBytes, 1_024);
        atLeast("bodyBytes", bodyBytes, 1_024);
        atLeast("memoryBytes", memoryBytes, 4L * bodyBytes);
        atLeast("threads", threads, 1);
        atLeast("connections", connections, threads);
        atLeast("timeout in milliseconds", timeout.toMillis(), 100);
        atLeast("idleTimeout in milliseconds", idleTimeout.toMillis(), 100);
    }

    private static HttpLimits withMemory(long bytes) {
        return new HttpLimits(
                64 << 10,
                (int) Math.min(16 << 20, bytes / 4),
                bytes,
                2_048,
                128,
                Duration.ofSeconds(10),
                Duration.ofSeconds(60));
    }

    private static void atLeast(String name, long value, long least) {
        if (value < least) {
            throw new IllegalArgumentException("the HTTP limit " + name + " " + value + " must be at least " + least);
        }
    }
}
