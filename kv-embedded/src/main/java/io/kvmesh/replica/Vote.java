package io.kvmesh.replica;

import io.kvmesh.codec.ByteReader;
import io.kvmesh.codec.ByteWriter;
import io.kvmesh.codec.MalformedBytesException;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.Version;
import io.kvmesh.replica.Promise.Remembered;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * How a cell comes to a replica that is to store it, on which depends what may speak against it. Immutable.
 *
 * @param base the version from which the value was computed, {@link #NOTHING} if the key had none; only with
 *     {@link Kind#COMPUTED}
 * @param lineage from what the base was computed, and so on, if no majority has the base: who was the only one to have
 *     it may die, and then nobody else could tell
 */
public record Vote(Kind kind, @Nullable Version base, List<Remembered> lineage) {
    /** Below all versions: that of a key that nobody has written. */
    public static final Version NOTHING = new Version(Long.MIN_VALUE, new NodeId(0));

    public static final Vote PLAIN = new Vote(Kind.PLAIN, null, List.of());
    public static final Vote PLAIN_ABOVE = new Vote(Kind.PLAIN_ABOVE, null, List.of());
    public static final Vote LATE = new Vote(Kind.LATE, null, List.of());
    public static final Vote DECIDED = new Vote(Kind.DECIDED, null, List.of());

    /** The most room that {@link #putTo} needs. */
    static final int BYTES_MAX = 1 + 16 + 1 + Ballots.LINEAGE_MAX * Remembered.BYTES;

    /** The codes are part of the wire format. */
    public enum Kind {
        /** A plain write, brought by its coordinator, whose clock gave the stamp. */
        PLAIN(0),
        /**
         * As {@link #PLAIN}, with a stamp that follows a version which some replica named. It may lie far ahead of all
         * clocks: what that could do to the key is done.
         */
        PLAIN_ABOVE(1),
        /** Computed from what the key had, under a ballot that a majority of the replicas promised. */
        COMPUTED(2),
        /** Found at some replica, or kept for one, and brought by whoever met it. */
        LATE(3),
        /** Found at a majority of the replicas, or the hint of a plain write. No promise speaks against it. */
        DECIDED(4);

        private static final Kind[] BY_CODE = values();

        private final int code;

        Kind(int code) {
            this.code = code;
        }
    }

    public static Vote computedFrom(@Nullable Version base, List<Remembered> lineage) {
        return new Vote(Kind.COMPUTED, base == null ? NOTHING : base, lineage);
    }

    /** Whether its coordinator brings it, and it was computed from nothing. */
    boolean isPlain() {
        return kind == Kind.PLAIN || kind == Kind.PLAIN_ABOVE;
    }

    void putTo(ByteWriter to) {
        to.putByte(kind.code);
        if (kind == Kind.COMPUTED) {
            ReplicaMessages.putVersion(to, Objects.requireNonNull(base));
            Remembered.putAll(to, lineage);
        }
    }

    static Vote readFrom(ByteReader from) {
        int code = from.readUnsignedByte();
        if (code >= Kind.BY_CODE.length) {
            throw new MalformedBytesException("kind " + code + " of a vote is not known");
        }
        Kind kind = Kind.BY_CODE[code];
        return kind == Kind.COMPUTED
                ? new Vote(kind, ReplicaMessages.readVersion(from), Remembered.readAll(from))
                : new Vote(kind, null, List.of());
    }
}
