package io.kvmesh.coordinator;

import io.kvmesh.model.Cell;
import io.kvmesh.model.Version;
import org.jspecify.annotations.Nullable;

/**
 * What is to become of the cell of a key, and what the caller learns then. Immutable.
 *
 * @param <R> what the caller learns
 */
public final class Step<R> {
    private final boolean writes;
    private final byte @Nullable [] value;
    private final long timeToLiveMicros;
    private final @Nullable R result;
    private final @Nullable Throwable thrown;

    private Step(
            boolean writes,
            byte @Nullable [] value,
            long timeToLiveMicros,
            @Nullable R result,
            @Nullable Throwable thrown) {
        this.writes = writes;
        this.value = value;
        this.timeToLiveMicros = timeToLiveMicros;
        this.result = result;
        this.thrown = thrown;
    }

    /** Nothing is written. */
    public static <R> Step<R> keep(@Nullable R result) {
        return new Step<>(false, null, Cell.NEVER, result, null);
    }

    /** The value's bytes take the place of what is there; null deletes it. */
    public static <R> Step<R> write(byte @Nullable [] value, @Nullable R result) {
        return new Step<>(true, value, Cell.NEVER, result, null);
    }

    /**
     * As {@link #write(byte[], Object)}.
     *
     * @param timeToLiveMicros how long the value is there; {@link Cell#NEVER} if that has no end
     */
    public static <R> Step<R> write(byte[] value, @Nullable R result, long timeToLiveMicros) {
        return new Step<>(true, value, timeToLiveMicros, result, null);
    }

    /** Nothing is written, and the caller gets an exception. */
    static <R> Step<R> throwing(Throwable thrown) {
        return new Step<>(false, null, Cell.NEVER, null, thrown);
    }

    @Nullable
    Throwable thrown() {
        return thrown;
    }

    boolean writes() {
        return writes;
    }

    @Nullable
    R result() {
        return result;
    }

    /** @param nowMicros from when on the time of the value counts */
    Cell cell(Version version, long nowMicros) {
        return value == null ? Cell.tombstone(version) : Cell.living(value, version, nowMicros, timeToLiveMicros);
    }
}
