package io.kvmesh.gossip;

import io.kvmesh.model.NodeId;
import io.kvmesh.transport.PeerId;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/** What members say to each other about who is a member and who is alive. Immutable. */
public sealed interface GossipMessage {

    /**
     * The first message of an exchange. Immutable.
     *
     * @param complete whether all members that the sender knows are listed, so that the receiver may add those it
     *     misses
     */
    record Digest(boolean complete, List<DigestEntry> entries) implements GossipMessage {
        public Digest {
            entries = List.copyOf(entries);
        }
    }

    /** How much somebody knows of one member: its generation and the highest version of its state. Immutable. */
    record DigestEntry(PeerId peer, long version) {}

    /**
     * The second message of an exchange, and, without requests, the third. Immutable.
     *
     * @param states what the sender knows better
     * @param requests what the sender wants to know, each with what it knows already
     */
    record Delta(List<StateDelta> states, List<DigestEntry> requests) implements GossipMessage {
        public Delta {
            states = List.copyOf(states);
            requests = List.copyOf(requests);
        }
    }

    /**
     * What changed of one member since a version. Immutable.
     *
     * @param since the version that the receiver must have reached; 0 for a complete state
     * @param heartbeat the latest heartbeat
     * @param fields the properties that were set after {@code since}, by their code
     */
    record StateDelta(PeerId peer, long since, long heartbeat, SortedMap<Integer, Field> fields) {
        public StateDelta {
            fields = Collections.unmodifiableSortedMap(new TreeMap<>(fields));
        }
    }

    /**
     * One property of a member in its wire form, and the version at which it was set. Immutable: nobody writes to the
     * array.
     */
    final class Field {
        private final long version;
        private final byte[] bytes;

        Field(long version, byte[] bytes) {
            this.version = version;
            this.bytes = bytes;
        }

        long version() {
            return version;
        }

        public byte[] bytes() {
            return bytes;
        }

        @Override
        public boolean equals(Object other) {
            return other instanceof Field field && version == field.version && Arrays.equals(bytes, field.bytes);
        }

        @Override
        public int hashCode() {
            return Long.hashCode(version) * 31 + Arrays.hashCode(bytes);
        }

        @Override
        public String toString() {
            return bytes.length + " bytes at " + version;
        }
    }

    /**
     * A message about whether one member is alive. Immutable.
     *
     * @param origin who wants to know; for {@link Kind#SUSPICION} and the goodbyes who says it
     * @param subject who is asked or spoken about
     * @param version for an acknowledgement a heartbeat of the subject, for a suspicion the latest one that was heard
     */
    record Probe(Kind kind, NodeId origin, PeerId subject, long version) implements GossipMessage {

        /** The codes are part of the wire format and are never given to another kind. */
        enum Kind {
            /** Asks the subject to acknowledge. */
            PING(1),
            /** The subject is alive. Travels back the way the ping came. */
            ACK(2),
            /** Asks a third member to ping the subject for the origin. */
            PING_REQUEST(3),
            /** The origin holds the subject for dead unless there is a later heartbeat. */
            SUSPICION(4),
            /** The subject is about to stop: no heartbeat of its generation counts any more. */
            GOODBYE(5),
            /** The origin has heard the goodbye of the subject. */
            GOODBYE_HEARD(6);

            private final int code;

            Kind(int code) {
                this.code = code;
            }

            int code() {
                return code;
            }
        }
    }
}
