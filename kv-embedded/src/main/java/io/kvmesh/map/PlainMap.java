package io.kvmesh.map;

import io.kvmesh.api.CodecException;
import io.kvmesh.api.ConsistencyLevel;
import io.kvmesh.api.KeyRange;
import io.kvmesh.api.KvScan;
import io.kvmesh.codec.PlainValues;
import io.kvmesh.coordinator.MapScan.Found;
import io.kvmesh.coordinator.Operation;
import io.kvmesh.coordinator.RangeScan;
import io.kvmesh.coordinator.Step;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.Version;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;
import java.util.function.LongConsumer;
import java.util.function.LongPredicate;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A map whose keys and values are {@linkplain PlainValues plain data}, with the version of each entry. Immutable, safe
 * for any thread.
 */
public final class PlainMap<K, V> {
    /** Of a write whose value was replaced before anybody could see it. No entry has this version. */
    public static final String REPLACED = "0@0000000000000000";

    private final MapState<K, V> state;
    private final Levels levels;
    private final PlainValues values;

    PlainMap(MapState<K, V> state, Levels levels, PlainValues values) {
        this.state = state;
        this.levels = levels;
        this.values = values;
    }

    /**
     * Key and value as plain data.
     *
     * @param timeLeft null if the value has no end
     */
    public record Entry(
            Object key,
            @Nullable Object value,
            Version version,
            @Nullable Duration timeLeft) {}

    /**
     * Entries in the order of their keys.
     *
     * @param cursor for the next page; null at the end
     */
    public record Page(List<Entry> entries, @Nullable String cursor) {}

    /**
     * Which keys a page has. What is null sets no bound.
     *
     * @param to the first key behind the range
     */
    public record Range(
            @Nullable String from,
            @Nullable String to,
            @Nullable String prefix,
            boolean reversed,
            @Nullable String cursor) {}

    /**
     * How a write has ended.
     *
     * @param version of what was written, or of what is there instead; null if nothing is
     */
    public record Outcome(boolean applied, @Nullable String version) {}

    /** The plain form of keys and values. */
    public record Shape(PlainValues.Shape key, PlainValues.Shape value) {}

    public String name() {
        return state.name();
    }

    public Shape shape() {
        return new Shape(
                values.shapeOf(state.spec().keyType()),
                values.shapeOf(state.spec().genericValueType()));
    }

    public PlainMap<K, V> readingAt(ConsistencyLevel level) {
        if (!level.isForReads()) {
            throw new IllegalArgumentException("consistency " + level + " is for writes only");
        }
        return new PlainMap<>(state, levels.with(level, levels.write()), values);
    }

    public PlainMap<K, V> writingAt(ConsistencyLevel level) {
        return new PlainMap<>(state, levels.with(levels.read(), level), values);
    }

    /** The level of conditions is that of the map, or this one if that is stricter. */
    public PlainMap<K, V> changingAt(ConsistencyLevel level) {
        if (!level.isMajority()) {
            throw new IllegalArgumentException(
                    "a condition needs a majority, which consistency " + level + " is not; take QUORUM");
        }
        ConsistencyLevel conditional = level == ConsistencyLevel.ALL ? level : levels.conditional();
        return new PlainMap<>(
                state,
                new Levels(
                        levels.read(),
                        level,
                        conditional,
                        levels.writeQuorum(),
                        levels.timeToLiveMicros(),
                        levels.stalenessNanos()),
                values);
    }

    public PlainMap<K, V> withTimeToLive(Duration timeToLive) {
        return new PlainMap<>(state, levels.withTimeToLive(timeToLive), values);
    }

    /** Throws {@link IllegalArgumentException} if this is a system map, as each write would. */
    public void requireWritable() {
        state.requireWritable();
    }

    /** Whether keys are records, which have no form as a simple text. */
    public boolean hasRecordKeys() {
        return state.spec().keyType().isRecord();
    }

    /**
     * The key as the application has it.
     *
     * @throws IllegalArgumentException if this is no key of the map, and why
     */
    public K typedKey(@Nullable Object plain) {
        return state.spec().keyType().cast(values.fromPlain(plain, state.spec().keyType(), "key"));
    }

    public Object plainKey(Object typed) {
        return Objects.requireNonNull(values.toPlain(typed, state.spec().keyType()));
    }

    /**
     * The key as it is stored.
     *
     * @throws IllegalArgumentException if this is no key of the map, or too large
     */
    public Key key(@Nullable Object plain) {
        K typed = typedKey(plain);
        return refusingBadInput(() -> state.key(typed));
    }

    /**
     * The value as it is stored.
     *
     * @throws IllegalArgumentException if this is no value of the map, or too large
     */
    public byte[] encode(@Nullable Object plain) {
        V typed = state.spec()
                .valueType()
                .cast(values.fromPlain(plain, state.spec().genericValueType(), "value"));
        return refusingBadInput(() -> state.encodeValue(typed));
    }

    /** So a {@link CodecException} that reaches a tool is always one of what is stored. */
    private static <T> T refusingBadInput(Supplier<T> encoding) {
        try {
            return encoding.get();
        } catch (CodecException e) {
            throw new IllegalArgumentException(e.getMessage(), e);
        }
    }

    /**
     * The entry of a key; null if it has no value.
     *
     * @param room is told the size of the stored value before that is decoded, and may throw
     */
    public @Nullable Entry get(Key key, LongConsumer room) {
        Cell cell = state.use(key, levels);
        if (cell == null) {
            return null;
        }
        room.accept(cell.value().length);
        return entryOf(key, cell);
    }

    private Entry entryOf(Key key, Cell cell) {
        return new Entry(
                plainKey(state.decodeKey(key)),
                values.toPlain(state.found(cell), state.spec().genericValueType()),
                cell.writtenVersion(),
                state.timeLeft(cell));
    }

    /**
     * Begins a write; null deletes.
     *
     * @return waits for its end
     */
    public Supplier<Outcome> startWrite(Key key, byte @Nullable [] value) {
        Operation<?> write = state.write(key, value, levels, state.deadlineFromNow());
        return () -> {
            write.await();
            return applied(write);
        };
    }

    /**
     * Writes, or deletes, if the present version is a wanted one, atomically.
     *
     * @param condition gets null if the key has no value
     */
    public Outcome writeIf(Key key, byte @Nullable [] value, Predicate<@Nullable String> condition) {
        Operation<Outcome> change = state.changed(key, levels.read(), state.conditional(levels), cell -> {
            String version = cell == null || !state.isLive(cell)
                    ? null
                    : cell.writtenVersion().toString();
            if (!condition.test(version)) {
                return Step.keep(new Outcome(false, version));
            }
            return value == null ? Step.write(null, null) : state.writing(value, null, levels);
        });
        Outcome refused = change.resultNow();
        return refused == null ? applied(change) : refused;
    }

    private static Outcome applied(Operation<?> write) {
        return new Outcome(true, Objects.toString(write.written(), REPLACED));
    }

    /**
     * Entries in the order of their keys.
     *
     * @param keyOfText the plain key that a bound of the range stands for
     * @param hasRoom is told the size of each stored entry; the page ends with the first for which it says no
     */
    public Page page(Range range, Function<String, @Nullable Object> keyOfText, int limit, LongPredicate hasRoom) {
        KvScan<K, V> scan = OrderedScan.of(state, levels, keysOf(range, keyOfText));
        scan = range.reversed() ? scan.reversed() : scan;
        scan = range.cursor() == null ? scan : scan.after(range.cursor());
        // One more tells whether there is something behind the page.
        Walk<Found> walk = ((OrderedScan<K, V>) scan)
                .walk(RangeScan::nextRecords, found -> state.isLive(found.cell()) ? found : null, limit + 1L);
        List<Entry> entries = new ArrayList<>();
        boolean wantsMore = true;
        while (wantsMore && walk.hasNext()) {
            Found found = walk.next();
            wantsMore = hasRoom.test((long) found.key().length() + found.cell().value().length)
                    && entries.size() + 1 < limit;
            entries.add(entryOf(found.key(), found.cell()));
        }
        Key last = walk.lastKey();
        return new Page(entries, last != null && walk.hasNext() ? ScanToken.of(state, last) : null);
    }

    private KeyRange<K> keysOf(Range range, Function<String, @Nullable Object> keyOfText) {
        if (range.prefix() == null) {
            return new KeyRange<>(
                    range.from() == null ? null : typedKey(keyOfText.apply(range.from())),
                    range.to() == null ? null : typedKey(keyOfText.apply(range.to())));
        }
        Class<K> type = state.spec().keyType();
        if (type != String.class || range.from() != null || range.to() != null) {
            throw new IllegalArgumentException("prefix is for keys that are texts, and goes without from and to");
        }
        KeyRange<String> texts = KeyRange.prefix(range.prefix());
        return new KeyRange<>(type.cast(texts.from()), type.cast(texts.to()));
    }
}
