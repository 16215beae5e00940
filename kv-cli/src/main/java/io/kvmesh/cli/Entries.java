package io.kvmesh.cli;

import io.kvmesh.api.ConsistencyLevel;
import io.kvmesh.http.Json;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The verbs for maps and single entries. Keys go in a batch, where no key is too long or odd for a path. */
final class Entries {
    private Entries() {}

    /** A verb for one map. */
    abstract static class OfMap extends Kv.Remote {
        @Parameters(index = "0", paramLabel = "MAP", description = "The name of a map; kv.http is that of /api/v1/kv.")
        String map = "";

        @Option(
                names = {"-c", "--consistency"},
                paramLabel = "LEVEL",
                description = "ONE, QUORUM, ALL and so on. Default: that of the map.")
        @Nullable
        ConsistencyLevel level;

        private @Nullable Tree types;

        String path() {
            return "maps/" + Member.escaped(map);
        }

        Tree types() {
            if (types == null) {
                types = member.get("types/" + Member.escaped(map));
            }
            return types;
        }

        @Nullable
        String levelName() {
            return level == null ? null : level.name();
        }

        /** @param part key or value */
        @Nullable
        Object plainOf(String part, String text) {
            try {
                return types().at(part).text("kind").equals("json") ? output.json.parse(text) : text;
            } catch (IllegalArgumentException e) {
                throw new Failure(
                        Failure.USAGE,
                        "the " + part + " must be a " + types().at(part).text("type") + " as JSON: " + e.getMessage());
            }
        }

        /** Does one operation of these fields, and returns its result. */
        Tree operate(@Nullable Object... fields) {
            Tree result;
            try {
                result = member.send(
                                "POST",
                                path() + "/batch",
                                Json.object("operations", List.of(Json.object(fields)), "consistency", levelName()))
                        .list("results")
                        .get(0);
            } catch (Failure e) {
                throw new Failure(e.exitCode, reasonOf(e));
            }
            return requireDone(result);
        }

        /** Without the number of the operation, which says nothing to a user. */
        static String reasonOf(Failure failure) {
            return String.valueOf(failure.getMessage()).replaceFirst("^operation \\d+: ", "");
        }

        static Tree requireDone(Tree result) {
            if (result.text("status").equals("error")) {
                int exitCode = result.text("error").equals("bad_request")
                        ? Failure.USAGE
                        : result.flag("retryable") ? Failure.UNREACHABLE : Failure.FAILED;
                throw new Failure(exitCode, result.text("message"));
            }
            return result;
        }

        /** Goes through entries page by page. The query has name, value, name, value. */
        long walk(long limit, Consumer<Tree> reader, @Nullable Object... query) {
            long count = 0;
            String cursor = null;
            do {
                Map<String, @Nullable Object> asked = Json.object(query);
                asked.putAll(Json.object(
                        "limit", Math.min(10_000, limit - count), "cursor", cursor, "consistency", levelName()));
                Tree page = member.get(path() + Member.query(asked));
                page.list("entries").forEach(reader);
                count += page.list("entries").size();
                cursor = page.at("cursor").isMissing() ? null : page.text("cursor");
                output.progress(Output.count((double) count) + " entries");
            } while (cursor != null && count < limit && !output.out().checkError());
            return count;
        }
    }

    @Command(name = "maps", description = "Lists the maps.")
    static final class Maps extends Kv.Remote {
        @Override
        public Integer call() {
            Tree maps = member.get("maps");
            output.result(maps.plain(), () -> maps.texts("maps").forEach(output::line));
            return 0;
        }
    }

    @Command(name = "create", description = "Creates a map, unless it is there with these types.")
    static final class Create extends Kv.Remote {
        @Parameters(index = "0", paramLabel = "MAP")
        String map = "";

        @Option(
                names = "--key",
                paramLabel = "TYPE",
                description = "string (default), long, int, uuid, instant, bytes and so on.")
        String key = "string";

        @Option(
                names = "--value",
                paramLabel = "TYPE",
                description = "The same, or the full name of a class that the member has registered.")
        String value = "string";

        @Override
        public Integer call() {
            Tree types = member.send("PUT", "types/" + Member.escaped(map), Json.object("key", key, "value", value));
            output.result(
                    types.plain(),
                    () -> output.line("Map '" + map + "' has keys of " + key + " and values of " + value + "."));
            return 0;
        }
    }

    @Command(name = "get", description = "Prints the value of a key. Exits with 1 if there is none.")
    static final class Get extends OfMap {
        @Parameters(index = "1", paramLabel = "KEY")
        String key = "";

        @Override
        public Integer call() {
            Tree result = operate("type", "get", "key", plainOf("key", key));
            if (result.text("status").equals("not_found")) {
                throw new Failure(Failure.NO, "map '" + map + "' has no key " + Output.quoted(key));
            }
            output.result(result.plain(), () -> output.value(output.shown(result.at("value"))));
            return 0;
        }
    }

    @Command(
            name = "put",
            description = "Writes a value, and prints its version. Exits with 1 if a condition does not hold.")
    static final class Put extends OfMap {
        @Parameters(index = "1", paramLabel = "KEY")
        String key = "";

        @Parameters(
                index = "2",
                paramLabel = "VALUE",
                description = "A text or a number as it is, bytes in base64, an object as JSON.")
        String value = "";

        @Option(
                names = "--ttl",
                paramLabel = "SECONDS",
                description = "When the value ends; 0 for never. Default: as the map says.")
        @Nullable
        Long ttl;

        @Option(names = "--if-not-exists", description = "Only if the key has no value.")
        boolean ifNotExists;

        @Option(names = "--if-version", paramLabel = "VERSION", description = "Only if the key has this version.")
        @Nullable
        String ifVersion;

        @Override
        public Integer call() {
            Tree result = operate(
                    "type",
                    "put",
                    "key",
                    plainOf("key", key),
                    "value",
                    plainOf("value", value),
                    "ttl",
                    ttl,
                    "if_not_exists",
                    ifNotExists,
                    "if_version",
                    ifVersion);
            if (result.text("status").equals("conflict")) {
                throw new Failure(
                        Failure.NO,
                        "nothing was written: the key has "
                                + (result.at("version").isMissing()
                                        ? "no value"
                                        : "version " + result.text("version")));
            }
            output.result(result.plain(), () -> output.line(result.text("version")));
            return 0;
        }
    }

    @Command(name = "delete", description = "Deletes a key, whether or not it has a value.")
    static final class Delete extends OfMap {
        @Parameters(index = "1", paramLabel = "KEY")
        String key = "";

        @Override
        public Integer call() {
            output.result(operate("type", "delete", "key", plainOf("key", key)).plain(), () -> {});
            return 0;
        }
    }

    @Command(name = "scan", description = "Prints entries in the order of their keys, a line each: key, tab, value.")
    static final class Scan extends OfMap {
        @Option(names = "--prefix", description = "Only keys that begin so.")
        @Nullable
        String prefix;

        @Option(names = "--from", paramLabel = "KEY", description = "The first key.")
        @Nullable
        String from;

        @Option(names = "--to", paramLabel = "KEY", description = "The first key that is left out.")
        @Nullable
        String to;

        @Option(names = "--reverse", description = "The greatest key first.")
        boolean reverse;

        @Option(
                names = {"-n", "--limit"},
                description = "At most so many. Default: all.")
        long limit = Long.MAX_VALUE;

        @Override
        public Integer call() {
            Consumer<Tree> printer = entry -> output.out()
                    .println(
                            output.asJson
                                    ? output.json.text(entry.plain())
                                    : Output.visible(output.shown(entry.at("key"))) + "\t"
                                            + Output.visible(output.shown(entry.at("value"))));
            walk(limit, printer, "prefix", prefix, "from", from, "to", to, "reverse", reverse);
            return 0;
        }
    }
}
