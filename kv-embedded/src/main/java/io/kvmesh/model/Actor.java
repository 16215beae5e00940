package io.kvmesh.model;

/**
 * What gives dots to the writes of a map with siblings. The copy of an actor's member has every earlier dot that the
 * actor gave for a key. Immutable.
 *
 * @param member only names the actor in clocks that people read
 * @param nonce a random number, which a member replaces whenever its copy may have lost a write
 */
public record Actor(NodeId member, long nonce) implements Comparable<Actor> {
    @Override
    public int compareTo(Actor other) {
        int byMember = member.compareTo(other.member);
        return byMember != 0 ? byMember : Long.compareUnsigned(nonce, other.nonce);
    }
}
