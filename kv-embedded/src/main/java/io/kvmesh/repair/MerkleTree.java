package io.kvmesh.repair;

import io.kvmesh.model.Murmur3.Hash128;
import io.kvmesh.runtime.Invariants;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Sums of the hashes of all cells of a partition, by which two replicas find out where they differ. Immutable.
 *
 * <ol>
 *   <li>A key belongs to the leaf that the first bits of its own hash name, so that both sides have the same leaves
 *       without agreeing on anything but their number, and a difference stays in its leaf.
 *   <li>A leaf is the sum of the hashes of its cells: in whatever order they are met, and over whatever tables they are
 *       spread.
 *   <li>A node is the sum of its sixteen children. So trees of different depth have the same root if they are equal.
 * </ol>
 */
final class MerkleTree {
    static final int FAN_OUT_BITS = 4;
    static final int FAN_OUT = 1 << FAN_OUT_BITS;
    /** A tree of a partition has at most 65,536 leaves, and takes about a megabyte. */
    static final int LEVELS_MAX = 4;
    /** One that differs is not alone in its leaf, and the others are named as well: each takes some thirty bytes. */
    static final int KEYS_PER_LEAF = 8;

    private final long keys;
    /** For each level, the root first: two numbers for each of its nodes. */
    private final List<long[]> levels;

    private MerkleTree(long keys, List<long[]> levels) {
        this.keys = keys;
        this.levels = levels;
    }

    /** How many levels below the root suit so many keys. */
    static int levelsFor(long keys) {
        int levels = 0;
        while (levels < LEVELS_MAX && (long) KEYS_PER_LEAF << (levels * FAN_OUT_BITS) < keys) {
            levels++;
        }
        return levels;
    }

    static int leaves(int levels) {
        return 1 << (levels * FAN_OUT_BITS);
    }

    /** The leaf of a key with this hash, in a tree of so many levels. */
    static int leafOf(Hash128 key, int levels) {
        return leafOf(key.high(), levels);
    }

    private static int leafOf(long keyHigh, int levels) {
        return levels == 0 ? 0 : (int) (keyHigh >>> (Long.SIZE - levels * FAN_OUT_BITS));
    }

    long keys() {
        return keys;
    }

    /** How many levels there are below the root. */
    int levels() {
        return levels.size() - 1;
    }

    Hash128 root() {
        return node(0, 0);
    }

    Hash128 node(int level, int index) {
        long[] sums = levels.get(level);
        return new Hash128(sums[2 * index], sums[2 * index + 1]);
    }

    /** The children of a node, in their order. */
    List<Hash128> children(int level, int index) {
        Invariants.check(level < levels(), "level %d of %d has children", level, levels());
        List<Hash128> children = new ArrayList<>(FAN_OUT);
        for (int child = 0; child < FAN_OUT; child++) {
            children.add(node(level + 1, index * FAN_OUT + child));
        }
        return children;
    }

    /** Collects the cells of a partition. Not safe for several threads. */
    static final class Builder {
        /** Beyond so many keys the leaves are summed up as the cells come, in an array that would be long for few. */
        private static final int LISTED_MAX = 2_048;

        private static final int LISTED_FIRST = 16;
        private static final int NUMBERS = 3;

        /** The first half of the hash of each key, and both halves of that of its cell. */
        private long[] listed = new long[NUMBERS * LISTED_FIRST];

        private long @Nullable [] leaves;
        private long keys;

        /** Adds a cell, and a key with it that was not added before. */
        void add(Hash128 key, Hash128 cell) {
            if (leaves == null && keys == LISTED_MAX) {
                leaves = sumsOfListed(LEVELS_MAX);
            }
            if (leaves == null) {
                list(key, cell);
            } else {
                add(leaves, leafOf(key.high(), LEVELS_MAX), cell.high(), cell.low());
            }
            keys++;
        }

        private void list(Hash128 key, Hash128 cell) {
            int at = NUMBERS * (int) keys;
            if (at == listed.length) {
                listed = Arrays.copyOf(listed, 2 * at);
            }
            listed[at] = key.high();
            listed[at + 1] = cell.high();
            listed[at + 2] = cell.low();
        }

        long keys() {
            return keys;
        }

        /** The tree of what was added, with so many levels below the root. */
        MerkleTree build(int levels) {
            Invariants.check(levels >= 0 && levels <= LEVELS_MAX, "%d levels of at most %d", levels, LEVELS_MAX);
            long[] sums;
            if (leaves == null) {
                sums = sumsOfListed(levels);
            } else {
                sums = leaves.clone();
                for (int level = LEVELS_MAX; level > levels; level--) {
                    sums = parents(sums);
                }
            }
            long[][] built = new long[levels + 1][];
            built[levels] = sums;
            for (int level = levels; level > 0; level--) {
                built[level - 1] = parents(built[level]);
            }
            return new MerkleTree(keys, List.of(built));
        }

        private long[] sumsOfListed(int levels) {
            long[] sums = new long[2 * leaves(levels)];
            for (int at = 0; at < NUMBERS * keys; at += NUMBERS) {
                add(sums, leafOf(listed[at], levels), listed[at + 1], listed[at + 2]);
            }
            return sums;
        }

        private static void add(long[] sums, int leaf, long high, long low) {
            sums[2 * leaf] += high;
            sums[2 * leaf + 1] += low;
        }

        private static long[] parents(long[] sums) {
            long[] parents = new long[sums.length / FAN_OUT];
            for (int i = 0; i < sums.length; i++) {
                parents[i / (2 * FAN_OUT) * 2 + i % 2] += sums[i];
            }
            return parents;
        }
    }
}
