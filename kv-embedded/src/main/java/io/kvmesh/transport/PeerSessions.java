package io.kvmesh.transport;

import io.kvmesh.model.NodeId;

/**
 * Which peers this member can talk to. A session is agreed by hello and acknowledgement, both carrying identity,
 * generation, address, cluster name, partition count and protocol version. Safe for any thread; no call blocks.
 */
public interface PeerSessions {

    /** Says hello to whoever listens at an address, again and again, until a session is agreed or refused. */
    void connect(PeerAddress address);

    /** Ends the hellos of {@link #connect(PeerAddress)}. A session that was agreed stays. */
    default void stopConnecting(PeerAddress address) {}

    /** See {@link Transport#addressCount}. */
    default int addressCount(PeerAddress seed) {
        return 1;
    }

    /** Says hello to a known member, again and again, until a session with this generation or a later one is agreed. */
    void connect(PeerId peer, PeerAddress address);

    /**
     * Looks whether a member owes answers and has given none since the last call. If so it is greeted again, and
     * dialled anew if it does not answer that either. To be called about once a second for each member that is known to
     * live.
     */
    void checkAnswers(NodeId peer);

    /** Ends the session with a member, fails its pending requests, closes its connection and stops saying hello. */
    void disconnect(NodeId peer);

    /** Learns of changes. Called on the control lane. */
    interface Listener {
        /** A session with a peer, or with a later generation of it, was agreed. */
        void onSession(PeerId peer, PeerAddress address);

        /**
         * A hello to an address, which named no member, was answered.
         *
         * @param node the member that listens there; it may be this one itself
         */
        default void onFound(PeerAddress asked, NodeId node) {}

        /** A peer with a session answers neither requests nor hellos, and is dialled anew until it does. Said once. */
        default void onSilent(NodeId peer) {}

        /** A peer that was silent answers again, or there is no session with it any more. */
        default void onSilenceOver(NodeId peer) {}

        /**
         * The connection to a peer was closed, and then its address refused a new one or had another member. Requests
         * to the peer have failed, and its session is no longer agreed. Said once until it is agreed again.
         */
        default void onCrashEvidence(PeerId peer) {}

        /** The member at an address refused to talk to this one, or this one to it. */
        void onRejected(PeerAddress address, String reason);

        /** Another process at this address has the identity of this member. Said again while that lasts. */
        default void onOwnIdentity(PeerAddress address) {}
    }
}
