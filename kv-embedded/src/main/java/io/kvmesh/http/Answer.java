package io.kvmesh.http;

import java.util.ArrayList;
import java.util.List;

/**
 * What a request is answered with. Immutable as long as nobody writes to the body.
 *
 * @param headers whole lines, none of which has text of a client
 */
@SuppressWarnings("ArrayRecordComponent") // never compared
record Answer(int status, String contentType, byte[] body, List<String> headers) {
    static final String JSON = "application/json";

    Answer with(String header, String value) {
        List<String> more = new ArrayList<>(headers);
        more.add(header + ": " + value);
        return new Answer(status, contentType, body, more);
    }
}
