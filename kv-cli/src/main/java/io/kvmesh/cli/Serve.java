package io.kvmesh.cli;

import io.kvmesh.KvStore;
import io.kvmesh.api.HttpRole;
import io.kvmesh.api.KvConfig;
import io.kvmesh.http.Json;
import io.kvmesh.transport.PeerAddress;
import java.net.URI;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import javax.net.ssl.SSLContext;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** A member without an application: to try the store, as a witness, or to hold copies. */
@Command(name = "serve", description = "Runs a member until the process is ended.", sortOptions = false)
final class Serve implements Callable<Integer> {
    @Parameters(paramLabel = "DIRECTORY", description = "For its data; created if it is missing.")
    Path directory = Path.of("");

    @Option(
            names = "--http",
            paramLabel = "[HOST:]PORT",
            description = "For the HTTP API and the console. Default: 127.0.0.1:8080.")
    String http = "8080";

    @Option(
            names = "--bind",
            paramLabel = "[HOST:]PORT",
            description = "For other members. Default: the store is alone.")
    @Nullable
    String bind;

    @Option(names = "--advertise", paramLabel = "HOST:PORT", description = "What other members are to dial instead.")
    @Nullable
    String advertise;

    @Option(names = "--cluster", paramLabel = "NAME", description = "Default: kv.")
    String cluster = "kv";

    @Option(names = "--seeds", paramLabel = "HOST:PORT", split = ",", description = "Where other members may be found.")
    List<String> seeds = new ArrayList<>();

    @Option(names = "--expect", paramLabel = "MEMBERS", description = "How many must be alive before it serves.")
    int expect;

    @Option(names = "--data-center", paramLabel = "NAME")
    String dataCenter = KvConfig.DATA_CENTER_DEFAULT;

    @Option(names = "--rack", paramLabel = "NAME")
    String rack = KvConfig.RACK_DEFAULT;

    @Option(names = "--weight", description = "How much it is to hold; 0 for a witness. Default: 1.")
    double weight = 1;

    @Option(names = "--replaces", paramLabel = "MEMBER", description = "The dead member whose place it takes.")
    @Nullable
    String replaces;

    @Option(
            names = "--key-store",
            paramLabel = "P12",
            description = "Its key, for TLS on both ports. KV_KEY_PASSWORD has the password.")
    @Nullable
    Path keyStore;

    @Option(names = "--ca-cert", paramLabel = "PEM", description = "The authority that signs for members.")
    @Nullable
    Path authorities;

    @Option(
            names = "--secret-file",
            paramLabel = "FILE",
            description = "The shared secret; further lines are accepted, too.")
    @Nullable
    Path secretFile;

    @Option(
            names = "--tokens-file",
            paramLabel = "FILE",
            description = "A line for each token: NAME read|write|admin SECRET.")
    @Nullable
    Path tokensFile;

    @Mixin
    final Output output = new Output();

    @Override
    public Integer call() throws InterruptedException {
        KvStore store = settings().open();
        Runtime.getRuntime().addShutdownHook(new Thread(store::close));
        URI address = store.httpAddress().orElseThrow();
        output.result(
                Json.object("member", store.admin().nodeId(), "url", address.toString()),
                () -> output.line("Member " + store.admin().nodeId() + " serves " + address + "; Ctrl-C stops it."));
        new CountDownLatch(1).await();
        return 0;
    }

    KvStore.Builder settings() {
        PeerAddress forClients = addressOf("--http", http);
        KvStore.Builder builder = KvStore.builder()
                .directory(directory)
                .http(forClients.host(), forClients.port())
                .seeds(seeds.toArray(String[]::new))
                .expectMembers(expect)
                .dataCenter(dataCenter)
                .rack(rack)
                .weight(weight);
        if (bind != null) {
            PeerAddress forMembers = addressOf("--bind", bind);
            builder.cluster(cluster).bind(forMembers.host(), forMembers.port());
        }
        if (advertise != null) {
            PeerAddress told = addressOf("--advertise", advertise);
            builder.advertise(told.host(), told.port());
        }
        if (replaces != null) {
            builder.replaces(replaces);
        }
        secure(builder);
        return builder;
    }

    private void secure(KvStore.Builder builder) {
        if (bind != null && (keyStore == null) != (authorities == null)) {
            // With the authorities of the JDK anybody who owns a domain could join.
            throw new Failure(Failure.USAGE, "TLS between members needs both --key-store and --ca-cert");
        }
        if (keyStore != null) {
            SSLContext context = Secrets.context(keyStore, authorities);
            builder.httpTls(context);
            if (bind != null) {
                builder.tls(context);
            }
        }
        if (secretFile != null) {
            List<String> secrets = nonEmptyLines(secretFile);
            builder.sharedSecret(secrets.get(0), secrets.stream().skip(1).toArray(String[]::new));
        }
        for (String line : tokensFile == null ? List.<String>of() : nonEmptyLines(tokensFile)) {
            String[] words = line.split("\\s+");
            if (words.length != 3 || !words[1].matches("(?i)read|write|admin")) {
                throw new Failure(
                        Failure.USAGE, "each line of " + tokensFile + " must be NAME read|write|admin SECRET");
            }
            builder.httpToken(words[0], HttpRole.valueOf(words[1].toUpperCase(Locale.ROOT)), words[2]);
        }
    }

    /** An empty file must not leave a port open to all. */
    private static List<String> nonEmptyLines(Path file) {
        List<String> lines = Secrets.lines(file);
        if (lines.isEmpty()) {
            throw new Failure(Failure.USAGE, file + " is empty");
        }
        return lines;
    }

    private static PeerAddress addressOf(String option, String text) {
        if (!text.matches("(.+:)?\\d{1,5}")) {
            throw new Failure(Failure.USAGE, option + " '" + text + "' must be a port, or host:port");
        }
        return PeerAddress.parse(text.contains(":") ? text : "127.0.0.1:" + text);
    }
}
