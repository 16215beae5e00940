package io.kvmesh.http;

import io.kvmesh.api.ConsistencyLevel;
import io.kvmesh.map.PlainMap;
import io.kvmesh.map.PlainMap.Range;
import io.kvmesh.map.PlainMap.Stored;
import io.kvmesh.model.Key;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Lists the entries of a map page by page. Guarded by its own monitor.
 *
 * <p>Keys are spread by their hash, so each scan of a range reads a block of every partition. Where values are large,
 * that is far more than the few entries of a page. One scan then lists the keys of many pages, and each value is read
 * when its page is asked for. The cursor names the rest of that list behind its position, so only the client that goes
 * on with the same listing gets it. A member that does not have the list scans from the position.
 */
final class Lists {
    private static final int PAGE_DEFAULT = 100;
    private static final int PAGE_MAX = 10_000;
    private static final long PAGE_BYTES_MAX = 4 << 20;

    /** From this mean size of entries on, keys are listed ahead. */
    private static final long LARGE_ENTRY_BYTES = 16 << 10;

    private static final int LISTED_KEYS_MAX = 1_000;
    private static final long LISTED_NANOS_MAX = TimeUnit.MINUTES.toNanos(1);

    /** Each has about 256 KiB of keys at most. */
    private static final int LISTINGS_MAX = 16;

    private static final int MAPS_MAX = 256;

    /** Stands between the position and the name of a listing. Positions are Base64, which has no dot. */
    private static final char LISTING_MARK = '.';

    private final ServedMaps maps;
    private final Map<String, Long> meanBytesOfMap = new LinkedHashMap<>();
    private final Map<Listing, KeysAhead> listings = new LinkedHashMap<>();

    /** What the request for the next page will say. */
    private record Listing(
            String id, String map, Range range, @Nullable ConsistencyLevel level) {}

    /** The next keys of a range; empty at its end. */
    private record KeysAhead(List<Key> keys, long listedNanos) {}

    Lists(ServedMaps maps) {
        this.maps = maps;
    }

    Answer list(Request request) {
        String limit = Objects.requireNonNullElse(request.parameter("limit"), Integer.toString(PAGE_DEFAULT));
        if (!limit.matches("[1-9][0-9]{0,5}") || Integer.parseInt(limit) > PAGE_MAX) {
            throw HttpFailure.bad("limit " + Quotes.of(limit) + " must be between 1 and " + PAGE_MAX);
        }
        Listing listing = listingOf(request);
        PlainMap<?, ?> found = maps.find(request);
        if (found == null) {
            maps.checkForOwn(listing.range);
            return answer(request, List.of(), null);
        }
        PlainMap<?, ?> map = listing.level == null ? found : found.readingAt(listing.level);
        return request.memory().reading(() -> new Page(request, map, listing, Integer.parseInt(limit)).fill());
    }

    private static Listing listingOf(Request request) {
        String reverse = Objects.requireNonNullElse(request.parameter("reverse"), "false");
        if (!reverse.equals("true") && !reverse.equals("false")) {
            throw HttpFailure.bad("reverse " + Quotes.of(reverse) + " must be true or false");
        }
        String cursor = request.parameter("cursor");
        String id = "";
        if (cursor != null && cursor.indexOf(LISTING_MARK) >= 0) {
            id = cursor.substring(cursor.indexOf(LISTING_MARK) + 1);
            cursor = cursor.substring(0, cursor.indexOf(LISTING_MARK));
        }
        Range range = new Range(
                request.parameter("from"),
                request.parameter("to"),
                request.parameter("prefix"),
                reverse.equals("true"),
                cursor);
        return new Listing(
                id, ServedMaps.nameIn(request), range, Command.readLevelOf(request.parameter("consistency")));
    }

    private static Answer answer(Request request, List<JsonPieces> entries, @Nullable String cursor) {
        return new JsonPieces()
                .append("{\"entries\":[")
                .appendAll(entries)
                .append("],\"cursor\":" + request.json().text(cursor) + "}")
                .toAnswer();
    }

    private synchronized @Nullable Long meanBytesOf(String map) {
        return meanBytesOfMap.get(map);
    }

    private synchronized void noteMeanBytes(String map, long bytes) {
        putLast(meanBytesOfMap, map, bytes, MAPS_MAX);
    }

    private synchronized @Nullable KeysAhead keysAhead(Listing listing) {
        listings.values().removeIf(ahead -> System.nanoTime() - ahead.listedNanos > LISTED_NANOS_MAX);
        return listings.get(listing);
    }

    private synchronized void forget(Listing listing) {
        listings.remove(listing);
    }

    private synchronized void remember(Listing listing, KeysAhead ahead) {
        putLast(listings, listing, ahead, LISTINGS_MAX);
    }

    private static <K, V> void putLast(Map<K, V> eldestFirst, K key, V value, int sizeMax) {
        eldestFirst.remove(key);
        eldestFirst.put(key, value);
        if (eldestFirst.size() > sizeMax) {
            eldestFirst.remove(eldestFirst.keySet().iterator().next());
        }
    }

    /** One attempt to read a page. Confined to one thread. */
    private final class Page {
        private final Request request;
        private final PlainMap<?, ?> map;
        private final Listing listing;
        private final int limit;
        private final List<JsonPieces> entries = new ArrayList<>();
        private long storedBytes;

        /** The part of the range that is behind the keys of this page. */
        private Range rest;

        Page(Request request, PlainMap<?, ?> map, Listing listing, int limit) {
            this.request = request;
            this.map = map;
            this.listing = listing;
            this.limit = limit;
            this.rest = listing.range;
        }

        Answer fill() {
            KeysAhead ahead = keysAhead(listing);
            Long meanBytes = meanBytesOf(listing.map);
            boolean isLarge =
                    ahead != null || (meanBytes == null ? map.sampleEntryBytes() : meanBytes) >= LARGE_ENTRY_BYTES;
            String cursor = isLarge ? fillByKeys(ahead == null ? listKeys() : ahead) : fillByScan();
            if (!entries.isEmpty()) {
                noteMeanBytes(listing.map, storedBytes / entries.size());
            }
            return answer(request, entries, cursor);
        }

        /** Returns the cursor. */
        private @Nullable String fillByScan() {
            // One more tells whether there is something behind the page.
            Iterator<Stored> found = map.scan(rest, this::plainKey, limit + 1L);
            Key last = null;
            while (found.hasNext()) {
                Stored next = found.next();
                if (isFull() || !add(next)) {
                    return map.cursorOf(Objects.requireNonNull(last));
                }
                last = next.key();
            }
            return null;
        }

        /** Returns the cursor. */
        private @Nullable String fillByKeys(KeysAhead first) {
            for (KeysAhead ahead = first; !ahead.keys.isEmpty(); ahead = listKeys()) {
                for (int i = 0; i < ahead.keys.size(); i++) {
                    if (isFull() || !addIfPresent(ahead.keys.get(i))) {
                        String id = Long.toHexString(UUID.randomUUID().getLeastSignificantBits());
                        List<Key> left = List.copyOf(ahead.keys.subList(i, ahead.keys.size()));
                        forget(listing);
                        remember(
                                new Listing(id, listing.map, rest, listing.level),
                                new KeysAhead(left, ahead.listedNanos));
                        return rest.cursor() + LISTING_MARK + id;
                    }
                    rest = rest.after(map.cursorOf(ahead.keys.get(i)));
                }
            }
            forget(listing);
            return null;
        }

        private KeysAhead listKeys() {
            return new KeysAhead(map.firstKeys(rest, this::plainKey, LISTED_KEYS_MAX), System.nanoTime());
        }

        private @Nullable Object plainKey(String text) {
            return ServedMaps.plainKey(request, map, text);
        }

        private boolean isFull() {
            return entries.size() == limit || storedBytes >= PAGE_BYTES_MAX;
        }

        private boolean addIfPresent(Key key) {
            Stored stored = map.find(key);
            return stored == null || add(stored);
        }

        /** Returns false if memory is short. The first entry must fit, or the client would not get on. */
        private boolean add(Stored stored) {
            try {
                entries.add(JsonPieces.ofEntry(request, map, stored, Json.object()));
                storedBytes += stored.bytes();
                return true;
            } catch (MemoryBudget.Shortage e) {
                if (entries.isEmpty()) {
                    throw e;
                }
                return false;
            }
        }
    }
}
