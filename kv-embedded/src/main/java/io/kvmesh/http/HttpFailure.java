package io.kvmesh.http;

import io.kvmesh.api.CodecException;
import io.kvmesh.api.CorruptDataException;
import io.kvmesh.api.KvException;
import io.kvmesh.api.MapSpecMismatchException;
import io.kvmesh.api.OverloadedException;
import io.kvmesh.api.ReadTimeoutException;
import io.kvmesh.api.StoreClosedException;
import io.kvmesh.api.StoreReadOnlyException;
import io.kvmesh.api.UnavailableException;
import io.kvmesh.api.WriteTimeoutException;
import java.io.IOException;
import java.util.Collection;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** A request that gets an error for its answer. */
final class HttpFailure extends RuntimeException {
    private static final long serialVersionUID = 1L;

    final int status;

    private final String code;
    private final boolean retryable;
    private final boolean mayBeApplied;

    /** @param code for programs: it stays, whereas the message may change */
    HttpFailure(int status, String code, String message) {
        this(status, code, message, status == 503, false);
    }

    private HttpFailure(int status, String code, String message, boolean retryable, boolean mayBeApplied) {
        super(message, null, false, false);
        this.status = status;
        this.code = code;
        this.retryable = retryable;
        this.mayBeApplied = mayBeApplied;
    }

    static HttpFailure bad(String message) {
        return new HttpFailure(400, "bad_request", message);
    }

    /** What a client is told of an error; null if it is a mistake of the library. */
    static @Nullable HttpFailure of(Throwable error) {
        if (error instanceof HttpFailure known) {
            return known;
        }
        if (error instanceof IllegalArgumentException) {
            return bad(String.valueOf(error.getMessage()));
        }
        if (!(error instanceof KvException e)) {
            return null;
        }
        if (e instanceof ReadTimeoutException || e instanceof WriteTimeoutException) {
            return of(e, 504, "timeout");
        }
        if (e instanceof UnavailableException || e instanceof StoreClosedException) {
            return of(e, 503, "unavailable");
        }
        if (e instanceof OverloadedException) {
            return of(e, 503, "overloaded");
        }
        if (e instanceof StoreReadOnlyException) {
            return of(e, 507, "read_only");
        }
        if (e instanceof MapSpecMismatchException) {
            return of(e, 409, "other_types");
        }
        if (e instanceof CodecException || e instanceof CorruptDataException) {
            return of(e, 500, "unreadable");
        }
        // The rest is refused for the state of the store, unless its disk has failed.
        return of(e, e.getCause() instanceof IOException ? 500 : 409, "refused");
    }

    private static HttpFailure of(KvException e, int status, String code) {
        return new HttpFailure(
                status,
                code,
                String.valueOf(e.getMessage()),
                e.retryable(),
                e.outcome() == KvException.Outcome.UNKNOWN);
    }

    /** A mistake of the library, of which the log has the details. */
    static HttpFailure internal() {
        return new HttpFailure(500, "internal", "the member failed; its log has the reason", false, true);
    }

    static HttpFailure closing() {
        return new HttpFailure(503, "unavailable", "this member is being closed; ask another one");
    }

    /** A request that needs more than the whole budget, so that it is of no use to repeat it. */
    static HttpFailure beyondMemory(long budgetBytes) {
        return new HttpFailure(
                503,
                "overloaded",
                "this request needs more than the " + budgetBytes + " bytes of memoryBytes; ask for less at once",
                false,
                false);
    }

    boolean isRetryable() {
        return retryable;
    }

    /** This failure of one write, for a request whose earlier writes were done. */
    HttpFailure after(int writesDone) {
        return new HttpFailure(
                status, code, "after " + writesDone + " of its writes were done: " + getMessage(), retryable, true);
    }

    /** @param inputs texts of the request that the message may quote */
    Map<String, @Nullable Object> body(Collection<String> inputs) {
        return Json.object(
                "status",
                "error",
                "error",
                code,
                "message",
                Quotes.shorten(String.valueOf(getMessage()), inputs),
                "retryable",
                retryable,
                "outcome",
                mayBeApplied ? "unknown" : "not_applied");
    }
}
