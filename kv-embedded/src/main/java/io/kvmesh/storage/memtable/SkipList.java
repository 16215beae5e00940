package io.kvmesh.storage.memtable;

import io.kvmesh.model.Key;
import io.kvmesh.storage.memtable.Leaves.LeafCopy;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/**
 * Sorted keys in an arena, each with a number that its user gives a meaning. One writer at a time; any number of
 * readers meanwhile, without a lock.
 *
 * <p>The list is unrolled: its links lead from one of the {@link Leaves} to another, and each of them holds many keys,
 * so that a search meets few places in memory.
 *
 * <ol>
 *   <li>A {@link KeyFilter} ends most searches for keys that are not there.
 *   <li>A search descends the towers to the leaf with the greatest lower bound that is not greater than the key. The
 *       first leaf has no lower bound.
 *   <li>It looks for the key by its fingerprint. If the leaf was divided meanwhile, the key may be further on, where
 *       the search is continued; an entry that is found is right in any case, since nodes neither move nor go away.
 *   <li>A new key is added to its leaf. A full leaf is divided before: a new leaf with its upper half is linked behind
 *       it, and then it gives that half up, so that a reader finds a key in one of the two at any moment.
 * </ol>
 *
 * All of the last step that takes memory is done by {@link #prepare}, which readers do not notice.
 */
final class SkipList {
    /** Enough for 4^12 leaves. */
    static final int HEIGHT_MAX = 12;

    private static final int NONE = Leaves.NONE;
    private static final byte[] NO_BOUND = {};
    private static final long HASH_FACTOR = 0x9E3779B97F4A7C15L;

    private final KeyNodes nodes;
    private final Leaves leaves;
    private final int head;

    /** For how many keys a filter is made with the first one; 0 for none. */
    private final int keysExpected;

    private volatile @Nullable KeyFilter filter;

    /** The last leaf of each level. Used by the writer. */
    private final int[] tail = new int[HEIGHT_MAX];
    /** The leaf of the sought key, and the one before it on each level above. Used by the writer. */
    private final int[] before = new int[HEIGHT_MAX];
    /** The node of the greatest key, or 0. Used by the writer. */
    private int greatest = NONE;
    /** The hash of the key that was sought last. Used by the writer. */
    private long hash;
    /** What was prepared last. Used by the writer. */
    private int preparedNode;
    /** A leaf with room for what was prepared last. Used by the writer. */
    private int preparedLeaf;
    /** What is in the leaf that is divided. Used by the writer. */
    private final LeafCopy divided;
    /** Levels in use. A reader that sees too few is slower, not wrong. */
    private volatile int height = 1;
    /** Draws the heights of towers; no one gains from guessing them. */
    private long random = 0x9E3779B97F4A7C15L;

    /** @param keysExpected a guess, which costs time or memory if it is wrong */
    SkipList(Arena arena, int keysExpected) {
        this.keysExpected = keysExpected < KeyFilter.KEYS_MIN ? 0 : keysExpected;
        nodes = new KeyNodes(arena);
        leaves = new Leaves(arena, nodes);
        divided = new LeafCopy(leaves, nodes);
        head = leaves.add(HEIGHT_MAX, NO_BOUND);
        Arrays.fill(tail, head);
    }

    /** The node of a key, or 0. */
    int find(Key key) {
        byte[] bytes = key.bytes();
        long high = KeyNodes.prefix(bytes, 0);
        long low = KeyNodes.prefix(bytes, Long.BYTES);
        long soughtHash = hash(bytes, high, low);
        if (!mayHave(soughtHash)) {
            return NONE;
        }
        int sought = fingerprint(soughtHash);
        int leaf = descend(bytes, high, low, 0);
        while (true) {
            int state = leaves.state(leaf);
            // After the state: a leaf that gave entries up leads to the one that has them.
            int next = leaves.next(leaf, 0);
            if (next != NONE && leaves.compareBound(next, bytes, high, low) <= 0) {
                leaf = next;
                continue;
            }
            int node = leaves.find(leaf, Leaves.count(state), bytes, sought);
            if (node != NONE || leaves.isUndivided(leaf, state)) {
                return node;
            }
        }
    }

    /** As {@link #find}, and remembers the place of a key that is not there for {@link #prepare}. */
    int findForPut(Key key) {
        byte[] bytes = key.bytes();
        long high = KeyNodes.prefix(bytes, 0);
        long low = KeyNodes.prefix(bytes, Long.BYTES);
        hash = hash(bytes, high, low);
        // Early, so that the word which add() writes comes from memory during the descent.
        boolean mayBeThere = mayHave(hash);
        if (isBehindAll(bytes, high, low)) {
            System.arraycopy(tail, 0, before, 0, HEIGHT_MAX);
            return NONE;
        }
        int leaf = head;
        int greater = NONE;
        for (int level = HEIGHT_MAX - 1; level >= height; level--) {
            before[level] = head;
        }
        for (int level = height - 1; level >= 0; level--) {
            int next = leaves.next(leaf, level);
            while (next != greater && leaves.compareBound(next, bytes, high, low) <= 0) {
                leaf = next;
                next = leaves.next(leaf, level);
            }
            greater = next;
            before[level] = leaf;
        }
        return mayBeThere ? leaves.find(leaf, Leaves.count(leaves.state(leaf)), bytes, fingerprint(hash)) : NONE;
    }

    private boolean mayHave(long keyHash) {
        KeyFilter known = filter;
        return known == null || known.mightContain(keyHash);
    }

    /** Whether a key belongs into the last leaf because it is greater than all others. */
    private boolean isBehindAll(byte[] key, long high, long low) {
        if (greatest == NONE) {
            return true;
        }
        // The last leaf is empty when a key that it was made for was prepared and not added. Then this key may be less
        // than its lower bound.
        return nodes.compare(greatest, key, high, low) < 0 && Leaves.count(leaves.state(tail[0])) > 0;
    }

    /**
     * Gets ready what {@link #add} needs for a key that is not there. Throws for lack of memory, or else that does not.
     *
     * @param key the one that {@link #findForPut} did not find just before
     * @param number what it is to have
     */
    void prepare(Key key, int number) {
        byte[] bytes = key.bytes();
        int leaf = before[0];
        if (keysExpected > 0 && filter == null) {
            filter = new KeyFilter(keysExpected);
        }
        int node = nodes.add(bytes, fingerprint(hash), number);
        if (Leaves.count(leaves.state(leaf)) == Leaves.ENTRIES_MAX) {
            leaf = divide(leaf, node, bytes);
        }
        preparedNode = node;
        preparedLeaf = leaf;
    }

    /** Adds the key that was prepared last. What its number stands for is seen by whoever sees the key. */
    void add() {
        int node = preparedNode;
        KeyFilter known = filter;
        if (known != null) {
            known.add(hash);
        }
        leaves.append(preparedLeaf, node, fingerprint(hash));
        if (greatest == NONE || (preparedLeaf == tail[0] && nodes.compare(node, greatest) > 0)) {
            greatest = node;
        }
    }

    /** Makes room for a node, and returns the leaf that has it. Memory is had before anything changes. */
    private int divide(int leaf, int node, byte[] key) {
        divided.load(leaf);
        int last = divided.node(divided.count() - 1);
        if (nodes.compare(node, last) > 0 && mayBeginBehind(leaf)) {
            return linkBehind(nodes.separator(last, node), divided.count());
        }
        int kept = divided.count() / 2;
        int added = linkBehind(nodes.separator(divided.node(kept - 1), divided.node(kept)), kept);
        leaves.keep(leaf, divided, kept);
        return leaves.compareBound(added, key) <= 0 ? added : leaf;
    }

    /**
     * Whether a key behind all of a full leaf begins one of its own, which keeps leaves full where keys ascend. Not if
     * that left two leaves in a row with few keys, as keys that descend towards the leaf would.
     */
    private boolean mayBeginBehind(int leaf) {
        int next = leaves.next(leaf, 0);
        return next == NONE || Leaves.count(leaves.state(next)) >= Leaves.ENTRIES_MAX / 2;
    }

    /** Links a leaf behind the one of the sought key, with the divided entries from one on. */
    private int linkBehind(byte[] bound, int from) {
        int levels = drawHeight();
        int added = leaves.add(levels, bound);
        for (int i = from; i < divided.count(); i++) {
            leaves.append(added, divided.node(i), nodes.fingerprint(divided.node(i)));
        }
        for (int level = 0; level < levels; level++) {
            leaves.link(added, level, leaves.next(before[level], level));
        }
        for (int level = 0; level < levels; level++) {
            leaves.link(before[level], level, added);
            if (tail[level] == before[level]) {
                tail[level] = added;
            }
        }
        if (levels > height) {
            height = levels;
        }
        return added;
    }

    /** One in four towers has a second level, one in four of those a third, and so on. */
    private int drawHeight() {
        random ^= random << 13;
        random ^= random >>> 7;
        random ^= random << 17;
        int drawn = 1 + Long.numberOfTrailingZeros(random | 1L << 62) / 2;
        return Math.min(HEIGHT_MAX, drawn);
    }

    /** The first leaf. */
    int firstLeaf() {
        return head;
    }

    /** A leaf at or before the one that has this key, or would have it. */
    int leafOf(byte[] key) {
        return descend(key, KeyNodes.prefix(key, 0), KeyNodes.prefix(key, Long.BYTES), 0);
    }

    /** A leaf at or before the last one with a lower bound less than this key. */
    int leafBefore(byte[] key) {
        return descend(key, KeyNodes.prefix(key, 0), KeyNodes.prefix(key, Long.BYTES), -1);
    }

    /**
     * A leaf with a lower bound that compares with the key as that much at most. Divisions may have put others behind
     * it meanwhile.
     */
    private int descend(byte[] key, long high, long low, int orderMax) {
        int leaf = head;
        int greater = NONE;
        for (int level = height - 1; level >= 0; level--) {
            int next = leaves.next(leaf, level);
            while (next != greater && leaves.compareBound(next, key, high, low) <= orderMax) {
                leaf = next;
                next = leaves.next(leaf, level);
            }
            // A lower level need not compare with this one again.
            greater = next;
        }
        return leaf;
    }

    /** A leaf that had no other one behind it. */
    int lastLeaf() {
        int leaf = head;
        for (int level = height - 1; level >= 0; level--) {
            for (int next = leaves.next(leaf, level); next != NONE; next = leaves.next(leaf, level)) {
                leaf = next;
            }
        }
        return leaf;
    }

    /** What it takes beside its arena. */
    long filterBytes() {
        KeyFilter known = filter;
        return known == null ? 0 : known.sizeBytes();
    }

    Leaves leaves() {
        return leaves;
    }

    KeyNodes nodes() {
        return nodes;
    }

    /** A byte that tells most keys apart, so that few of them need be compared. */
    private static int fingerprint(long hash) {
        return (int) (hash >>> 56);
    }

    /** Nothing stored depends on it. */
    private static long hash(byte[] key, long high, long low) {
        long hash = (high ^ key.length) * HASH_FACTOR;
        hash = (Long.rotateLeft(hash, 32) ^ low) * HASH_FACTOR;
        int at = KeyNodes.PREFIX_BYTES;
        for (; at + Long.BYTES <= key.length; at += Long.BYTES) {
            hash = (Long.rotateLeft(hash, 32) ^ Words.getLong(key, at)) * HASH_FACTOR;
        }
        if (at < key.length) {
            hash = (Long.rotateLeft(hash, 32) ^ KeyNodes.prefix(key, at)) * HASH_FACTOR;
        }
        return hash;
    }
}
