package io.kvmesh.http;

import io.kvmesh.api.HttpRole;
import io.kvmesh.api.MapSpecMismatchException;
import io.kvmesh.map.PlainMap;
import io.kvmesh.map.PlainMap.Outcome;
import io.kvmesh.node.Node;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** The paths of maps and their entries. {@link Batch} and {@link Lists} serve many entries. Safe for any thread. */
final class EntryRoutes {
    private final Node node;
    private final ServedMaps maps;

    EntryRoutes(Node node, ServedMaps maps) {
        this.node = node;
        this.maps = maps;
    }

    List<Route> routes() {
        Lists lists = new Lists(maps);
        List<Route> routes = new ArrayList<>();
        for (String map : List.of("/api/v1/kv", "/api/v1/maps/{map}")) {
            routes.add(Route.get(map + "/{key}", this::get, "consistency").withPreconditions());
            routes.add(new Route("PUT", map + "/{key}", HttpRole.WRITE, List.of(), this::put).withPreconditions());
            routes.add(new Route("DELETE", map + "/{key}", HttpRole.WRITE, List.of("consistency"), this::delete)
                    .withPreconditions());
            routes.add(new Route(
                    "POST", map + "/batch", HttpRole.READ, List.of(), request -> new Batch(request, maps).answer()));
            routes.add(
                    Route.get(map, lists::list, "prefix", "from", "to", "reverse", "limit", "cursor", "consistency"));
        }
        routes.add(Route.get(
                "/api/v1/maps", request -> request.answer(200, Json.object("maps", node.plainMapNames()))));
        routes.add(Route.get("/api/v1/types/{map}", this::types));
        routes.add(
                new Route("PUT", "/api/v1/types/{map}", HttpRole.WRITE, List.of(), this::create).withPreconditions());
        return routes;
    }

    private Answer types(Request request) {
        PlainMap<?, ?> map = maps.find(request);
        return request.answer(200, map == null ? maps.ownShape() : map.shape());
    }

    private Answer create(Request request) {
        Fields body = request.fields("key", "value");
        String name = request.required("map");
        String keyType = body.requiredText("key");
        String valueType = body.requiredText("value");
        Preconditions conditions = request.preconditions();
        if (!conditions.isEmpty() && !conditions.holdFor(exists(name) ? Preconditions.UNVERSIONED : null)) {
            throw new HttpFailure(
                    412, "other_version", "the condition does not hold for map " + Quotes.of(name) + "; only * can");
        }
        return request.answer(200, node.createPlainMap(name, keyType, valueType).shape());
    }

    private boolean exists(String name) {
        try {
            return node.plainMap(name) != null;
        } catch (MapSpecMismatchException e) {
            // Its classes are unknown here.
            return true;
        }
    }

    private static @Nullable Object keyOf(Request request, @Nullable PlainMap<?, ?> map) {
        return ServedMaps.plainKey(request, map, request.required("key"));
    }

    private Answer get(Request request) {
        PlainMap<?, ?> map = maps.find(request);
        Command command = Command.get(keyOf(request, map), request.parameter("consistency"));
        if (map == null) {
            maps.checkForOwn(command);
            throw noSuchKey(request);
        }
        Command.Checked read = command.checkFor(map);
        return request.memory().reading(() -> {
            PlainMap.Stored stored = read.map().use(read.key());
            if (stored == null) {
                throw noSuchKey(request);
            }
            String version = stored.cell().writtenVersion().toString();
            if (!request.preconditions().isRequired(version)) {
                throw notMet(version);
            }
            Answer answer = request.preconditions().isUnwanted(version)
                    ? new JsonPieces().toAnswer().notModified()
                    : JsonPieces.ofEntry(request, map, stored, Json.object()).toAnswer();
            return answer.with("ETag", '"' + version + '"');
        });
    }

    private static HttpFailure noSuchKey(Request request) {
        return new HttpFailure(
                404,
                "no_such_key",
                "map " + Quotes.of(ServedMaps.nameIn(request)) + " has no key " + Quotes.of(request.required("key")));
    }

    private Answer put(Request request) {
        Fields body = request.fields("value", "consistency", "ttl", "if_not_exists");
        PlainMap<?, ?> map = maps.find(request);
        Predicate<@Nullable String> condition = conditionOf(request, body.condition());
        Outcome outcome =
                write(request, map, Command.put(keyOf(request, map), body, body.text("consistency"), condition));
        if (!outcome.applied()) {
            throw request.preconditions().isEmpty()
                    ? new HttpFailure(409, "exists", "the key has a value already, of version " + outcome.version())
                    : notMet(outcome.version());
        }
        return request.answer(200, Json.object("status", "ok", "version", outcome.version()))
                .with("ETag", "\"" + outcome.version() + '"');
    }

    private Answer delete(Request request) {
        Fields body = request.fields("consistency", "if_version");
        String inQuery = request.parameter("consistency");
        String inBody = body.text("consistency");
        if (inQuery != null && inBody != null && !inQuery.equalsIgnoreCase(inBody)) {
            throw HttpFailure.bad("the query and the body name different levels of consistency");
        }
        PlainMap<?, ?> map = maps.find(request);
        Command command = Command.delete(
                keyOf(request, map), inQuery == null ? inBody : inQuery, conditionOf(request, body.condition()));
        Outcome outcome = write(request, map, command);
        if (!outcome.applied()) {
            throw notMet(outcome.version());
        }
        return request.answer(200, Json.object("status", "ok"));
    }

    private Outcome write(Request request, @Nullable PlainMap<?, ?> map, Command command) {
        if (map == null) {
            maps.checkForOwn(command);
            if (!command.fillsEmptyMap()) {
                return command.outcomeInEmptyMap();
            }
        }
        return command.checkFor(map == null ? maps.createOwn() : map)
                .startWrite(request.memory())
                .get();
    }

    /** The conditions of the headers and of the body must all hold. */
    private static @Nullable Predicate<@Nullable String> conditionOf(
            Request request, @Nullable Predicate<@Nullable String> ofBody) {
        Preconditions ofHeaders = request.preconditions();
        if (ofHeaders.isEmpty()) {
            return ofBody;
        }
        return version -> ofHeaders.holdFor(version) && (ofBody == null || ofBody.test(version));
    }

    private static HttpFailure notMet(@Nullable String version) {
        return new HttpFailure(
                412,
                "other_version",
                "the key has " + (version == null ? "no value" : "version " + version) + "; read it again");
    }
}
