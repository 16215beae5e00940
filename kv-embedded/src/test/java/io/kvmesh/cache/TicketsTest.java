package io.kvmesh.cache;

import static org.assertj.core.api.Assertions.assertThat;

import io.kvmesh.api.ConsistencyLevel;
import io.kvmesh.model.Key;
import io.kvmesh.model.MapId;
import io.kvmesh.runtime.SystemClock;
import io.kvmesh.storage.Clearings;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A read that was under way while its key changed leaves no entry. */
class TicketsTest {
    private static final MapId MAP = MapId.ofName("posts");
    private static final Key KEY = Key.of(0, new byte[] {1});

    private final HotKeyCache cache = new HotKeyCache(1 << 20, new SystemClock());

    private boolean fills(long ticket) {
        cache.put(MAP, KEY, ticket, new HotKeyCache.Entry(null, ConsistencyLevel.ONE, 0, List.of()));
        return cache.find(MAP, KEY) != null;
    }

    @Test
    void theEndOfALeaseVoidsEarlierTickets() {
        long before = cache.ticket(MAP, KEY);
        cache.invalidate(MAP, KEY);

        assertThat(fills(before)).isFalse();
        assertThat(fills(cache.ticket(MAP, KEY))).isTrue();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void noTicketIsValidUntilTheCellOrTheClearingIsStored(boolean clears) {
        MapId written = clears ? Clearings.MAP.id() : MAP;
        assertThat(fills(cache.ticket(MAP, KEY))).isTrue();

        cache.beforeWrite(written, KEY);
        long during = cache.ticket(MAP, KEY);
        assertThat(fills(during)).isFalse();
        cache.afterWrite(written, KEY);

        assertThat(fills(during)).isFalse();
        assertThat(fills(cache.ticket(MAP, KEY))).isTrue();
    }

    @Test
    void theEntriesStayWithinTheirBytes() {
        List<Key> keys = IntStream.range(0, 100)
                .mapToObj(i -> Key.of(i, new byte[100_000]))
                .toList();
        keys.forEach(key -> cache.put(
                MAP, key, cache.ticket(MAP, key), new HotKeyCache.Entry(null, ConsistencyLevel.ONE, 0, List.of())));

        assertThat(keys.stream().filter(key -> cache.find(MAP, key) != null).count())
                .isBetween(1L, 10L);
    }
}
