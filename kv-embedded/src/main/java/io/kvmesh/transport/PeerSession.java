package io.kvmesh.transport;

/**
 * What is known of one generation of a peer, and what its unanswered requests hold of the budget. Created and changed
 * on the control lane, read by any thread; the budget is safe for any thread.
 */
final class PeerSession extends PeerBudget {
    final PeerId peer;

    /** Of the protocol that both speak. */
    final int version;

    private volatile PeerAddress address;
    private volatile boolean agreed;
    /** Used by the control lane only. */
    private boolean silent;

    private volatile boolean closed;
    private volatile Link link = Link.OPEN;

    /** What became of the connection since the peer last acknowledged a hello. */
    enum Link {
        OPEN,
        /** It was closed, and hellos find out whether the peer's process still listens. */
        CLOSED,
        /** It was closed, and the process no longer listens. */
        GONE
    }

    PeerSession(PeerId peer, PeerAddress address, int version) {
        this.version = version;
        this.peer = peer;
        this.address = address;
    }

    PeerAddress address() {
        return address;
    }

    void setAddress(PeerAddress newAddress) {
        address = newAddress;
    }

    /** Whether the peer acknowledged our hello, so that it accepts requests. Until then only its requests are. */
    boolean isAgreed() {
        return agreed;
    }

    void setAgreed(boolean nowAgreed) {
        agreed = nowAgreed;
    }

    /** Whether the session is agreed, or was until the peer's process seemed to be gone. */
    boolean wasAgreed() {
        return agreed || link == Link.GONE;
    }

    Link link() {
        return link;
    }

    void setLink(Link newLink) {
        link = newLink;
    }

    /** Whether the peer answers neither requests nor hellos, so that its connection is dialled anew. */
    boolean isSilent() {
        return silent;
    }

    void setSilent(boolean nowSilent) {
        silent = nowSilent;
    }

    boolean isClosed() {
        return closed;
    }

    void close() {
        agreed = false;
        closed = true;
    }
}
