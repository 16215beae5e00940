package io.kvmesh.http;

import io.kvmesh.api.ConsistencyLevel;
import io.kvmesh.api.HttpRole;
import io.kvmesh.api.KvException;
import io.kvmesh.map.PlainMap;
import io.kvmesh.map.PlainMap.Entry;
import io.kvmesh.map.PlainMap.Outcome;
import io.kvmesh.model.Key;
import io.kvmesh.node.Node;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The paths of maps and their entries. Immutable, safe for any thread. */
final class EntryRoutes {
    /** The map of {@code /api/v1/kv}: texts to bytes. */
    static final String OWN_MAP = "kv.http";

    static final int OPERATIONS_MAX = 10_000;

    private static final int PAGE_DEFAULT = 100;
    private static final int PAGE_MAX = 10_000;
    private static final long PAGE_BYTES_MAX = 4 << 20;

    /** So many writes of a batch are under way at once, with so many bytes. */
    private static final int WINDOW_WRITES = 64;

    private static final long WINDOW_BYTES = 2 << 20;

    /** A stored value is there decoded, as plain data, and as an answer that grows. */
    private static final int VALUE_COPIES = 5;

    private final Node node;
    private final Json json;

    EntryRoutes(Node node, Json json) {
        this.node = node;
        this.json = json;
    }

    List<Route> routes() {
        List<Route> routes = new ArrayList<>();
        for (String map : List.of("/api/v1/kv", "/api/v1/maps/{map}")) {
            routes.add(Route.get(map + "/{key}", this::get, "consistency"));
            routes.add(new Route("PUT", map + "/{key}", HttpRole.WRITE, List.of(), this::put));
            routes.add(new Route("DELETE", map + "/{key}", HttpRole.WRITE, List.of("consistency"), this::delete));
            routes.add(new Route("POST", map + "/batch", HttpRole.READ, List.of(), this::batch));
            routes.add(Route.get(map, this::list, "prefix", "from", "to", "reverse", "limit", "cursor", "consistency"));
        }
        routes.add(Route.get(
                "/api/v1/maps", request -> request.answer(200, Json.object("maps", node.plainMapNames()))));
        routes.add(Route.get(
                "/api/v1/types/{map}",
                request -> request.answer(200, mapOf(request).shape())));
        routes.add(new Route("PUT", "/api/v1/types/{map}", HttpRole.WRITE, List.of(), this::create));
        return routes;
    }

    PlainMap<?, ?> mapOf(Request request) {
        String name = Objects.requireNonNullElse(request.parameter("map"), OWN_MAP);
        PlainMap<?, ?> map = node.plainMap(name);
        if (map == null && !name.equals(OWN_MAP)) {
            throw new HttpFailure(404, "no_such_map", "there is no map '" + name + "'; /api/v1/maps lists the maps");
        }
        return map == null ? node.createPlainMap(OWN_MAP, "string", "bytes") : map;
    }

    /** The plain key that a text in a path or a query stands for. */
    @Nullable
    Object plainKey(PlainMap<?, ?> map, String text) {
        return map.hasRecordKeys() ? json.parse(text) : text;
    }

    private Key keyOf(PlainMap<?, ?> map, Request request) {
        return map.key(plainKey(map, request.required("key")));
    }

    private Answer create(Request request) {
        Fields body = request.fields("key", "value");
        return request.answer(
                200,
                node.createPlainMap(request.required("map"), body.requiredText("key"), body.requiredText("value"))
                        .shape());
    }

    private Answer get(Request request) {
        PlainMap<?, ?> map = readingAt(mapOf(request), request.parameter("consistency"));
        Entry entry = map.get(keyOf(map, request), bytes -> request.reserve(VALUE_COPIES * bytes));
        if (entry == null) {
            throw new HttpFailure(
                    404, "no_such_key", "map '" + map.name() + "' has no key '" + request.required("key") + "'");
        }
        String version = entry.version().toString();
        String required = request.header("If-Match");
        if (required != null && !matches(required, version, false)) {
            throw notMet(version);
        }
        String unwanted = request.header("If-None-Match");
        boolean isKnown = unwanted != null && matches(unwanted, version, true);
        return request.answer(isKnown ? 304 : 200, fieldsOf(entry)).with("ETag", '"' + version + '"');
    }

    private static Map<String, @Nullable Object> fieldsOf(Entry entry) {
        Duration left = entry.timeLeft();
        return Json.object(
                "key", entry.key(),
                "value", entry.value(),
                "version", entry.version().toString(),
                "timestamp", entry.version().timestampMicros() / 1_000_000,
                // Rounded up, since 0 would mean no end in a write.
                "ttl_remaining", left == null ? null : Math.max(1, (left.toMillis() + 999) / 1_000));
    }

    private Answer put(Request request) {
        Fields body = request.fields("value", "consistency", "ttl", "if_not_exists");
        PlainMap<?, ?> map = mapOf(request);
        Predicate<@Nullable String> ofHeaders = conditionOf(request);
        Predicate<@Nullable String> condition = ofHeaders;
        if (body.flag("if_not_exists")) {
            condition = version -> version == null && (ofHeaders == null || ofHeaders.test(null));
        }
        Outcome outcome = Write.of(
                        expiring(map, body),
                        body.text("consistency"),
                        keyOf(map, request),
                        map.encode(body.get("value")),
                        condition)
                .start()
                .get();
        if (!outcome.applied()) {
            throw ofHeaders == null
                    ? new HttpFailure(409, "exists", "the key has a value already, of version " + outcome.version())
                    : notMet(outcome.version());
        }
        return request.answer(200, Json.object("status", "ok", "version", outcome.version()))
                .with("ETag", "\"" + outcome.version() + '"');
    }

    private Answer delete(Request request) {
        PlainMap<?, ?> map = mapOf(request);
        Outcome outcome = Write.of(
                        map, request.parameter("consistency"), keyOf(map, request), null, conditionOf(request))
                .start()
                .get();
        if (!outcome.applied()) {
            throw notMet(outcome.version());
        }
        return request.answer(200, Json.object("status", "ok"));
    }

    /** A write that is checked, and not begun. A null value deletes. */
    @SuppressWarnings("ArrayRecordComponent") // never compared
    private record Write(
            PlainMap<?, ?> map,
            Key key,
            byte @Nullable [] value,
            @Nullable Predicate<@Nullable String> condition) {
        static Write of(
                PlainMap<?, ?> map,
                @Nullable String level,
                Key key,
                byte @Nullable [] value,
                @Nullable Predicate<@Nullable String> condition) {
            map.requireWritable();
            PlainMap<?, ?> view = level == null
                    ? map
                    : condition == null ? map.writingAt(levelOf(level)) : map.changingAt(levelOf(level));
            return new Write(view, key, value, condition);
        }

        /** Returns what waits for its end. */
        Supplier<Outcome> start() {
            if (condition == null) {
                return map.startWrite(key, value);
            }
            Outcome outcome = map.writeIf(key, value, condition);
            return () -> outcome;
        }
    }

    private static @Nullable Predicate<@Nullable String> conditionOf(Request request) {
        String required = request.header("If-Match");
        String unwanted = request.header("If-None-Match");
        if (required == null && unwanted == null) {
            return null;
        }
        return version -> (required == null || matches(required, version, false))
                && (unwanted == null || !matches(unwanted, version, true));
    }

    /** Whether a list of entity tags names a version. A tag may come without its quotes, as the JSON has it. */
    private static boolean matches(String tags, @Nullable String version, boolean alsoWeak) {
        return version != null
                && Stream.of(tags.split(","))
                        .map(String::strip)
                        .anyMatch(tag -> tag.equals("*")
                                || tag.equals(version)
                                || tag.equals('"' + version + '"')
                                || (alsoWeak && tag.equals("W/\"" + version + '"')));
    }

    private static HttpFailure notMet(@Nullable String version) {
        return new HttpFailure(
                412,
                "other_version",
                "the key has " + (version == null ? "no value" : "version " + version)
                        + "; read it again, and decide anew");
    }

    private static PlainMap<?, ?> expiring(PlainMap<?, ?> map, Fields fields) {
        Long seconds = fields.number("ttl");
        long secondsMax = Duration.ofDays(100 * 365).toSeconds();
        if (seconds != null && (seconds < 0 || seconds > secondsMax)) {
            throw HttpFailure.bad(
                    "ttl " + seconds + " must be between 1 and " + secondsMax + " seconds, or 0 for no end");
        }
        return seconds == null ? map : map.withTimeToLive(Duration.ofSeconds(seconds));
    }

    private static PlainMap<?, ?> readingAt(PlainMap<?, ?> map, @Nullable String level) {
        return level == null ? map : map.readingAt(levelOf(level));
    }

    private static ConsistencyLevel levelOf(String name) {
        return Stream.of(ConsistencyLevel.values())
                .filter(level -> level.name().equalsIgnoreCase(name))
                .findFirst()
                .orElseThrow(() -> HttpFailure.bad(
                        "consistency '" + name + "' must be one of " + List.of(ConsistencyLevel.values())));
    }

    private Answer list(Request request) {
        PlainMap<?, ?> map = readingAt(mapOf(request), request.parameter("consistency"));
        String limit = Objects.requireNonNullElse(request.parameter("limit"), Integer.toString(PAGE_DEFAULT));
        if (!limit.matches("[1-9][0-9]{0,5}") || Integer.parseInt(limit) > PAGE_MAX) {
            throw HttpFailure.bad("limit '" + limit + "' must be between 1 and " + PAGE_MAX);
        }
        String reverse = Objects.requireNonNullElse(request.parameter("reverse"), "false");
        if (!reverse.equals("true") && !reverse.equals("false")) {
            throw HttpFailure.bad("reverse '" + reverse + "' must be true or false");
        }
        PlainMap.Range range = new PlainMap.Range(
                request.parameter("from"),
                request.parameter("to"),
                request.parameter("prefix"),
                reverse.equals("true"),
                request.parameter("cursor"));
        AtomicLong pageBytes = new AtomicLong();
        PlainMap.Page page = map.page(range, text -> plainKey(map, text), Integer.parseInt(limit), bytes -> {
            boolean isFirst = pageBytes.getAndAdd(bytes + 1) == 0;
            if (isFirst) {
                request.reserve(VALUE_COPIES * bytes);
            }
            return (isFirst || request.tryReserve(VALUE_COPIES * bytes)) && pageBytes.get() < PAGE_BYTES_MAX;
        });
        return request.answer(
                200,
                Json.object(
                        "entries",
                        page.entries().stream().map(EntryRoutes::fieldsOf).toList(),
                        "cursor",
                        page.cursor()));
    }

    /** One operation of a batch. It reads if it has no write. */
    private record Operation(
            PlainMap<?, ?> map,
            @Nullable Object plainKey,
            Key key,
            @Nullable Write write) {}

    /** All operations are checked before the first begins. Each then succeeds or fails by itself. */
    private Answer batch(Request request) {
        Fields body = request.fields("operations", "consistency", "dry_run");
        if (!(body.get("operations") instanceof List<?> given) || given.size() > OPERATIONS_MAX) {
            throw HttpFailure.bad("the field 'operations' must be a list of at most " + OPERATIONS_MAX + " operations");
        }
        PlainMap<?, ?> map = mapOf(request);
        List<Operation> operations = new ArrayList<>();
        for (Object plain : given) {
            try {
                operations.add(operationOf(map, plain, body.text("consistency")));
            } catch (HttpFailure | IllegalArgumentException e) {
                Map<String, @Nullable Object> failure = HttpFailure.bad(
                                "operation " + operations.size() + ": " + e.getMessage())
                        .body();
                failure.put("operation", operations.size());
                return request.answer(400, failure);
            }
        }
        if (operations.stream().anyMatch(operation -> operation.write != null)) {
            request.caller().require(HttpRole.WRITE);
        }
        List<Map<String, @Nullable Object>> results = body.flag("dry_run") ? List.of() : run(operations, request);
        boolean hasErrors = results.stream().anyMatch(result -> "error".equals(result.get("status")));
        return request.answer(200, Json.object("status", hasErrors ? "partial" : "ok", "results", results));
    }

    private static Operation operationOf(PlainMap<?, ?> map, @Nullable Object plain, @Nullable String levelOfAll) {
        Object type = plain instanceof Map<?, ?> object ? object.get("type") : null;
        Fields fields = switch (String.valueOf(type)) {
            case "get" -> new Fields(plain, "a get", "type", "key", "consistency");
            case "put" ->
                new Fields(plain, "a put", "type", "key", "value", "consistency", "ttl", "if_not_exists", "if_version");
            case "delete" -> new Fields(plain, "a delete", "type", "key", "consistency", "if_version");
            default -> throw HttpFailure.bad("the field 'type' must be get, put or delete, not " + type);
        };
        String level = fields.get("consistency") == null ? levelOfAll : fields.text("consistency");
        Key key = map.key(fields.get("key"));
        if ("get".equals(type)) {
            return new Operation(readingAt(map, level), fields.get("key"), key, null);
        }
        String wanted = fields.text("if_version");
        if (wanted != null && fields.flag("if_not_exists")) {
            throw HttpFailure.bad("if_version and if_not_exists exclude each other");
        }
        Predicate<@Nullable String> condition =
                wanted == null && !fields.flag("if_not_exists") ? null : version -> Objects.equals(version, wanted);
        byte[] value = "put".equals(type) ? map.encode(fields.get("value")) : null;
        return new Operation(
                map, fields.get("key"), key, Write.of(expiring(map, fields), level, key, value, condition));
    }

    /** Plain writes of different keys are under way together. Operations on one key keep their order. */
    private static List<Map<String, @Nullable Object>> run(List<Operation> operations, Request request) {
        List<Map<String, @Nullable Object>> results = new ArrayList<>();
        Map<Key, Runnable> underWay = new LinkedHashMap<>();
        long bytes = 0;
        for (Operation operation : operations) {
            if (underWay.containsKey(operation.key) || underWay.size() >= WINDOW_WRITES || bytes >= WINDOW_BYTES) {
                underWay.values().forEach(Runnable::run);
                underWay.clear();
                bytes = 0;
            }
            Map<String, @Nullable Object> result = Json.object("key", operation.plainKey);
            results.add(result);
            Write write = operation.write;
            if (write == null) {
                attempt(result, () -> {
                    Entry entry = operation.map.get(operation.key, size -> request.reserve(VALUE_COPIES * size));
                    result.put("status", entry == null ? "not_found" : "ok");
                    result.putAll(entry == null ? Map.of() : fieldsOf(entry));
                });
            } else {
                bytes += write.value == null ? 0 : write.value.length;
                attempt(result, () -> {
                    Supplier<Outcome> end = write.start();
                    underWay.put(operation.key, () -> attempt(result, () -> note(end.get(), result)));
                });
            }
        }
        underWay.values().forEach(Runnable::run);
        return results;
    }

    private static void note(Outcome outcome, Map<String, @Nullable Object> result) {
        result.put("status", outcome.applied() ? "ok" : "conflict");
        result.put("version", outcome.version());
    }

    private static void attempt(Map<String, @Nullable Object> result, Runnable step) {
        try {
            step.run();
        } catch (KvException | HttpFailure | IllegalArgumentException e) {
            result.putAll(Objects.requireNonNull(HttpFailure.of(e)).body());
        }
    }
}
