package io.kvmesh.http;

import java.util.ArrayList;
import java.util.List;

/**
 * What a request is answered with. Immutable as long as the body is not written to.
 *
 * @param body in pieces, so that a large one is never copied as a whole
 * @param headers whole lines, none of which has text of a client
 */
record Answer(int status, String contentType, List<byte[]> body, List<String> headers) {
    static final String JSON = "application/json";

    Answer(int status, String contentType, byte[] body) {
        this(status, contentType, List.of(body), List.of());
    }

    Answer with(String header, String value) {
        List<String> more = new ArrayList<>(headers);
        more.add(header + ": " + value);
        return new Answer(status, contentType, body, more);
    }

    Answer notModified() {
        return new Answer(304, contentType, List.of(), headers);
    }

    long length() {
        long length = 0;
        for (byte[] piece : body) {
            length += piece.length;
        }
        return length;
    }
}
