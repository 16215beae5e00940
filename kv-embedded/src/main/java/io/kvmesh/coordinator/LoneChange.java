package io.kvmesh.coordinator;

import io.kvmesh.api.KvException;
import io.kvmesh.api.OverloadedException;
import io.kvmesh.api.StoreClosedException;
import io.kvmesh.api.WriteTimeoutException;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.Mutation;
import io.kvmesh.model.Version;
import io.kvmesh.runtime.Lane;
import io.kvmesh.storage.SeenCell;
import io.kvmesh.storage.StorageEngine;
import io.kvmesh.storage.WriteCallback;
import java.util.Objects;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Replaces the cell of a key by what the caller makes of it, as if nothing happened between. For a store that is alone.
 * Guarded by its own monitor.
 *
 * <ol>
 *   <li>It looks at the cell that the key has.
 *   <li>The caller's function says what is to become of it. If nothing, the operation is over: it was a read.
 *   <li>The engine takes the new cell, stamped above the one that was seen, only if the key has not been written since.
 *       If it has, all begins anew, and the function runs again.
 * </ol>
 *
 * <p>Plain writes need no such look. One that the engine had to put behind a newer cell, because its stamp was older,
 * is made once more as such an operation. So all writes of a key have the order in which they took effect.
 *
 * @param <R> what the caller learns
 */
final class LoneChange<R> extends Operation<R> implements WriteCallback {
    private final MapDescriptor map;
    private final Key key;
    private final Function<@Nullable Cell, Step<R>> function;
    private final boolean awaited;

    /** What the caller learns once the write is acknowledged. */
    private volatile @Nullable R result;

    LoneChange(
            CoordinatorContext context,
            MapDescriptor map,
            Key key,
            Function<@Nullable Cell, Step<R>> function,
            boolean awaited,
            long deadlineNanos) {
        super(context, deadlineNanos);
        this.map = map;
        this.key = key;
        this.function = function;
        this.awaited = awaited;
    }

    /** As {@link #start}, in a thread that may read the disk. */
    void startInBackground() {
        boolean taken = context.scheduler().offer(Lane.READ, () -> {
            try {
                start();
            } catch (KvException e) {
                fail(e);
            } catch (RuntimeException | Error e) {
                KvException unknown = new WriteTimeoutException(describe() + " may or may not be changed: " + e);
                unknown.initCause(e);
                fail(unknown);
            }
        });
        if (!taken) {
            fail(new OverloadedException(describe() + " was not changed: the read lane is full. Retry later."));
        }
    }

    /** Runs the function in this thread, which may read the disk. Whatever the function throws is thrown here. */
    void start() {
        StorageEngine engine = context.engine();
        SeenCell seen = engine.see(map.id(), key);
        while (true) {
            long beganNanos = context.clock().monotonicNanos();
            Step<R> step = function.apply(seen.cell());
            allowForSlowFunction(beganNanos);
            if (!step.writes()) {
                written = null;
                succeed(step.result());
                return;
            }
            result = step.result();
            @Nullable Version known = seen.version();
            do {
                if (engine.writeIfUnchanged(new Mutation(map.id(), key, newCell(step, known)), seen, this)) {
                    return;
                }
                if (context.clock().monotonicNanos() - deadlineNanos > 0) {
                    fail(new OverloadedException(describe() + " was not changed within "
                            + context.operationTimeoutNanos() / 1_000_000
                            + " ms, since others changed it all the time. Nothing was written."));
                    return;
                }
                seen = engine.see(map.id(), key);
                // A flush or a merge may have been all that came between.
            } while (Objects.equals(known, seen.version()));
        }
    }

    private Cell newCell(Step<R> step, @Nullable Version known) {
        long stampMicros = context.stampAbove(known, context.stamps().next());
        Version version = new Version(stampMicros, context.self());
        written = version;
        return step.cell(version, context.stamps().nowMicros());
    }

    @Override
    public void onWritten(@Nullable Version newer) {
        succeed(result);
    }

    @Override
    public void onFailed(KvException reason) {
        fail(reason);
    }

    @Override
    public boolean isAwaited() {
        return awaited;
    }

    @Override
    void expire() {
        fail(new WriteTimeoutException(describe() + " may or may not be changed: its time of "
                + context.operationTimeoutNanos() / 1_000_000 + " ms is over. Read it to find out."));
    }

    @Override
    KvException interrupted(InterruptedException cause) {
        return new WriteTimeoutException(
                describe() + " may or may not be changed: the calling thread was interrupted. Read it to find out.",
                cause);
    }

    @Override
    StoreClosedException closed() {
        return new StoreClosedException(
                describe() + " may or may not be changed: the store was closed before it was on disk",
                KvException.Outcome.UNKNOWN);
    }

    private String describe() {
        return "key " + key + " of map '" + map.name() + "'";
    }
}
