package io.kvmesh.http;

import static org.assertj.core.api.Assertions.assertThat;

import io.kvmesh.KvStore;
import io.kvmesh.api.KvMap;
import io.kvmesh.http.Http.Reply;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class EntryRoutesTest {
    private static final String KV = "/api/v1/kv";

    private KvStore store;
    private Http http;

    record City(String name, int people, List<String> twins) {}

    record Seat(String row, int number) {}

    @BeforeAll
    void open(@TempDir Path directory) {
        store = Http.store(directory)
                .register(City.class)
                .valueBytesMax(2 << 20)
                .open();
        http = Http.of(store);
    }

    @AfterAll
    void close() {
        store.close();
    }

    @Test
    void aValueIsWrittenReadAndDeleted() {
        long before = Instant.now().getEpochSecond();
        Reply written =
                http.put(KV + "/user:123", "{'value':'QWRh','consistency':'QUORUM','ttl':3600,'if_not_exists':false}");
        assertThat(written.string("status")).isEqualTo("ok");

        Reply read = http.get(KV + "/user:123?consistency=QUORUM");
        assertThat(read.string("key")).isEqualTo("user:123");
        assertThat(read.string("value")).isEqualTo("QWRh");
        assertThat(read.string("version")).isEqualTo(written.string("version"));
        assertThat(read.header("ETag"))
                .isEqualTo('"' + written.string("version") + '"')
                .isEqualTo(written.header("ETag"));
        assertThat((Long) read.at("timestamp")).isBetween(before, Instant.now().getEpochSecond());
        assertThat((Long) read.at("ttl_remaining")).isBetween(3_500L, 3_600L);
        assertThat(store.map("kv.http", String.class, byte[].class).get("user:123"))
                .asString(StandardCharsets.UTF_8)
                .isEqualTo("Ada");

        assertThat(http.send("DELETE", KV + "/user:123?consistency=QUORUM", "").text())
                .isEqualTo("{\"status\":\"ok\"}\n");
        assertThat(http.get(KV + "/user:123").string("error")).isEqualTo("no_such_key");
    }

    @Test
    void conditionsGoByVersions() {
        String path = KV + "/guarded";
        assertThat(http.put(path, "{'value':'AA=='}", "If-Match", "*").status()).isEqualTo(412);
        String first = http.put(path, "{'value':'AQ=='}", "If-None-Match", "*").header("ETag");
        assertThat(http.put(path, "{'value':'AA=='}", "If-None-Match", "*").status())
                .isEqualTo(412);
        assertThat(http.put(path, "{'value':'AA==','if_not_exists':true}").status())
                .isEqualTo(409);
        assertThat(http.get(path, "If-None-Match", "\"x\", W/" + first))
                .matches(reply -> reply.status() == 304 && reply.text().isEmpty());
        assertThat(http.put(path, "{'value':'AA=='}", "If-Match", "W/" + first).status())
                .isEqualTo(412);

        Reply second = http.put(path, "{'value':'Ag=='}", "If-Match", first);
        assertThat(http.put(path, "{'value':'AA=='}", "If-Match", first).string("message"))
                .contains(second.string("version"));
        assertThat(http.get(path, "If-Match", first).status()).isEqualTo(412);
        assertThat(http.send("DELETE", path, "", "If-Match", first).status()).isEqualTo(412);
        assertThat(http.get(path, "If-None-Match", first).string("value")).isEqualTo("Ag==");
        assertThat(http.send("DELETE", path, "", "If-Match", second.string("version"))
                        .status())
                .isEqualTo(200);
        assertThat(http.get(path).status()).isEqualTo(404);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "a/b/c",
                "batch",
                "50 % + more?",
                "Zürich 東京 😀",
                "<b>\"x\"</b>",
                "a\r\nSet-Cookie: x",
                "..",
                "\0"
            })
    void anyTextIsAKey(String key) {
        String path = KV + "/" + URLEncoder.encode(key, StandardCharsets.UTF_8).replace("+", "%20");
        assertThat(http.put(path, "{'value':''}").status()).isEqualTo(200);
        Reply read = http.get(path);
        assertThat(read.string("key")).isEqualTo(key);
        assertThat(read.header("Set-Cookie")).isEmpty();
        assertThat(store.map("kv.http", String.class, byte[].class).get(key)).isEmpty();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
            PUT | /kv/x | {'value':'no base64!'} | 400 | value: must be a text in base64, not 'no base64!'
            PUT | /kv/x | {} | 400 | value is missing
            PUT | /kv/x | [] | 400 | must be a JSON object
            PUT | /kv/x | {'value':'' | 400 | ends before it is complete
            PUT | /kv/x | {'value':''} {} | 400 | goes on behind its end
            PUT | /kv/x | {'value':'','value':'AA=='} | 400 | Duplicate field
            PUT | /kv/x | {'value':'','if_not_exist':true} | 400 | has the field 'if_not_exist'
            PUT | /kv/x | {'value':'','if_not_exists':'yes'} | 400 | must be true or false
            PUT | /kv/x | {'value':'','ttl':-1} | 400 | ttl -1 must be between
            PUT | /kv/x | {'value':'','ttl':1.5} | 400 | must be a whole number
            PUT | /kv/x | {'value':'','consistency':'MOST'} | 400 | 'MOST' must be one of
            PUT | /kv/x | {'value':'','consistency':'ONE','if_not_exists':true} | 400 | needs a majority
            PUT | /kv/x | {'value':'','consistency':'THREE'} | 503 | THREE
            PUT | /kv/x?ttl=5 | {'value':''} | 400 | no parameter 'ttl'
            GET | /kv/x?consistency=ANY | `` | 400 | for writes only
            GET | /kv/x?consistency=ONE&consistency=ALL | `` | 400 | given twice
            GET | /kv/%ff | `` | 400 | must be UTF-8
            GET | /kv?limit=0 | `` | 400 | between 1 and 10000
            GET | /kv?cursor=abc | `` | 400 | is no place in map
            GET | /kv?from=b&to=a | `` | 400 | ends before it begins
            GET | /kv?prefix=a&from=a | `` | 400 | goes without from and to
            GET | /maps/nowhere/x | `` | 404 | no map 'nowhere'
            GET | /maps/kv.maps/x | `` | 400 | the store's own
            GET | /nothing | `` | 404 | /openapi.json lists
            POST | /kv/x | {} | 405 | [DELETE, GET, PUT]
            POST | /kv/batch | {'operations':[{'type':'put','key':'x','value':''},{'type':'take'}]} | 400 | operation 1:
            PUT | /types/m | {'key':'string','value':'java.io.File'} | 400 | a registered class
            PUT | /types/kv.locks | {'key':'string','value':'string'} | 400 | the store's own
            POST | /admin/repair | {} | 409 | alone
            POST | /admin/decommission | {} | 409 | no other member
            POST | /admin/backups | {'repository':'here'} | 400 | absolute path
            """)
    void whatIsWrongIsNamedAndChangesNothing(String method, String path, String body, int status, String reason) {
        Reply reply = http.send(method, "/api/v1" + path, body);
        assertThat(reply.string("message")).contains(reason);
        assertThat(reply.status()).isEqualTo(status);
        assertThat(reply.string("outcome")).isEqualTo("not_applied");
        assertThat(http.get(KV + "/x").status()).isEqualTo(404);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
            PUT | /visits | {'value':0}
            PUT | /new | {'value':0,'if_not_exists':true}
            DELETE | /visits | ``
            POST | /batch | {'operations':[{'type':'get','key':'visits'},{'type':'delete','key':'visits'}]}
            POST | /batch | {'operations':[{'type':'put','key':'visits','value':0}],'dry_run':true}
            """)
    void aSystemMapIsListedAndReadButNotWritten(String method, String path, String body) {
        long count = store.counter("visits").increment();
        Reply reply = http.send(method, "/api/v1/maps/kv.counters" + path, body);
        assertThat(reply.string("message")).contains("can only be read");
        assertThat(reply.status()).isEqualTo(400);
        assertThat(http.get("/api/v1/maps/kv.counters/visits").string("value")).isEqualTo(Long.toString(count));
        assertThat(http.get("/api/v1/maps").text()).contains("kv.counters").doesNotContain("kv.splits");
    }

    @Test
    void theOperationsOfABatchOnOneKeyKeepTheirOrder() {
        Reply reply = http.post(KV + "/batch", """
                {'operations':[{'type':'get','key':'b1'}, {'type':'put','key':'b1','value':'AQ=='},
                  {'type':'put','key':'b1','value':'Ag=='}, {'type':'put','key':'b1','value':'Aw==','if_not_exists':true},
                  {'type':'get','key':'b1'}, {'type':'put','key':'b2','value':'','consistency':'THREE'},
                  {'type':'delete','key':'b1','if_version':'old'}, {'type':'delete','key':'b1'}, {'type':'get','key':'b1'}]}
                """);
        assertThat(reply.each("results", "status"))
                .containsExactly("not_found", "ok", "ok", "conflict", "ok", "error", "conflict", "ok", "not_found");
        assertThat(reply.string("results", 4, "value")).isEqualTo("Ag==");
        assertThat(reply.string("results", 4, "version")).isEqualTo(reply.string("results", 2, "version"));
        assertThat(reply.string("status")).isEqualTo("partial");

        http.post(KV + "/batch", "{'dry_run':true,'operations':[{'type':'put','key':'b1','value':''}]}");
        assertThat(http.get(KV + "/b1").status()).isEqualTo(404);
    }

    @Test
    void pagesFollowEachOtherByTheirCursor() {
        KvMap<String, Long> map = store.map("paged", String.class, Long.class);
        Stream.of("a", "b 1", "b 2", "b 3", "c").forEach(key -> map.set(key, 1L));
        String path = "/api/v1/maps/paged?";

        Reply first = http.get(path + "prefix=b+&limit=2");
        Reply second = http.get(path + "prefix=b+&limit=2&cursor=" + first.string("cursor"));
        assertThat(first.each("entries", "key")).containsExactly("b 1", "b 2");
        assertThat(second.each("entries", "key")).containsExactly("b 3");
        assertThat(second.at("cursor")).isNull();
        assertThat(http.get(path + "from=a&to=b+3&reverse=true").each("entries", "key"))
                .containsExactly("b 2", "b 1", "a");
    }

    @Test
    void aPageOfLargeValuesEndsEarly() {
        KvMap<Integer, String> map = store.map("large", Integer.class, String.class);
        IntStream.range(0, 6).forEach(key -> map.set(key, "x".repeat(1 << 20)));
        Reply first = http.get("/api/v1/maps/large");
        assertThat(first.each("entries", "key")).containsExactly("0", "1", "2", "3");
        assertThat(http.get("/api/v1/maps/large?cursor=" + first.string("cursor"))
                        .each("entries", "key"))
                .containsExactly("4", "5");
    }

    @Test
    void recordsAreObjects() {
        KvMap<Seat, City> map = store.map("seats", Seat.class, City.class);
        String path = "/api/v1/maps/seats/" + URLEncoder.encode("{\"row\":\"A\",\"number\":7}", StandardCharsets.UTF_8);
        http.put(path, "{'value':{'name':'Oslo','people':709037,'twins':['Vilnius']}}");

        assertThat(map.get(new Seat("A", 7))).isEqualTo(new City("Oslo", 709_037, List.of("Vilnius")));
        assertThat(http.get(path).text())
                .startsWith("{'key':{'row':'A','number':7},'value':{'name':'Oslo','people':709037,'twins':['Vilnius']},"
                        .replace('\'', '"'));
        assertThat(http.put(path, "{'value':{'name':'Oslo','people':1,'twins':[2]}}")
                        .string("message"))
                .isEqualTo("value.twins[0]: must be a text, not 2");
    }

    @Test
    void aMapThatNobodyHasOpenedIsServedIfItsTypesCanBeKnown(@TempDir Path directory) {
        try (KvStore before = Http.store(directory).register(City.class).open()) {
            before.map("cities", Long.class, City.class).set(1L, new City("Oslo", 1, List.of()));
            before.map("seats", Seat.class, String.class).set(new Seat("A", 1), "taken");
            before.counter("visits").add(3);
        }
        try (KvStore again = Http.store(directory).register(City.class).open()) {
            Http other = Http.of(again);
            assertThat(other.get("/api/v1/maps/cities/1").string("value", "name"))
                    .isEqualTo("Oslo");
            assertThat(other.get("/api/v1/maps/kv.counters/visits").string("value"))
                    .isEqualTo("3");
            assertThat(other.get("/api/v1/maps/seats").string("message"))
                    .contains("ask a member whose application has opened it");

            assertThat(again.map("cities", Long.class, City.class)).hasSize(1);
            again.drop("cities");
            assertThat(other.get("/api/v1/maps/cities/1").string("error")).isEqualTo("no_such_map");
        }
    }
}
