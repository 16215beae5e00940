package io.kvmesh.watch;

import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.Version;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * The keys of a map that expire next on this replica. Not safe for several threads.
 *
 * <p>The queue gets each cell that is written, and each cell of a walk over the map. When it is full it drops its last
 * key and lowers its horizon to that key's expiry. Once it has room again, another walk collects the keys from the
 * horizon on. So a map with few expiring keys is walked once.
 */
final class ExpiryQueue {
    static final int KEYS_MAX = 1 << 17;
    private static final long NO_HORIZON = Long.MAX_VALUE;

    private final int keysMax;
    private final Map<Key, Entry> byKey = new HashMap<>();
    private final TreeSet<Entry> byTime = new TreeSet<>(
            Comparator.<Entry>comparingLong(entry -> entry.dueMicros).thenComparing(entry -> entry.key));

    /** Keys that expire at this time or later may be missing. */
    private long horizonMicros;

    /** A value that has expired. */
    record Expired(Key key, Version version, long expiryMicros) {}

    private static final class Entry {
        final Key key;

        /** Not after the expiry. It stays when the expiry moves later, which spares each write a change of the tree. */
        final long dueMicros;

        Version version;
        long expiryMicros;

        Entry(Key key, Version version, long expiryMicros) {
            this.key = key;
            this.dueMicros = expiryMicros;
            this.version = version;
            this.expiryMicros = expiryMicros;
        }
    }

    /** @param sinceMicros values that expired before are of no interest */
    ExpiryQueue(long sinceMicros, int keysMax) {
        this.horizonMicros = sinceMicros;
        this.keysMax = keysMax;
    }

    /**
     * Takes the newest cell of a key.
     *
     * @return when the value before has expired, if that was before this write; else {@link Cell#NEVER}
     */
    long onStored(Key key, Cell cell) {
        Entry before = byKey.get(key);
        long expiredMicros =
                before != null && before.expiryMicros <= cell.version().timestampMicros()
                        ? before.expiryMicros
                        : Cell.NEVER;
        if (before != null && cell.expiryMicros() >= before.dueMicros) {
            before.version = cell.writtenVersion();
            before.expiryMicros = cell.expiryMicros();
            return expiredMicros;
        }
        if (before != null) {
            byTime.remove(byKey.remove(key));
        }
        if (cell.expiryMicros() != Cell.NEVER) {
            offer(key, cell.writtenVersion(), cell.expiryMicros());
        }
        return expiredMicros;
    }

    /** Takes a cell that was read, unless a write has brought the key. */
    void offer(Key key, Version version, long expiryMicros) {
        if (expiryMicros >= horizonMicros || byKey.containsKey(key)) {
            return;
        }
        Entry entry = new Entry(key, version, expiryMicros);
        byKey.put(key, entry);
        byTime.add(entry);
        if (byKey.size() > keysMax) {
            Entry last = Objects.requireNonNull(byTime.pollLast());
            byKey.remove(last.key);
            horizonMicros = Math.min(horizonMicros, last.dueMicros);
        }
    }

    /** Removes the next value that has expired by a time; null if there is none. */
    @Nullable
    Expired poll(long nowMicros) {
        while (!byTime.isEmpty() && byTime.first().dueMicros <= nowMicros) {
            Entry entry = Objects.requireNonNull(byTime.pollFirst());
            byKey.remove(entry.key);
            if (entry.expiryMicros <= nowMicros) {
                return new Expired(entry.key, entry.version, entry.expiryMicros);
            }
            offer(entry.key, entry.version, entry.expiryMicros);
        }
        return null;
    }

    /** The next walk is to find the values again that have expired since a time. */
    void rewind(long sinceMicros) {
        horizonMicros = Math.min(horizonMicros, sinceMicros);
    }

    boolean needsWalk(long nowMicros) {
        boolean hasDueKeys = !byTime.isEmpty() && byTime.first().dueMicros <= nowMicros;
        return horizonMicros != NO_HORIZON
                && (byKey.size() <= keysMax / 2 || (horizonMicros <= nowMicros && !hasDueKeys));
    }

    /** Returns the expiry from which the walk is to {@link #offer} cells. */
    long beginWalk() {
        long sinceMicros = horizonMicros;
        horizonMicros = NO_HORIZON;
        return sinceMicros;
    }
}
