package io.kvmesh.protocol;

import io.kvmesh.model.Cell;
import io.kvmesh.model.Version;
import org.jspecify.annotations.Nullable;

/** What a coordinator asks one replica about one key. Immutable. */
public sealed interface Request {
    Read READ_CELL = new Read(true);
    Read READ_VERSION = new Read(false);

    /** Asks for the stored cell, or only for its version. */
    record Read(boolean withValue) implements Request {}

    /** Asks for a promise to accept nothing below a ballot. */
    record Prepare(Version ballot) implements Request {}

    /**
     * Asks to store a cell.
     *
     * @param table of the proposal that wrote the cell; null for a blind write, and if the sender does not know it
     */
    record Accept(Kind kind, Cell cell, @Nullable AppliedTable table) implements Request {}

    /** How a cell comes to a replica. */
    enum Kind {
        /** From its coordinator, without a prepare. */
        BLIND,
        /** From its coordinator, under a ballot that a quorum has promised. */
        PROPOSAL,
        /** From a reader or a hint. The cell may not be chosen. */
        WRITE_BACK,
        /** A quorum has accepted the cell, so no promise keeps it out. */
        CHOSEN
    }
}
