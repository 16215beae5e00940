package io.kvmesh.coordinator;

import io.kvmesh.api.KvException;
import java.util.function.BiFunction;

/**
 * Why a driver has no result. Immutable. Each call that shared the rounds makes its own exception of it.
 *
 * @param reason completes a sentence such as "the key may or may not be written: "
 * @param details names the replicas that were silent or failed, to be appended to a sentence
 * @param mayHaveApplied whether some replica may have stored a cell that the calls wrote
 */
record Failure(
        Kind kind,
        String reason,
        String details,
        boolean mayHaveApplied,
        BiFunction<String, String, KvException> plain) {
    enum Kind {
        TIMEOUT,
        /** Replicas failed, and all of them because of their disks. */
        DISKS,
        /** The replicas answer, but cannot tell whether an earlier proposal took effect. */
        UNRESOLVED,
        OTHER
    }

    /** The same for a call whose write some replica may have stored before this driver began. */
    Failure afterEarlierWrite() {
        return new Failure(kind, reason, details, true, plain);
    }

    /**
     * The exception for a call of which nothing took effect.
     *
     * @param verb what the call does: "read", "write" or "change"
     * @param outcome a sentence about the call: "key k of map 'm' was not written"
     */
    KvException notApplied(String verb, String outcome) {
        return plain.apply(verb, outcome);
    }
}
