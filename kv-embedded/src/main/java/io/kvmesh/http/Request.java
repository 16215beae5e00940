package io.kvmesh.http;

import java.net.InetAddress;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.hc.core5.http.Header;
import org.apache.hc.core5.http.HttpMessage;
import org.jspecify.annotations.Nullable;

/** One request whose head was read. The body is read when it is asked for. Confined to one thread. */
final class Request {
    final String method;

    /** As it was sent, with its escapes. */
    final String path;

    private final String query;
    private final HttpMessage head;
    private final Client client;
    private final Supplier<byte[]> body;
    private final Json json;
    private Map<String, String> parameters = Map.of();
    private Gate.Caller caller = Gate.Caller.PROBE;
    private boolean isParsed;
    private @Nullable Object parsed;

    Request(String method, String target, HttpMessage head, Client client, Supplier<byte[]> body, Json json) {
        int mark = target.indexOf('?');
        this.method = method;
        this.path = mark < 0 ? target : target.substring(0, mark);
        this.query = mark < 0 ? "" : target.substring(mark + 1);
        this.head = head;
        this.client = client;
        this.body = body;
        this.json = json;
    }

    InetAddress address() {
        return client.address();
    }

    /** Several lines of one name are one list. */
    @Nullable
    String header(String name) {
        return head.containsHeader(name)
                ? Stream.of(head.getHeaders(name)).map(Header::getValue).collect(Collectors.joining(","))
                : null;
    }

    /**
     * Takes note of what the route has found, and reads the query.
     *
     * @param ofPath the parts of the path that the route names, with their escapes
     */
    void route(Gate.Caller who, Map<String, String> ofPath, List<String> queryNames) {
        caller = who;
        parameters = new HashMap<>();
        ofPath.forEach((name, part) -> parameters.put(name, decode(part)));
        for (String pair :
                query.isEmpty() ? new String[0] : query.replace('+', ' ').split("&")) {
            int mark = pair.indexOf('=');
            String name = decode(mark < 0 ? pair : pair.substring(0, mark));
            if (!queryNames.contains(name)) {
                throw HttpFailure.bad("there is no parameter '" + name + "' here; the parameters are " + queryNames);
            }
            if (parameters.put(name, mark < 0 ? "" : decode(pair.substring(mark + 1))) != null) {
                throw HttpFailure.bad("the parameter '" + name + "' is given twice");
            }
        }
    }

    Gate.Caller caller() {
        return caller;
    }

    /** Of the path or of the query. */
    @Nullable
    String parameter(String name) {
        return parameters.get(name);
    }

    String required(String name) {
        String value = parameter(name);
        if (value == null) {
            throw HttpFailure.bad("the parameter '" + name + "' is missing");
        }
        return value;
    }

    /** The body as JSON; an empty object if there is none. */
    @Nullable
    Object plain() {
        if (!isParsed) {
            byte[] bytes = body.get();
            parsed = bytes.length == 0 ? Map.of() : json.parse(bytes, this::reserve);
            isParsed = true;
        }
        return parsed;
    }

    Fields fields(String... known) {
        return new Fields(plain(), "the body", known);
    }

    boolean tryReserve(long bytes) {
        return client.reserve(bytes);
    }

    void reserve(long bytes) {
        reserve(client, bytes);
    }

    static void reserve(Client client, long bytes) {
        if (!client.reserve(bytes)) {
            throw new HttpFailure(
                    503,
                    "overloaded",
                    "large requests take all the memory that HTTP may have; retry later, or send less at once");
        }
    }

    Answer answer(int status, @Nullable Object value) {
        return new Answer(status, Answer.JSON, json.bytes(value), List.of());
    }

    /** Strictly: a lenient decoder would give two different keys one name. */
    static String decode(String escaped) {
        if (escaped.chars().allMatch(c -> c != '%' && c < 0x80)) {
            return escaped;
        }
        ByteBuffer bytes = ByteBuffer.allocate(escaped.length());
        try {
            int at = 0;
            while (at < escaped.length()) {
                boolean isEscape = escaped.charAt(at) == '%';
                bytes.put((byte) (isEscape ? HexFormat.fromHexDigits(escaped, at + 1, at + 3) : escaped.charAt(at)));
                at += isEscape ? 3 : 1;
            }
            return StandardCharsets.UTF_8.newDecoder().decode(bytes.flip()).toString();
        } catch (CharacterCodingException | IllegalArgumentException | IndexOutOfBoundsException e) {
            throw HttpFailure.bad("'" + escaped + "' must be UTF-8 with percent escapes; write % as %25");
        }
    }
}
