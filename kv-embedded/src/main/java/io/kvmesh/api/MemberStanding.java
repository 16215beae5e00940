package io.kvmesh.api;

/** What a member is to the ring, whether it is alive or not. */
public enum MemberStanding {
    /** It holds keys, or is a witness. */
    MEMBER,
    /** It gets what it is to hold, or what it missed while it was away; until then others answer for it. */
    JOINING,
    /** Others fetch what it holds, or take over its hints. */
    LEAVING,
    /** It has no part of the ring: it has just come, or it has left. */
    NONE
}
