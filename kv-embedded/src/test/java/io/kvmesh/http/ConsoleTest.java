package io.kvmesh.http;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.kvmesh.KvStore;
import io.kvmesh.api.Context;
import io.kvmesh.api.Field;
import io.kvmesh.api.KvMap;
import io.kvmesh.api.SiblingMap;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The console in a real browser. Its screenshots go to target/console. */
@SuppressWarnings("NullAway.Init") // the test starts the browser, if there is one
class ConsoleTest {
    private static final String MARKUP = "<img src=x onerror=document.title=1>";
    private static final String TAB = "\uE004";
    private static final String ENTER = "\uE007";

    @TempDir
    Path directory;

    private Http driver;
    private String session;

    @Test
    void itIsSmallAndNamesNoOtherPlace() {
        try (KvStore store = Http.store(directory).open()) {
            Http http = Http.of(store);
            Http.Reply page = http.get("/");
            List<String> parts = Pattern.compile("(?:src|href)=\"(console/.*?)\"")
                    .matcher(page.text())
                    .results()
                    .map(part -> "/" + part.group(1))
                    .toList();
            assertThat(parts).hasSize(4).allMatch(part -> http.get(part).status() == 200);
            assertThat(page.text().length()
                            + parts.stream()
                                    .mapToInt(part -> http.get(part).text().length())
                                    .sum())
                    .isLessThan(200_000);
            assertThat(page.header("Content-Security-Policy"))
                    .startsWith("default-src 'none'")
                    .doesNotContain("unsafe", "*", "http");
        }
    }

    @Test
    @Tag("long")
    void itShowsOneMemberFiveAndOneThatIsIll() throws Exception {
        String browser = Programs.require("chromium");
        try (Programs.Server server = Programs.serve(
                directory, "successfully on port (\\d+)", Programs.require("chromedriver"), "--port=0")) {
            driver = server.http();
            begin(browser);
            try (KvStore store = Http.store(directory.resolve("alone")).open()) {
                KvMap<String, String> map = load(store);
                visit(store, 1_280, "light");
                awaitText("1 of 1", map);
                inspectByKeyboard(map);
                inspectSiblings(store, map);
                screenshot("one");
            }
            awaitText("No answer", Map.of());
            try (TestMesh mesh = new TestMesh(directory, 5)) {
                KvStore seen = mesh.stores.get(0);
                KvMap<String, String> map = load(seen);
                visit(seen, 1_280, "dark");
                awaitText("5 of 5", map);
                await().atMost(Duration.ofMinutes(1)).until(() -> use(map) && hasPoints(seen, 8));
                assertThat(text()).contains("Healthy", "dc1/rack3");
                screenshot("five");

                String hotReplica = seen.admin().replicasOf("visits", MARKUP).stream()
                        .filter(id -> !id.equals(mesh.id(0)))
                        .findFirst()
                        .orElseThrow();
                mesh.stores.stream()
                        .filter(store -> store.admin().nodeId().equals(hotReplica))
                        .forEach(KvStore::close);
                awaitText("has been unreachable", map);
                inspectByKeyboard(map);
                assertThat(text()).contains("Degraded", "4 of 5", "no answer");
                screenshot("ill");
                visit(seen, 375, "light");
                awaitText(MARKUP, map);
                inspectByKeyboard(map);
                assertThat(script("return document.documentElement.scrollWidth"))
                        .as("nothing sticks out")
                        .isEqualTo(375L);
                screenshot("ill-phone");
            }
            assertThat(command("/se/log", Json.object("type", "browser")).toString())
                    .doesNotContain("Uncaught", "Content Security");
            driver.send("DELETE", session, "");
        }
    }

    private void begin(String browser) {
        List<String> arguments = List.of(
                "--headless",
                "--hide-scrollbars",
                "--no-sandbox",
                "--disable-dev-shm-usage",
                "--disable-background-networking",
                "--no-proxy-server",
                "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
                "--user-data-dir=" + directory.resolve("profile"));
        Object wanted = Json.object(
                "goog:chromeOptions",
                Json.object("binary", browser, "args", arguments),
                "goog:loggingPrefs",
                Json.object("browser", "ALL"));
        session = "/session";
        session += "/"
                + ((Map<?, ?>) command("", Json.object("capabilities", Json.object("alwaysMatch", wanted))))
                        .get("sessionId");
    }

    private static KvMap<String, String> load(KvStore store) {
        KvMap<String, String> map = store.map("visits", String.class, String.class);
        IntStream.range(0, 500).forEach(i -> map.set("page/" + i, "x".repeat(200)));
        map.set(MARKUP, "hot");
        store.admin().flush();
        return map;
    }

    private static boolean use(Map<String, String> map) {
        for (int i = 0; i < 60 && map instanceof KvMap<String, String> stored; i++) {
            stored.get(i % 2 == 0 ? MARKUP : "page/" + i % 7);
            stored.set("page/" + i * 7, "y".repeat(200));
        }
        return true;
    }

    private static boolean hasPoints(KvStore store, int count) {
        return Http.of(store)
                        .get("/api/v1/admin/history")
                        .each("points", "time")
                        .size()
                >= count;
    }

    private void visit(KvStore store, int width, String scheme) {
        devTools(
                "Emulation.setDeviceMetricsOverride",
                Json.object("width", width, "height", 900, "deviceScaleFactor", 1, "mobile", width < 500));
        devTools(
                "Emulation.setEmulatedMedia",
                Json.object("features", List.of(Json.object("name", "prefers-color-scheme", "value", scheme))));
        command("/url", Json.object("url", store.httpAddress().orElseThrow().toString()));
        System.out.println("first paint after "
                + await().until(
                                () -> script("return performance.getEntriesByType(`paint`)[0]?.startTime"),
                                Objects::nonNull)
                + " ms");
    }

    /** The first stop of the keyboard is Pause, and the second the hottest key. */
    private void inspectByKeyboard(Map<String, String> map) {
        await().atMost(Duration.ofMinutes(1))
                .until(() ->
                        use(map) && MARKUP.equals(script("return document.querySelector(`#hot button`)?.textContent")));
        List<Object> keys = Stream.of(TAB, TAB, ENTER)
                .<Object>flatMap(key -> Stream.of(
                        Json.object("type", "keyDown", "value", key), Json.object("type", "keyUp", "value", key)))
                .toList();
        command(
                "/actions",
                Json.object("actions", List.of(Json.object("type", "key", "id", "keyboard", "actions", keys))));
        awaitText("A read at QUORUM needs", map);
        assertThat(script("return document.getElementById(`key`).value")).isEqualTo(MARKUP);
        assertThat(script("return document.images.length"))
                .as("a key stays text")
                .isEqualTo(0L);
        assertThat(script("return performance.getEntriesByType(`resource`).every(each"
                        + " => each.name.startsWith(location.origin))"))
                .isEqualTo(true);
    }

    private void inspectSiblings(KvStore store, KvMap<String, String> map) {
        map.index(Field.value());
        SiblingMap<String, String> carts = store.siblingMap("carts", String.class, String.class);
        carts.put("ada", MARKUP, Context.NONE);
        carts.put("ada", "tea, milk", Context.NONE);
        script("document.getElementById(`map`).value = `carts`; document.getElementById(`key`).value = `ada`;"
                + " document.getElementById(`explain`).requestSubmit()");
        awaitText("2 siblings", map);
        assertThat(String.valueOf(script("return document.getElementById(`siblings`).textContent")))
                .contains(MARKUP, store.admin().nodeId() + ": 2");
        await().atMost(Duration.ofMinutes(1)).untilAsserted(() -> {
            use(map);
            assertThat(String.valueOf(script("return document.getElementById(`map-rows`).innerText")))
                    .contains("carts\tsiblings")
                    .containsPattern("visits\tordinary\t@value\t[^\t]*B\t[1-9][^\t]*\t[1-9]");
        });
    }

    private void awaitText(String wanted, Map<String, String> map) {
        await().atMost(Duration.ofMinutes(1)).untilAsserted(() -> {
            use(map);
            assertThat(text()).contains(wanted);
        });
    }

    private String text() {
        return String.valueOf(script("return document.body.textContent"));
    }

    private void screenshot(String name) throws IOException {
        Object area = script("const page = document.documentElement; return {x: 0, y: 0,"
                + " width: page.scrollWidth, height: page.scrollHeight, scale: 1}");
        Map<?, ?> picture = (Map<?, ?>)
                devTools("Page.captureScreenshot", Json.object("clip", area, "captureBeyondViewport", true));
        Files.write(
                Files.createDirectories(Path.of("target/console")).resolve(name + ".png"),
                Base64.getDecoder().decode((String) picture.get("data")));
    }

    private Object script(String code) {
        return command("/execute/sync", Json.object("script", code, "args", List.of()));
    }

    private Object devTools(String name, Object parameters) {
        return command("/goog/cdp/execute", Json.object("cmd", name, "params", parameters));
    }

    private Object command(String path, Object body) {
        Http.Reply reply = driver.post(session + path, Http.JSON.text(body));
        assertThat(reply.status()).as(reply.text()).isEqualTo(200);
        return Objects.requireNonNullElse(reply.at("value"), "");
    }
}
