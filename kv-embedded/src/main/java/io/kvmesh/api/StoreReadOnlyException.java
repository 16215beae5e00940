package io.kvmesh.api;

/**
 * The store takes no writes, since its disk is full or has failed; the message names the reason. It writes again by
 * itself within seconds of the end of that. A store whose directory another one has taken must be closed.
 */
public final class StoreReadOnlyException extends KvException {
    private static final long serialVersionUID = 1L;

    public StoreReadOnlyException(String message) {
        super(message, Outcome.NOT_APPLIED, false);
    }

    public StoreReadOnlyException(String message, Throwable cause) {
        super(message, Outcome.NOT_APPLIED, false, cause);
    }

    /** For the write during which the disk failed: whether it survives is not known. */
    public StoreReadOnlyException(String message, Throwable cause, Outcome outcome) {
        super(message, outcome, false, cause);
    }

    /** For a write that some replicas may have taken. */
    public StoreReadOnlyException(Outcome outcome, String message) {
        super(message, outcome, false);
    }
}
