package io.kvmesh.map;

import io.kvmesh.api.KvBatch;
import io.kvmesh.api.KvException;
import io.kvmesh.api.StoreException;
import io.kvmesh.coordinator.Operation;
import io.kvmesh.coordinator.Update;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Calls at the levels of one view of a map. Confined to one thread. */
final class MapBatch<K, V> implements KvBatch<K, V> {
    /** The size of a call whose value is not known before it is read. */
    private static final int AS_READ = -1;

    private final MapState<K, V> state;
    private final Levels levels;
    private final MapSteps<K, V> steps;
    private final List<Call<?>> calls = new ArrayList<>();

    /** Callbacks of several threads raise it. */
    private final AtomicInteger readBytesMax = new AtomicInteger();

    MapBatch(MapState<K, V> state, Levels levels) {
        this.state = state;
        this.levels = levels;
        this.steps = new MapSteps<>(state, levels);
    }

    /** One call, which may be made several times. Immutable. */
    private final class Call<R> {
        private final K key;
        private final int bytes;
        private final Supplier<? extends Operation<R>> beginning;
        private final Function<@Nullable R, @Nullable V> result;

        Call(K key, int bytes, Supplier<? extends Operation<R>> beginning, Function<@Nullable R, @Nullable V> result) {
            this.bytes = bytes;
            this.key = key;
            this.beginning = beginning;
            this.result = result;
        }

        /** Returns what waits for the result. */
        Supplier<Result<K, V>> begin() {
            try {
                Operation<R> begun = beginning.get();
                return () -> {
                    try {
                        return new Result<>(key, result.apply(begun.await()), null);
                    } catch (KvException e) {
                        return new Result<>(key, null, e);
                    } catch (RuntimeException e) {
                        return failed(e);
                    }
                };
            } catch (KvException e) {
                return () -> new Result<>(key, null, e);
            }
        }

        CompletableFuture<Result<K, V>> beginAsync() {
            try {
                return beginning
                        .get()
                        .toFuture(found -> new Result<>(key, result.apply(found), null))
                        .exceptionally(this::failed);
            } catch (KvException e) {
                return CompletableFuture.completedFuture(failed(e));
            }
        }

        private Result<K, V> failed(Throwable failure) {
            if (failure instanceof KvException error) {
                return new Result<>(key, null, error);
            }
            // The other calls of the batch have their results, whatever one function throws.
            String message = "a key of map '" + state.name() + "' was not changed: its function threw " + failure;
            return new Result<>(key, null, new StoreException(message, failure));
        }
    }

    private <R> KvBatch<K, V> add(
            K key, int bytes, Supplier<? extends Operation<R>> beginning, Function<@Nullable R, @Nullable V> result) {
        calls.add(new Call<>(key, bytes, beginning, result));
        return this;
    }

    @Override
    public KvBatch<K, V> get(K key) {
        Key storageKey = state.key(key);
        return add(
                key,
                AS_READ,
                () -> state.readAsync(storageKey, levels.read(), state.deadlineFromNow()),
                cell -> state.found(read(storageKey, cell)));
    }

    private @Nullable Cell read(Key key, @Nullable Cell cell) {
        state.readBytes = readBytesMax.accumulateAndGet(cell == null ? 0 : cell.value().length, Math::max);
        return state.used(key, cell);
    }

    /** As {@link #get}, with nothing for a value that cannot be decoded. */
    void getIfPossible(K key) {
        Key storageKey = state.key(key);
        add(
                key,
                AS_READ,
                () -> state.readAsync(storageKey, levels.read(), state.deadlineFromNow()),
                cell -> state.decodeIfPossible(read(storageKey, cell)));
    }

    @Override
    public KvBatch<K, V> set(K key, V value) {
        return write(state.key(key), key, state.encodeValue(value));
    }

    @Override
    public KvBatch<K, V> delete(K key) {
        return write(state.key(key), key, null);
    }

    private KvBatch<K, V> write(Key storageKey, K key, byte @Nullable [] encoded) {
        return add(
                key,
                storageKey.length() + (encoded == null ? 0 : encoded.length),
                () -> state.write(storageKey, encoded, levels, state.deadlineFromNow()),
                done -> null);
    }

    @Override
    public KvBatch<K, V> putIfAbsent(K key, V value) {
        byte[] encoded = state.encodeValue(value);
        return change(key, encoded.length, steps.putIfAbsent(encoded));
    }

    @Override
    public KvBatch<K, V> merge(K key, V value, BiFunction<? super V, ? super V, ? extends @Nullable V> function) {
        return change(key, state.encodeValue(value).length, steps.merge(value, function));
    }

    private KvBatch<K, V> change(K key, int bytes, Update<V> step) {
        Key storageKey = state.key(key);
        return add(
                key,
                bytes,
                () -> state.changeAsync(storageKey, levels.read(), state.conditional(levels), step),
                result -> result);
    }

    @Override
    public List<Result<K, V>> run() {
        List<Result<K, V>> results = new ArrayList<>(calls.size());
        while (results.size() < calls.size()) {
            List<Call<?>> window = window(calls, results.size());
            long bytes = window.stream().mapToLong(this::bytesOf).sum();
            try {
                results.addAll(state.bulk().inTurn(window.size(), bytes, () -> run(window)));
            } catch (KvException e) {
                window.forEach(call -> results.add(call.failed(e)));
            }
        }
        return results;
    }

    private List<Result<K, V>> run(List<Call<?>> window) {
        List<Supplier<Result<K, V>>> begun = new ArrayList<>();
        state.bulk().begin(() -> window.forEach(call -> begun.add(call.begin())));
        return begun.stream().map(Supplier::get).toList();
    }

    /** The calls that are made together, from one on. */
    private List<Call<?>> window(List<Call<?>> all, int from) {
        int to = from;
        long bytes = 0;
        while (to < all.size()) {
            bytes += bytesOf(all.get(to));
            if (!state.bulk().fitsWindow(to - from + 1, bytes)) {
                break;
            }
            to++;
        }
        return all.subList(from, to);
    }

    private int bytesOf(Call<?> call) {
        return call.bytes == AS_READ ? state.readBytes : call.bytes;
    }

    @Override
    public CompletableFuture<List<Result<K, V>>> runAsync() {
        return runAsync(List.copyOf(calls), 0, new ArrayList<>(calls.size()));
    }

    /**
     * As {@link #runAsync}, but once all have ended the future fails if a call did: with the first error, which has the
     * others as suppressed ones.
     */
    @SuppressWarnings("FutureReturnValueIgnored") // it tells what the future does that is returned
    <T extends @Nullable Object> CompletableFuture<T> runOrFail(Function<List<Result<K, V>>, T> collector) {
        // Not a stage that depends on another one: it would wrap the error.
        CompletableFuture<T> whole = new CompletableFuture<>();
        runAsync().whenComplete((results, failure) -> {
            if (results == null) {
                whole.completeExceptionally(failure);
                return;
            }
            List<KvException> errors = results.stream()
                    .map(Result::error)
                    .filter(Objects::nonNull)
                    .distinct()
                    .toList();
            if (errors.isEmpty()) {
                whole.complete(collector.apply(results));
            } else {
                errors.stream().skip(1).forEach(errors.get(0)::addSuppressed);
                whole.completeExceptionally(errors.get(0));
            }
        });
        return whole;
    }

    private CompletableFuture<List<Result<K, V>>> runAsync(List<Call<?>> all, int from, List<Result<K, V>> results) {
        if (from >= all.size()) {
            return CompletableFuture.completedFuture(results);
        }
        List<Call<?>> window = window(all, from);
        List<CompletableFuture<Result<K, V>>> begun = new ArrayList<>();
        state.bulk().begin(() -> window.forEach(call -> begun.add(call.beginAsync())));
        return CompletableFuture.allOf(begun.toArray(CompletableFuture[]::new)).thenCompose(done -> {
            begun.forEach(each -> results.add(each.join()));
            return runAsync(all, from + window.size(), results);
        });
    }
}
