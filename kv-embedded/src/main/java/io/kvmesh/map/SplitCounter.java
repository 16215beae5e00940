package io.kvmesh.map;

import io.kvmesh.api.SplitKey;
import java.util.List;
import java.util.function.IntSupplier;
import java.util.stream.IntStream;

/**
 * A sum over several keys of a map. Each member adds to one part, so its callers share rounds and compete with no other
 * member. Immutable, safe for any thread.
 *
 * @param parts has {@code name#0} and so on
 * @param rank differs from member to member as a rule
 */
public record SplitCounter(DistributedKvMap<String, Long> parts, String name, IntSupplier rank) implements SplitKey {
    /** Into how many keys a split key is cut. Stored sums depend on it, so it can only grow. */
    private static final int SPLIT_PARTS = 64;

    @Override
    public void add(long delta) {
        parts.merge(name + "#" + rank.getAsInt() % SPLIT_PARTS, delta, Long::sum);
    }

    @Override
    public long sum() {
        List<String> keys = IntStream.range(0, SPLIT_PARTS)
                .mapToObj(part -> name + "#" + part)
                .toList();
        return parts.getAll(keys).values().stream().mapToLong(Long::longValue).sum();
    }
}
