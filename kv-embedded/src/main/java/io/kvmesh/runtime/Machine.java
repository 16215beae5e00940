package io.kvmesh.runtime;

import java.lang.management.ManagementFactory;
import java.lang.management.MemoryUsage;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;

/** What the JVM tells of itself, and chance that decides nothing but what is measured. Stateless. */
public final class Machine {
    private Machine() {}

    /**
     * How often one collector has stopped the application since the JVM began, and for how long in all.
     */
    public record Pauses(String collector, long count, long millis) {}

    /** Collectors that count concurrent work, which stops nobody, are left out. */
    public static List<Pauses> pauses() {
        return ManagementFactory.getGarbageCollectorMXBeans().stream()
                .filter(collector -> !collector.getName().endsWith("Cycles"))
                .map(collector ->
                        new Pauses(collector.getName(), collector.getCollectionCount(), collector.getCollectionTime()))
                .toList();
    }

    public static MemoryUsage heap() {
        return ManagementFactory.getMemoryMXBean().getHeapMemoryUsage();
    }

    /** True once in so many calls, a power of two. Threads share nothing for it, as they would with a counter. */
    public static boolean oneIn(int calls) {
        return calls == 1 || (ThreadLocalRandom.current().nextInt() & (calls - 1)) == 0;
    }
}
