package io.kvmesh.membership;

import io.kvmesh.model.RingEpoch;

/**
 * Whether this member goes on alone although the ring has not agreed to that. Immutable.
 *
 * <p>This is no state of the ring: both sides of a cut network would give the next number to different states. So the
 * agreed state stays, and the members decide about the next one together when they meet.
 *
 * @param epoch the state of the ring under which it began. Any later one ends it
 * @param sinceMicros the wall time at which it began
 */
public record Solitude(Kind kind, RingEpoch epoch, long sinceMicros) {
    public static final Solitude NONE = new Solitude(Kind.NONE, RingEpoch.NONE, 0);

    /** Why the member is alone. */
    public enum Kind {
        NONE,
        /** The other member was silent for long enough. Atomic maps still need both. */
        ASSUMED,
        /** An operator has said so. */
        DECIDED,
        /** It has ended, and others may lack what was written meanwhile. */
        OVER
    }

    public boolean isAlone() {
        return kind == Kind.ASSUMED || kind == Kind.DECIDED;
    }

    /** Whether this member may have acknowledged writes that no quorum of the agreed ring has. */
    public boolean isApart() {
        return kind != Kind.NONE;
    }

    Solitude over() {
        return new Solitude(Kind.OVER, epoch, sinceMicros);
    }

    /** What is left of it under a state of the ring. */
    Solitude under(RingEpoch present) {
        return isAlone() && !epoch.equals(present) ? over() : this;
    }
}
