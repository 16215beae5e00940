package io.kvmesh.examples;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ModulePathTest {
    private static final Pattern NEEDED =
            Pattern.compile("kv-embedded|jgroups|kryo5|sqlite-jdbc|caffeine|lz4-java|slf4j-api|jspecify"
                    + "|httpcore5|jackson-core|HdrHistogram");

    /**
     * Each dependency is used: two sockets, metrics, the node store, a record as a value, and a table that is read
     * again.
     */
    @Test
    @Tag("slow")
    void anApplicationThatRequiresOnlyTheLibraryRunsAMember(@TempDir Path directory) throws Exception {
        Path module = Files.writeString(
                directory.resolve("module-info.java"), "module app { requires io.kvmesh; opens app to io.kvmesh; }");
        Path main = Files.writeString(directory.resolve("Main.java"), """
                package app;
                public class Main {
                    record Id(int number) {}
                    record User(String name) {}
                    public static void main(String[] arguments) {
                        try (var store = io.kvmesh.KvStore.builder().directory(java.nio.file.Path.of("data"))
                                .cluster("app").bind("127.0.0.1", 0).http(0).register(User.class).open()) {
                            var users = store.map("users", Id.class, User.class);
                            users.set(new Id(1), new User("Ada"));
                            store.admin().flush();
                            System.out.println(store.getClass().getModule() + " has " + users.get(new Id(1)));
                        }
                    }
                }
                """);
        String path = Stream.of(System.getProperty("java.class.path").split(File.pathSeparator))
                .filter(NEEDED.asPredicate())
                .collect(Collectors.joining(File.pathSeparator));
        String classes = directory.resolve("classes").toString();
        assertThat(ToolProvider.getSystemJavaCompiler()
                        .run(null, null, null, "-p", path, "-d", classes, module.toString(), main.toString()))
                .isZero();

        Path output = directory.resolve("output");
        Process process = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-p",
                        path + File.pathSeparator + classes,
                        "-m",
                        "app/app.Main")
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .redirectOutput(output.toFile())
                .start();
        try {
            assertThat(process.waitFor(2, TimeUnit.MINUTES)).isTrue();
        } finally {
            process.destroyForcibly();
        }
        assertThat(output).content().contains("module io.kvmesh has User[name=Ada]");
        assertThat(process.exitValue()).isZero();
    }
}
