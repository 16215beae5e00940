package io.kvmesh.transport;

import io.kvmesh.security.Credentials;
import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.Optional;

/**
 * Carries frames between members. A frame may be lost, delayed, duplicated or overtaken, and nobody is told. Safe for
 * any thread; no call blocks on a peer, and none throws because a peer is dead or unknown.
 *
 * <p>Arrays handed over are owned by the receiver of the call: the sender does not change a frame after sending it, and
 * may send the same array to several peers.
 */
public interface Transport extends AutoCloseable {

    /**
     * Binds and starts to receive.
     *
     * @param receiver called on the transport's threads, one call at a time for frames of one connection (a peer has
     * one,
     *     and for a moment two while connections are replaced); it must not block
     * @return the address at which peers reach this member
     * @throws IOException if the address cannot be bound; the message names it
     */
    PeerAddress start(PeerId self, FrameReceiver receiver) throws IOException;

    /** Names the listener for ends of connections, before the start. A transport without connections tells nothing. */
    default void observe(ConnectionListener listener) {}

    /** Sends to a peer whose address was learned; dropped if it was not. */
    void send(PeerId to, byte[] frame, int offset, int length);

    /** Sends to whoever listens at an address, for the first contact. If its host has several, to each of them. */
    void sendToAddress(PeerAddress to, byte[] frame, int offset, int length);

    /**
     * Takes note of where a peer listens. Must happen before the first {@link #send} to it. Earlier generations of the
     * peer are gone from here on: what is kept for them may be let go.
     */
    void learn(PeerId peer, PeerAddress address);

    /**
     * Sends the next frames to an address on a new connection, since nobody answers there: one that was cut off stays
     * silent long after the network is whole again. What is under way on the old one may yet arrive.
     */
    void redial(PeerAddress address);

    /** How many addresses the host of a seed had when it was last looked up; 1 if it is no name. */
    default int addressCount(PeerAddress seed) {
        return 1;
    }

    /** Host names that had no address when they were last looked up. */
    List<String> unknownHosts();

    /** Why connections with some addresses failed in TLS or in the proof of the secret: a sentence for each. */
    default List<String> failedHandshakes() {
        return List.of();
    }

    /** What this transport has loaded by the settings, for the member to reload; empty if it has loaded nothing. */
    default Optional<Credentials> credentials() {
        return Optional.empty();
    }

    /** Frames that were dropped because the send queue to their peer was full; 0 for a transport without queues. */
    default long droppedOnFullQueue() {
        return 0;
    }

    /** Connections that were closed because they carried something other than frames; 0 without connections. */
    default long refusedUnits() {
        return 0;
    }

    /** Closes the connections to all peers but these. */
    void retain(Collection<PeerId> live);

    /** Stops receiving and closes all connections. Idempotent. */
    @Override
    void close();

    /**
     * Learns what the other end, or a proxy in front of it, does to connections. A machine that is lost, paused or cut
     * off causes neither call. Called on the transport's threads; it must not block.
     */
    interface ConnectionListener {
        /** The connection on which a peer was last heard has ended, and this member had not given it up. */
        void onClosed(PeerId peer);

        /** A frame of {@link Transport#send} is lost, because each address of the peer refused the connection. */
        void onRefused(PeerId peer);
    }

    /** Takes frames off the transport. */
    @FunctionalInterface
    interface FrameReceiver {
        /** The array belongs to the receiver from here on; only the given range holds the frame. */
        void onFrame(PeerId from, byte[] buffer, int offset, int length);
    }
}
