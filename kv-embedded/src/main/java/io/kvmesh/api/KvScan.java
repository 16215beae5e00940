package io.kvmesh.api;

import java.util.Map;
import java.util.stream.Stream;

/**
 * A way through the keys of a map in their order. Immutable, safe for any thread: each method returns another scan, or
 * reads anew.
 *
 * <pre>{@code
 * map.scan(KeyRange.prefix("order:2026-")).reversed().limit(10).stream().forEach(...);
 * }</pre>
 *
 * <p>A scan shows what is there all the time exactly once, and what comes or goes meanwhile perhaps. Each entry is as
 * {@link KvMap#get} would have shown it at some moment during the scan, at the level of the map's view; there is no
 * common moment for all of them. Entries cannot be changed.
 *
 * <p>The order costs something, because keys are spread over the members by their hash: each page looks into all
 * partitions. Whoever wants all entries and no order is faster with {@link KvMap#forEach}.
 */
public interface KvScan<K, V> {

    /** The same keys in the opposite order. */
    KvScan<K, V> reversed();

    /** The first so many entries only, of a stream as of a page; at least one. */
    KvScan<K, V> limit(long limit);

    /**
     * The keys behind a page, in the order of this scan. The text may come from another member, from before a restart,
     * or from a scan in the opposite direction, of which this one shows what was before.
     *
     * @param next what {@link KvPage#next} told
     * @throws IllegalArgumentException if the text is damaged, or belongs to another map
     */
    KvScan<K, V> after(String next);

    /**
     * The entries in order. The stream is lazy: it reads about 1 MiB at a time, and holds a few MiB at most, however
     * many entries there are. It need not be closed.
     */
    Stream<Map.Entry<K, V>> stream();

    /** The keys in order, as {@link #stream} has them. No value is moved between members. */
    Stream<K> keys();

    /** How many entries {@link #stream} would show. It takes time in proportion to that number, and moves no value. */
    default long count() {
        return keys().count();
    }

    /** The first entries, at most so many, and how to go on behind them. */
    KvPage<K, V> page(int size);
}
