package io.kvmesh.testkit.mutants;

import io.kvmesh.testkit.bench.Words;
import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * One named test in a child process, run in the directory of its module as Maven runs it. Safe for any thread.
 *
 * @param classPath the class path of the tests of kv-tests
 * @param minutes how long the test may take
 */
record TestRun(NamedTest test, String classPath, int minutes) {
    /** Begins a line of the child that describes one failed test. */
    static final String FAILED = "TEST-FAILED ";

    /** Begins the last line of the child, which has the counts {@code passed} and {@code failed}. */
    static final String RESULT = "TEST-RESULT ";

    /** Lies among the tests, because the published test kit does not depend on JUnit's launcher. */
    private static final String CHILD = "io.kvmesh.testkit.mutants.TestChild";

    private static final int LINES_MAX = 40;

    /**
     * Returns one line for each failure; none if the test passed.
     *
     * @param classesFirst classes that take the place of those of the class path; null for none
     * @throws MutantException if no test ran, or the child did not finish
     */
    List<String> run(@Nullable Path classesFirst) throws IOException, InterruptedException {
        Path output = Files.createTempFile("kvmesh-test-", ".out");
        try {
            Process child = new ProcessBuilder(command(classesFirst))
                    .directory(test.module().toFile())
                    .redirectErrorStream(true)
                    .redirectOutput(output.toFile())
                    .start();
            try {
                if (!child.waitFor(minutes, TimeUnit.MINUTES)) {
                    throw new MutantException(test.className() + " did not end within " + minutes + " minutes");
                }
            } finally {
                child.destroyForcibly();
            }
            // Not readAllLines, which rejects the bytes that tests of damaged files may log.
            return parse(new String(Files.readAllBytes(output), StandardCharsets.UTF_8)
                    .lines()
                    .toList());
        } finally {
            Files.delete(output);
        }
    }

    private List<String> command(@Nullable Path classesFirst) {
        List<String> classes = new ArrayList<>();
        if (classesFirst != null) {
            classes.add(classesFirst.toString());
        }
        classes.add(test.module().resolve("target/test-classes").toString());
        classes.add(classPath);
        return List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:+IgnoreUnrecognizedVMOptions",
                "--enable-native-access=ALL-UNNAMED",
                "-ea",
                "-Xmx1g",
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1",
                "-cp",
                String.join(File.pathSeparator, classes),
                CHILD,
                test.className(),
                test.method());
    }

    /** Takes the failures from what the child prints. */
    List<String> parse(List<String> lines) {
        for (String line : lines) {
            if (line.startsWith(RESULT)) {
                Map<String, String> counts = Words.parse(line);
                if (Words.number(counts, "passed") + Words.number(counts, "failed") == 0) {
                    throw new MutantException("no test of " + test.className() + " ran: it is skipped, or is no test");
                }
                return lines.stream()
                        .filter(each -> each.startsWith(FAILED))
                        .map(each -> "    " + each.substring(FAILED.length()))
                        .toList();
            }
        }
        throw new MutantException(test.className() + " ended without a result:\n"
                + String.join("\n", lines.subList(Math.max(0, lines.size() - LINES_MAX), lines.size())));
    }
}
