package io.kvmesh.testkit.bench;

import io.kvmesh.testkit.bench.ClusterOptions.Mix;
import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * Measures a mesh in processes of its own, with the callers inside the members as an application has them. Confined to
 * one thread.
 *
 * <ol>
 *   <li>As many processes with nothing but the transport echo messages: what the network costs at each number of
 *       callers.
 *   <li>The members of each system start and load the records. They stay up, and idle while another system has its
 *       turn.
 *   <li>For each mix and number of callers all members warm up and measure at the same time; what they counted is
 *       merged.
 * </ol>
 */
public final class ClusterBench {
    private static final Duration START_MAX = Duration.ofSeconds(60);
    private static final Duration LOAD_SILENCE_MAX = Duration.ofSeconds(60);
    private static final Duration CLEAR_MAX = Duration.ofMinutes(5);
    private static final Duration POINT_GRACE = Duration.ofSeconds(90);
    private static final long START_DELAY_MILLIS = 100;
    private static final int LOADERS_PER_MEMBER = 8;
    private static final double BYTES_PER_MEGABYTE = 1024.0 * 1024.0;

    private final ClusterOptions options;
    private final PrintStream out;
    private final ClusterReport report;
    private final TreeMap<Integer, PointSample> echoes = new TreeMap<>();
    private final Map<String, List<ChildJvm>> meshes = new LinkedHashMap<>();
    private int points;

    ClusterBench(ClusterOptions options, PrintStream out) {
        this.options = options;
        this.out = out;
        report = new ClusterReport(options, out);
    }

    /** Runs with the arguments of the command line. Returns the exit status. */
    public static int run(List<String> arguments, PrintStream out) throws IOException {
        return new ClusterBench(ClusterOptions.parse(arguments), out).run();
    }

    /** Returns the exit status: 0 only if no value was wrong. */
    int run() throws IOException {
        Path directory = options.directory();
        boolean temporary = directory == null;
        Path place = directory == null ? Files.createTempDirectory("kvmesh-bench-") : directory;
        report.header(place);
        try {
            if (options.members() > 1) {
                measureEcho();
            }
            measureMembers(place);
        } finally {
            if (temporary) {
                deleteTree(place);
            }
        }
        return report.finish();
    }

    private void measureEcho() {
        List<Integer> ports = LocalPorts.free(options.members());
        List<ChildJvm> processes = new ArrayList<>();
        try {
            for (int i = 0; i < options.members(); i++) {
                processes.add(jvm("echo-" + i, EchoMember.class, "number=" + i, "ports=" + LocalPorts.join(ports))
                        .start());
            }
            awaitReady(processes);
            if (options.heatSeconds() > 0) {
                point(processes, processes.size(), "bytes=" + options.valueBytes(), 0, 1 + options.heatSeconds() / 4);
            }
            for (int threads : options.threads().stream().distinct().toList()) {
                String work = "bytes=" + options.valueBytes();
                echoes.put(threads, point(processes, threads, work, options.warmUpSeconds(), options.seconds()));
            }
            stop(processes);
        } finally {
            processes.forEach(ChildJvm::close);
        }
    }

    private void measureMembers(Path place) {
        try {
            for (String system : options.systems()) {
                List<Integer> ports = LocalPorts.free(options.members());
                List<ChildJvm> members = new ArrayList<>();
                meshes.put(system, members);
                for (int i = 0; i < options.members(); i++) {
                    members.add(startMember(system, place.resolve("system-" + meshes.size()), ports, i));
                }
                out.println("# " + system + ": members ready after " + awaitReady(members)
                        + " ms from the start of their JVMs");
                load(members);
                heat(members);
            }
            measureMixes();
            for (List<ChildJvm> members : meshes.values()) {
                members.stream()
                        .map(member -> member.ask("info", "info", START_MAX))
                        .filter(info -> !info.isEmpty())
                        .forEach(info -> out.println("# at the end: " + info));
                stop(members);
                members.forEach(report::logOf);
            }
        } finally {
            meshes.values().forEach(members -> members.forEach(ChildJvm::close));
        }
    }

    /** One caller a member leaves the compilers their share of the processors. */
    private void heat(List<ChildJvm> members) {
        List<Mix> mixes =
                options.mixes().stream().filter(mix -> mix != Mix.CLEAR).toList();
        for (int second = 0; second < options.heatSeconds() && !mixes.isEmpty(); second++) {
            report.count(point(members, members.size(), work(mixes.get(second % mixes.size()), 0), 0, 1));
        }
    }

    private String work(Mix mix, long intervalNanos) {
        return "mix=" + mix + " point=" + ++points + " interval=" + intervalNanos;
    }

    private void measureMixes() {
        boolean loaded = true;
        report.columns();
        for (Mix mix : options.mixes()) {
            if (!loaded) {
                meshes.values().forEach(this::load);
            }
            loaded = mix != Mix.CLEAR;
            if (loaded) {
                options.threads().forEach(threads -> measureByTurns(mix, threads));
            } else {
                for (List<ChildJvm> members : meshes.values()) {
                    report.cleared(PointSample.decode(members.get(0).ask("clear", "cleared", CLEAR_MAX)));
                }
            }
        }
    }

    private void measureByTurns(Mix mix, int threads) {
        long intervalNanos = options.rate() == 0 ? 0 : threads * 1_000_000_000L / options.rate();
        Map<String, List<PointSample>> samples = new LinkedHashMap<>();
        List<Map.Entry<String, List<ChildJvm>>> turns = new ArrayList<>(meshes.entrySet());
        for (int run = 0; run < options.runs(); run++) {
            for (Map.Entry<String, List<ChildJvm>> turn : turns) {
                samples.computeIfAbsent(turn.getKey(), system -> new ArrayList<>())
                        .add(point(
                                turn.getValue(),
                                threads,
                                work(mix, intervalNanos),
                                options.warmUpSeconds(),
                                options.seconds()));
            }
            Collections.rotate(turns, 1);
        }
        report.points(mix, threads, samples, echoes.get(threads));
    }

    private ChildJvm startMember(String system, Path place, List<Integer> ports, int number) {
        String[] parts = system.split("@", 2);
        ChildJvm.Builder member = jvm(
                "member-" + number,
                ClusterMember.class,
                "system=" + parts[0],
                "number=" + number,
                "members=" + options.members(),
                "directory=" + place.resolve("member-" + number),
                "port=" + ports.get(number),
                "seeds=" + LocalPorts.addresses(ports),
                "durability=" + options.durability(),
                "records=" + options.records(),
                "value=" + options.valueBytes());
        if (system.startsWith("hazelcast")) {
            // It asks for these to be at its fastest.
            member.jvmArguments(
                    "--add-modules=java.se",
                    "--add-exports=java.base/jdk.internal.ref=ALL-UNNAMED",
                    "--add-opens=java.base/java.lang=ALL-UNNAMED",
                    "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED",
                    "--add-opens=java.management/sun.management=ALL-UNNAMED",
                    "--add-opens=jdk.management/com.sun.management.internal=ALL-UNNAMED");
        }
        return (parts.length == 1 ? member : member.classesFirst(Path.of(parts[1]))).start();
    }

    private ChildJvm.Builder jvm(String name, Class<?> main, String... arguments) {
        ChildJvm.Builder builder = ChildJvm.of(name, main)
                .unhurried()
                .jvmArguments("-Xms1g", "-Xmx1g", "-XX:+AlwaysPreTouch", "-XX:+IgnoreUnrecognizedVMOptions")
                .jvmArguments("--enable-native-access=ALL-UNNAMED")
                .jvmArguments(options.jvmArguments().toArray(String[]::new))
                .arguments(arguments);
        Path javaHome = options.javaHome();
        return javaHome == null ? builder : builder.javaHome(javaHome);
    }

    /** Returns the longest time from the start of a JVM to its being ready. */
    private static long awaitReady(List<ChildJvm> processes) {
        long longest = 0;
        for (ChildJvm process : processes) {
            longest = Math.max(longest, Long.parseLong(process.await("ready", START_MAX)));
        }
        return longest;
    }

    private void load(List<ChildJvm> members) {
        long start = System.nanoTime();
        for (int i = 0; i < members.size(); i++) {
            long from = (long) options.records() * i / members.size();
            long to = (long) options.records() * (i + 1) / members.size();
            members.get(i).send("load from=" + from + " to=" + to + " threads=" + LOADERS_PER_MEMBER);
        }
        LoadProgress progress = new LoadProgress(members, options.records(), out);
        PointSample total = progress.awaitLoaded(LOAD_SILENCE_MAX);
        double seconds = (System.nanoTime() - start) / 1e9;
        report.loaded(total, seconds);
    }

    private PointSample point(List<ChildJvm> processes, int threads, String work, int warmSeconds, int seconds) {
        long warmMillis = warmSeconds * 1000L;
        long measureMillis = seconds * 1000L;
        long start = System.currentTimeMillis() + START_DELAY_MILLIS;
        for (int i = 0; i < processes.size(); i++) {
            int share = threads / processes.size() + (i < threads % processes.size() ? 1 : 0);
            processes
                    .get(i)
                    .send("point start=" + start + " warm=" + warmMillis + " measure=" + measureMillis + " threads="
                            + share + " " + work);
        }
        PointSample total = new PointSample();
        Duration patience = POINT_GRACE.plusMillis(warmMillis + measureMillis);
        for (ChildJvm process : processes) {
            total.merge(PointSample.decode(process.await("result", patience)));
        }
        return total;
    }

    private static void stop(List<ChildJvm> processes) {
        processes.forEach(process -> process.send("stop"));
        processes.forEach(process -> process.awaitExit(START_MAX));
    }

    static String megabytes(long bytes) {
        return String.format(java.util.Locale.ROOT, "%.0f", bytes / BYTES_PER_MEGABYTE);
    }

    static void deleteTree(Path root) {
        try (Stream<Path> paths = Files.walk(root)) {
            for (Path path : paths.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(path);
            }
        } catch (IOException e) {
            throw new UncheckedIOException("cannot remove " + root, e);
        }
    }
}
