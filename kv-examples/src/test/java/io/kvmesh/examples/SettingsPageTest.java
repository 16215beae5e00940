package io.kvmesh.examples;

import static org.assertj.core.api.Assertions.assertThat;

import io.kvmesh.api.KvConfig;
import io.kvmesh.api.KvSettings;
import io.kvmesh.api.MapSpec;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Makes docs/settings.md of the Javadoc of the settings, and of the values that a configuration has without them. */
class SettingsPageTest {
    private static final Path PAGE = Path.of("../docs/settings.md");
    private static final Path API = Path.of("../kv-embedded/src/main/java/io/kvmesh/api");
    private static final Pattern SETTING =
            Pattern.compile("/\\*\\*((?:[^*]++|\\*(?!/))*+)\\*/\\s+public (?:B|MapSpec<K, V>) (\\w+)\\((.*?)\\) \\{");

    /** The getters of those settings that have none of their own name. */
    private static final Map<String, List<String>> GETTERS = Map.of(
            "directory",
            List.of(),
            "bind",
            List.of("bindHost"),
            "advertise",
            List.of("advertisedHost"),
            "consistency",
            List.of("readConsistency", "writeConsistency"),
            "inFlightPerPeerMax",
            List.of("inFlightPerPeerMax", "inFlightBytesPerPeerMax"),
            "register",
            List.of("registeredTypes"),
            "httpTls",
            List.of("http"),
            "httpToken",
            List.of("http"),
            "httpLimits",
            List.of(),
            "alertLimits",
            List.of());

    /** Settings whose default follows from something else. */
    private static final Map<String, String> DERIVED = Map.of(
            "httpLimits",
            "`HttpLimits.DEFAULT`",
            "alertLimits",
            "`AlertLimits.DEFAULT`",
            "expectMembers",
            "by the seeds",
            "speculativeDelay",
            "by the last reads",
            "goOnAloneAfter",
            span(KvConfig.GO_ON_ALONE_AFTER_DEFAULT));

    @Test
    void thePageHasEverySettingAsTheCodeHasIt() throws Exception {
        List<MatchResult> ofStore = settingsOf("KvSettings");
        assertThat(ofStore)
                .hasSameSizeAs(Stream.of(KvSettings.class.getMethods())
                        .filter(method -> method.getReturnType() == KvSettings.class)
                        .toList());
        StringBuilder page = new StringBuilder("""
                # Settings

                <!-- SettingsPageTest makes this page. Change the Javadoc instead. -->

                ## Of a store

                These are methods of `KvStore.builder()`. Sizes are in bytes. `open` checks all, and names every fault.

                | setting | default |
                |---|---|
                """);
        for (String name :
                ofStore.stream().map(setting -> setting.group(2)).distinct().toList()) {
            page.append("| [`%s`](#%s) | %s |".formatted(name, name.toLowerCase(Locale.ROOT), defaultOf(name)))
                    .append('\n');
        }
        describe(ofStore, page);
        page.append("\n## Of a map\n\nThese are methods of `MapSpec`. Each returns a changed copy.\n");
        describe(settingsOf("MapSpec"), page);

        if (Boolean.getBoolean("kvmesh.api.write")) {
            Files.writeString(PAGE, page);
        }
        assertThat(PAGE).as("-Dkvmesh.api.write=true writes the page anew").hasContent(page.toString());
    }

    private static List<MatchResult> settingsOf(String type) throws IOException {
        return SETTING.matcher(Files.readString(API.resolve(type + ".java")))
                .results()
                .toList();
    }

    private static void describe(List<MatchResult> settings, StringBuilder page) {
        String last = "";
        for (MatchResult setting : settings) {
            if (!setting.group(2).equals(last)) {
                last = setting.group(2);
                page.append("\n### ").append(last).append('\n');
            }
            String text = setting.group(1)
                    .replaceAll("\\s*\n[ *]*", " ")
                    .replaceAll(" +", " ")
                    .replace("{@value #BLOOM_BITS_PER_KEY_MAX}", Integer.toString(MapSpec.BLOOM_BITS_PER_KEY_MAX))
                    .replaceAll("\\{@\\w+ #?(.*?)}", "`$1`")
                    .replace('#', '.')
                    .replaceAll("</?(b|em)>", "**")
                    .replace(" <p>", "\n\n")
                    .replaceAll(" </?ul>", "")
                    .replace(" <li>", "\n\n- ")
                    .replaceAll(" @param (\\w+)", "\n\n- `$1`:")
                    .replaceAll(" @throws (\\w+)", "\n\nThrows `$1`");
            page.append("\n`" + last + "(" + setting.group(3) + ")`\n\n" + text.strip() + "\n");
        }
    }

    private static String defaultOf(String name) throws ReflectiveOperationException {
        KvConfig defaults = KvConfig.builder().directory(Path.of("data")).build();
        List<String> values = new ArrayList<>();
        for (String getter : GETTERS.getOrDefault(name, List.of(name))) {
            Object value = KvConfig.class.getMethod(getter).invoke(defaults);
            if (value instanceof Duration duration) {
                values.add(span(duration));
            } else if (value instanceof Number number && getter.contains("Bytes") && number.longValue() > 0) {
                long bytes = number.longValue();
                values.add((bytes % (1 << 20) == 0 ? (bytes >> 20) + " MiB" : (bytes >> 10) + " KiB")
                        + (getter.endsWith("PerSecond") ? "/s" : ""));
            } else {
                values.add(
                        List.of("", List.of(), Map.of(), Optional.empty()).contains(value) ? "none" : value.toString());
            }
        }
        return DERIVED.getOrDefault(name, values.isEmpty() ? "required" : String.join(", ", values));
    }

    private static String span(Duration span) {
        if (span.toHours() > 0) {
            return span.toHoursPart() == 0 ? span.toDays() + " d" : span.toHours() + " h";
        }
        return span.toMillisPart() == 0 ? span.toSeconds() + " s" : span.toMillis() + " ms";
    }
}
