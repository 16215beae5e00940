package io.kvmesh.api;

/**
 * A change among the members of the ring, as one member sees it. Immutable.
 *
 * @param member the member as it was seen right after the change
 * @see Admin#watchMembers
 */
public record MemberEvent(Kind kind, MemberInfo member) {

    /** What happened to the member. */
    public enum Kind {
        /** It is a member of the ring, and has fetched the data that it holds. */
        JOINED,
        /** It left the ring, or was removed or replaced. */
        LEFT,
        /** It is {@link MemberState#DEAD}, or has restarted. It keeps its place in the ring. */
        FAILED,
        /** It is alive again after {@link #FAILED}. It may still be fetching what it missed. */
        RETURNED
    }
}
