package io.kvmesh.register;

/**
 * The rules of the consensus that a run of the model can leave out, each with what goes wrong without it.
 * {@link LeftOutRulesTest} shows it for most of them.
 */
enum Rule {
    /**
     * A replica that promised a ballot takes no vote for a lower one. Without it two callers compute from the same
     * value, and one of two increments is lost.
     */
    PROMISES,

    /**
     * A vote counts only above the floor and not below the promise, whoever brings it. Without it a late vote decides
     * a value after a majority has answered a higher ballot that this value does not exist.
     */
    GATE,

    /**
     * Plain writes pass the same gate as conditional operations, at every level. Without it a write comes between the
     * value that a conditional operation has read and the one that it proposes.
     */
    PLAIN_WRITES_ASK_THE_GATE,

    /**
     * After a proposal in doubt a caller looks what became of it before it proposes again. Without it an increment is
     * applied twice.
     */
    LOOK_BEFORE_TRYING_AGAIN,

    /**
     * The ballot under which a caller looks for its proposal is above the proposal, also if the clock was set back
     * meanwhile. Without it the proposal takes effect after it was found dead.
     */
    LOOK_FROM_ABOVE,

    /**
     * A replica that lost power learns from the others what it had acknowledged before it serves again. Without it a
     * majority forgets what was decided.
     */
    CATCH_UP,

    /**
     * A read returns a value only when a majority has it. Without it the next read may return an older one.
     */
    WRITE_BACK,

    /**
     * A copied cell passes the gate unasked only if a majority named its version. Without it a proposal that failed
     * comes to life beside the one that was decided.
     */
    COPY_RULE,

    /**
     * A replica refuses requests by another state of the ring than the one that it knows. Without it a majority of
     * the old ring and one of the new ring decide different things.
     */
    PRESENT_STATE,

    /**
     * After a restart a replica promises and votes only above its horizon. Without it a replica breaks the promises
     * that it forgot.
     */
    HORIZON_IS_FLOOR,

    /**
     * After a restart a member stamps above its horizon. Without it the member gives a ballot twice, for two values.
     */
    STAMPS_ABOVE_HORIZON,

    /**
     * While the ring changes, a read needs one version at a majority of both rings. Without it a read returns what
     * the next ring never heard of.
     */
    READ_BOTH_RINGS,

    /**
     * A replica that is asked for a fence raises its floor before it lists what it has. Without it a proposal gets
     * its second vote after the list was made, and counts the vote that the asking replica has lost.
     */
    FENCE_BEFORE_LIST,

    /**
     * If nobody remembers from what the newest version was computed, the outcome of an older proposal is unknown.
     * Without it the newest version is taken for somebody else's, and an increment that it contains is applied again.
     */
    FORGOTTEN_IS_UNKNOWN,

    /**
     * A proposal is voted for under the state of the ring under which its ballot was promised. Without it replicas
     * that never promised the ballot decide it.
     */
    NEW_BALLOT_FOR_NEW_STATE,

    /**
     * If the ring changed since a proposal, and a plain write lies between, the outcome of the proposal is unknown.
     * Without it the members of the present ring are believed about what the former one decided.
     */
    UNKNOWN_ACROSS_STATES,

    /**
     * A replica does not acknowledge again a vote that a newer cell has replaced. Without it votes of different times
     * and states of the ring add up to a majority that never was.
     */
    REPLACED_VOTES_ARE_REFUSED,

    /**
     * A new replica takes over the horizon of those from which it fetches as its floor. Without it the new replica
     * may promise what their promises forbid.
     */
    SOURCE_HORIZON_IS_FLOOR,

    /**
     * A new replica is ready when the key is settled, if those from which it fetches differ or its own vote is newer.
     * Without it a value that one of them had is taken for decided, or for lost.
     */
    SETTLE_BEFORE_READY,

    /**
     * A replica refuses a stamp that lies far ahead only if a clock gave it, and takes it if it is just above a
     * version that some replica named. Without it a key that was written while clocks were wrong cannot be written
     * once they are right.
     */
    ONLY_CLOCKS_ARE_LIMITED,

    /**
     * A plain write gets a new stamp without a ballot only if a majority never had it. Without it a write that somebody
     * has read takes effect a second time.
     */
    STAMP_AGAIN_ONLY_IF_DEAD,

    /**
     * A newer plain write counts for an older one only after the older one was stamped above what a majority named.
     * Without it a write is lost to one that had returned before, from a member whose clock is ahead.
     */
    OVERTAKEN_ONLY_FROM_ABOVE,

    /**
     * A newer version that was computed does not count for a plain write. Without it the write is lost to a value that
     * was computed from what the key had before.
     */
    OVERTAKEN_ONLY_BY_PLAIN_WRITES
}
