package io.kvmesh.http;

import io.kvmesh.api.HttpLimits;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;
import org.apache.hc.core5.http.ClassicHttpRequest;
import org.apache.hc.core5.http.ContentLengthStrategy;
import org.apache.hc.core5.http.HttpException;
import org.apache.hc.core5.http.HttpRequestFactory;
import org.apache.hc.core5.http.HttpVersion;
import org.apache.hc.core5.http.RequestHeaderFieldsTooLargeException;
import org.apache.hc.core5.http.config.Http1Config;
import org.apache.hc.core5.http.impl.DefaultContentLengthStrategy;
import org.apache.hc.core5.http.impl.EnglishReasonPhraseCatalog;
import org.apache.hc.core5.http.impl.io.ChunkedInputStream;
import org.apache.hc.core5.http.impl.io.ContentLengthInputStream;
import org.apache.hc.core5.http.impl.io.DefaultHttpRequestParser;
import org.apache.hc.core5.http.impl.io.SessionInputBufferImpl;
import org.apache.hc.core5.http.message.BasicClassicHttpRequest;

/**
 * HTTP/1.1 on one connection: a request is read, answered, and only then the next one read. Confined to one thread at a
 * time. HttpCore parses heads and chunks; the limits are kept here.
 */
final class Wire {
    /** A client has the timeout anew for each piece of a body. */
    private static final int PIECE_BYTES = 64 << 10;

    private static final int BUFFER_BYTES = 4 << 10;
    private static final int HEADERS_MAX = 100;

    /** A body is there as bytes, as texts, and as what these stand for. */
    private static final int BODY_COPIES = 3;

    private static final String FIXED_HEADERS = "Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n";

    private final Client client;
    private final HttpLimits limits;
    private final Json json;
    private final Http1Config syntax;
    private final SessionInputBufferImpl buffer;
    private final Counted in = new Counted();
    private final DefaultHttpRequestParser parser;
    private String target = "";
    private boolean isBodyUnread;
    private long dateSeconds;
    private String date = "";

    Wire(Client client, HttpLimits limits, Json json) {
        this.client = client;
        this.limits = limits;
        this.json = json;
        syntax = Http1Config.custom()
                .setMaxLineLength(limits.headBytes())
                .setMaxHeaderCount(HEADERS_MAX)
                .build();
        buffer = new SessionInputBufferImpl(BUFFER_BYTES, limits.headBytes());
        parser = new DefaultHttpRequestParser(syntax, null, new KeepingTarget());
    }

    /** Whether the next request has begun to arrive. */
    boolean hasInput() {
        return buffer.hasBufferedData();
    }

    /** Waits until it has. */
    void awaitInput() throws IOException {
        in.leftBytes = Long.MAX_VALUE;
        buffer.fillBuffer(in);
    }

    /**
     * Reads one request and answers it.
     *
     * @return whether another one may follow
     * @throws IOException if the client is gone, or was cut off
     */
    boolean serve(Function<Request, Answer> handler) throws IOException {
        client.await();
        in.leftBytes = (long) limits.headBytes() - buffer.length();
        ClassicHttpRequest head;
        long length;
        try {
            head = parser.parse(buffer, in);
            length = lengthOf(head);
        } catch (HttpException | HttpFailure | IllegalArgumentException e) {
            HttpFailure failure = e instanceof HttpFailure known
                    ? known
                    : e instanceof RequestHeaderFieldsTooLargeException
                            ? headTooLarge()
                            : HttpFailure.bad("this is no HTTP/1.1 request: " + e.getMessage());
            write(new Answer(failure.status, Answer.JSON, json.bytes(failure.body()), List.of()), true, false);
            return false;
        }
        client.stopAwaiting();
        isBodyUnread = length != 0;
        boolean isHead = head.getMethod().equals("HEAD");
        Request request = new Request(
                isHead ? "GET" : head.getMethod(), target, head, client, () -> readBody(head, length), json);
        Answer answer = handler.apply(request);
        boolean goesOn = !isBodyUnread
                && HttpVersion.HTTP_1_1.equals(head.getVersion())
                && !String.valueOf(request.header("Connection"))
                        .toLowerCase(Locale.ROOT)
                        .contains("close");
        write(answer, !isHead && answer.status() != 304, goesOn);
        return goesOn;
    }

    private HttpFailure headTooLarge() {
        return new HttpFailure(
                431,
                "head_too_large",
                "request line and headers must have at most " + limits.headBytes() + " bytes and fewer than "
                        + HEADERS_MAX + " lines; long keys go into a batch");
    }

    /** Where the end of a body is in doubt, a proxy and this server might each see another request behind it. */
    private static long lengthOf(ClassicHttpRequest head) throws HttpException {
        if (head.getVersion().getMajor() != 1) {
            throw new HttpFailure(505, "bad_request", "this port speaks HTTP/1.1, not " + head.getVersion());
        }
        if (head.countHeaders("Content-Length") + head.countHeaders("Transfer-Encoding") > 1) {
            throw HttpFailure.bad("a request has one Content-Length or one Transfer-Encoding");
        }
        long length = DefaultContentLengthStrategy.INSTANCE.determineLength(head);
        return length == ContentLengthStrategy.UNDEFINED ? 0 : length;
    }

    private byte[] readBody(ClassicHttpRequest head, long length) {
        if (length > limits.bodyBytes()) {
            throw bodyTooLarge();
        }
        try {
            client.await();
            if (length != 0 && head.containsHeader("Expect") && HttpVersion.HTTP_1_1.equals(head.getVersion())) {
                client.out().write("HTTP/1.1 100 Continue\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
            }
            InputStream body = length == ContentLengthStrategy.CHUNKED
                    ? new ChunkedInputStream(buffer, in, syntax)
                    : new ContentLengthInputStream(buffer, in, length);
            ByteArrayOutputStream bytes = new ByteArrayOutputStream();
            byte[] piece;
            do {
                // What stands between chunks and behind them is bounded, too.
                in.leftBytes = 8L * PIECE_BYTES;
                piece = body.readNBytes(PIECE_BYTES);
                if (bytes.size() + piece.length > limits.bodyBytes()) {
                    throw bodyTooLarge();
                }
                Request.reserve(client, (long) BODY_COPIES * piece.length);
                bytes.writeBytes(piece);
                client.await();
            } while (piece.length == PIECE_BYTES);
            isBodyUnread = false;
            return bytes.toByteArray();
        } catch (IOException e) {
            throw HttpFailure.bad("the body cannot be read: " + e.getMessage());
        } finally {
            client.stopAwaiting();
        }
    }

    private HttpFailure bodyTooLarge() {
        return new HttpFailure(
                413, "body_too_large", "a body must have at most " + limits.bodyBytes() + " bytes; send less at once");
    }

    private void write(Answer answer, boolean withBody, boolean goesOn) throws IOException {
        StringBuilder head = new StringBuilder(256)
                .append("HTTP/1.1 ")
                .append(answer.status())
                .append(' ');
        head.append(EnglishReasonPhraseCatalog.INSTANCE.getReason(answer.status(), Locale.ROOT));
        head.append("\r\nDate: ").append(date());
        if (answer.status() != 304) {
            head.append("\r\nContent-Type: ").append(answer.contentType());
            head.append("\r\nContent-Length: ").append(answer.body().length);
        }
        head.append(goesOn ? "\r\n" : "\r\nConnection: close\r\n").append(FIXED_HEADERS);
        answer.headers().forEach(line -> head.append(line).append("\r\n"));
        byte[] first = head.append("\r\n").toString().getBytes(StandardCharsets.ISO_8859_1);
        byte[] body = withBody ? answer.body() : new byte[0];
        // Head and first piece in one packet.
        int joined = Math.min(body.length, PIECE_BYTES);
        byte[] packet = Arrays.copyOf(first, first.length + joined);
        System.arraycopy(body, 0, packet, first.length, joined);
        client.await();
        client.out().write(packet);
        for (int from = joined; from < body.length; from += PIECE_BYTES) {
            client.await();
            client.out().write(body, from, Math.min(PIECE_BYTES, body.length - from));
        }
        client.stopAwaiting();
    }

    private String date() {
        long seconds = System.currentTimeMillis() / 1_000;
        if (seconds != dateSeconds) {
            dateSeconds = seconds;
            date = DateTimeFormatter.ofPattern("EEE, dd MMM yyyy HH:mm:ss 'GMT'", Locale.US)
                    .format(Instant.ofEpochSecond(seconds).atOffset(ZoneOffset.UTC));
        }
        return date;
    }

    /**
     * What the client sends, up to a bound. Its end is an error: the parser would take a head that was cut off for a
     * whole one, which may have lost its condition.
     */
    private final class Counted extends InputStream {
        long leftBytes;

        @Override
        public int read() throws IOException {
            byte[] one = new byte[1];
            return read(one, 0, 1) == 1 ? one[0] & 0xFF : -1;
        }

        @Override
        public int read(byte[] bytes, int offset, int length) throws IOException {
            if (leftBytes <= 0) {
                throw headTooLarge();
            }
            int count = client.in().read(bytes, offset, (int) Math.min(length, leftBytes));
            if (count < 0) {
                throw new EOFException("the client has closed the connection");
            }
            leftBytes -= count;
            return count;
        }
    }

    /** Takes the target as it was sent: keys may have what {@link URI} refuses or rewrites. */
    private final class KeepingTarget implements HttpRequestFactory<ClassicHttpRequest> {
        @Override
        public ClassicHttpRequest newHttpRequest(String method, String uri) {
            target = uri.startsWith("/") ? uri : uri.replaceFirst("^https?://[^/]*", "");
            return new BasicClassicHttpRequest(method, null, null, "/");
        }

        @Override
        public ClassicHttpRequest newHttpRequest(String method, URI uri) {
            return newHttpRequest(method, uri.toString());
        }
    }
}
