package io.kvmesh.replica;

import io.kvmesh.protocol.Arbiter.Claim;
import io.kvmesh.protocol.Reply;
import org.jspecify.annotations.Nullable;

/**
 * A {@link Reply} with what rides on it. Immutable.
 *
 * @param lease {@link ReadLeases.Grant#NONE} unless a read got one
 * @param turn for a prepare, the arbiter's answer to the request for the turn. For an accept, what other members claim
 *     the turn for. Null if the replica says nothing about the turn
 */
public record KeyReply(
        Reply reply, ReadLeases.Grant lease, @Nullable Claim turn) {
    public static final KeyReply ACCEPTED = new KeyReply(Reply.Voted.ACCEPTED, ReadLeases.Grant.NONE, null);

    public static KeyReply of(Reply reply, @Nullable Claim turn) {
        return new KeyReply(reply, ReadLeases.Grant.NONE, turn);
    }
}
