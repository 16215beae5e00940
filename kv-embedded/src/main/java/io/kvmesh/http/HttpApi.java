package io.kvmesh.http;

import io.kvmesh.api.HttpConfig;
import io.kvmesh.api.HttpRole;
import io.kvmesh.api.KvConfig;
import io.kvmesh.api.RingInfo;
import io.kvmesh.api.StoreException;
import io.kvmesh.node.Node;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The HTTP port of one store. Safe for any thread.
 *
 * <ol>
 *   <li>{@link Connections} gives a request its thread, and {@link Wire} reads its head.
 *   <li>The two probes are answered at once, to anybody, also while the store opens and closes.
 *   <li>{@link Gate} says who asks. No body is read before that.
 *   <li>The {@link Route} is found, among those of {@link EntryRoutes}, {@link AdminRoutes} and the pages.
 *   <li>An act of an administrator is logged before it begins.
 *   <li>Whatever is thrown becomes an {@link HttpFailure}.
 * </ol>
 */
public final class HttpApi implements AutoCloseable {
    static final String LIVE = "/health/live";
    static final String READY = "/health/ready";

    private static final Logger LOG = LoggerFactory.getLogger(HttpApi.class);
    private static final Logger AUDIT = LoggerFactory.getLogger("io.kvmesh.audit");
    private static final long DRAIN_NANOS = TimeUnit.SECONDS.toNanos(2);
    private static final int AUDIT_CHARS_MAX = 1_000;
    private static final String POLICY =
            "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:;"
                    + " base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

    private final KvConfig config;
    private final HttpConfig http;
    private final Json json = new Json();
    private final Gate gate;
    private final Connections connections;
    private final AtomicInteger underWay = new AtomicInteger();

    /** Null before the store is open, and once it is being closed. */
    private volatile @Nullable Serving serving;

    private volatile boolean closing;

    private record Serving(Node node, List<Route> routes) {}

    private HttpApi(KvConfig config) throws IOException {
        this.config = config;
        this.http = config.http().orElseThrow();
        this.gate = new Gate(http);
        this.connections = new Connections(http, json, this::answer);
    }

    /**
     * Opens the port. Until {@link #serve} it answers only the probes.
     *
     * @throws StoreException if the port cannot be bound
     */
    public static HttpApi listen(KvConfig config) {
        try {
            HttpApi api = new HttpApi(config);
            api.connections.start();
            return api;
        } catch (IOException e) {
            HttpConfig http = config.http().orElseThrow();
            throw new StoreException(
                    "cannot serve HTTP on " + http.host() + ":" + http.port() + ": " + e.getMessage()
                            + "; choose another address with http(host, port)",
                    e);
        }
    }

    /** From now on all paths are answered. */
    public void serve(Node node) {
        EntryRoutes entries = new EntryRoutes(node, json);
        List<Route> routes = new ArrayList<>(entries.routes());
        routes.addAll(new AdminRoutes(node, config, entries, new Tasks(connections::runApart, () -> closing)).routes());
        routes.add(page("/", "console/index.html", "text/html"));
        routes.add(page("/console/console.js", "console/console.js", "text/javascript"));
        routes.add(page("/console/console.css", "console/console.css", "text/css"));
        routes.add(page("/console/uplot.js", "console/uplot.min.js", "text/javascript"));
        routes.add(page("/console/uplot.css", "console/uplot.min.css", "text/css"));
        routes.add(page("/openapi.json", "openapi.json", Answer.JSON));
        routes.add(page("/metrics/alerts.yml", "alerts.yml", "text/plain"));
        serving = new Serving(node, List.copyOf(routes));
        boolean isOpenToOthers = http.tls().isPresent() && !http.tokens().isEmpty();
        LOG.info(
                "HTTP API and console at {}{}",
                address(),
                isOpenToOthers || connections.address().getAddress().isLoopbackAddress()
                        ? ""
                        : "; without httpTls and httpToken other machines get only the probes");
    }

    List<Route> routes() {
        return Objects.requireNonNull(serving).routes;
    }

    private static Route page(String path, String resource, String type) {
        return Route.get(path, request -> {
            try (InputStream bytes = Objects.requireNonNull(HttpApi.class.getResourceAsStream(resource), resource)) {
                return new Answer(200, type + "; charset=utf-8", bytes.readAllBytes(), List.of())
                        .with("Content-Security-Policy", POLICY);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
    }

    public URI address() {
        InetAddress bound = connections.address().getAddress();
        String host = bound.isAnyLocalAddress() ? "localhost" : http.host();
        boolean needsBrackets = host.contains(":") && !host.startsWith("[");
        return URI.create((http.tls().isPresent() ? "https://" : "http://") + (needsBrackets ? "[" + host + "]" : host)
                + ":" + connections.address().getPort());
    }

    /** Answers whatever comes. */
    Answer answer(Request request) {
        underWay.incrementAndGet();
        try {
            return dispatch(request);
        } catch (RuntimeException e) {
            HttpFailure failure = HttpFailure.of(e);
            if (failure == null) {
                LOG.error("The request {} failed", logged(request.method + " " + request.path), e);
                failure = HttpFailure.internal();
            }
            Answer answer = request.answer(failure.status, failure.body());
            return switch (failure.status) {
                case 401 ->
                    answer.with("WWW-Authenticate", "Basic realm=\"KvMesh\"")
                            .with("WWW-Authenticate", "Bearer realm=\"KvMesh\"");
                case 503 -> answer.with("Retry-After", "1");
                default -> answer;
            };
        } finally {
            underWay.decrementAndGet();
        }
    }

    private Answer dispatch(Request request) {
        if (request.method.equals("GET") && request.path.equals(LIVE)) {
            return request.answer(200, Json.object("status", "ok"));
        }
        if (request.method.equals("GET") && request.path.equals(READY)) {
            return ready(request);
        }
        Gate.Caller caller = gate.admit(request);
        Set<String> allowed = new TreeSet<>();
        for (Route route : requireServing().routes) {
            Map<String, String> parts = route.match(request.path);
            if (parts != null && route.method().equals(request.method)) {
                request.route(caller, parts, route.query());
                if (route.role() == HttpRole.ADMIN) {
                    return audited(route, request);
                }
                caller.require(route.role());
                return route.handler().apply(request);
            }
            if (parts != null) {
                allowed.add(route.method());
            }
        }
        if (allowed.isEmpty()) {
            throw new HttpFailure(
                    404, "no_such_path", "there is no path " + request.path + "; /openapi.json lists the paths");
        }
        HttpFailure failure =
                new HttpFailure(405, "no_such_method", "this path takes " + allowed + ", not " + request.method);
        return request.answer(failure.status, failure.body()).with("Allow", String.join(", ", allowed));
    }

    private Serving requireServing() {
        Serving present = serving;
        if (present == null) {
            throw new HttpFailure(
                    503,
                    "unavailable",
                    closing ? "this member is being closed; ask another one" : "this member is starting; retry later");
        }
        return present;
    }

    /**
     * Not ready means that other members would serve better. A few partitions without a quorum lack it for all members,
     * and must not take all of them out of service.
     */
    private Answer ready(Request request) {
        RingInfo ring = requireServing().node.admin().ring();
        if (ring.phase() == RingInfo.Phase.NONE || 2 * ring.withoutQuorum() > ring.partitions()) {
            throw new HttpFailure(503, "unavailable", "this member reaches no quorum for most keys");
        }
        return request.answer(200, Json.object("status", "ok"));
    }

    private Answer audited(Route route, Request request) {
        String who = request.caller().name() + " at " + request.address().getHostAddress();
        String act = logged(request.method + " " + request.path);
        try {
            request.caller().require(HttpRole.ADMIN);
            AUDIT.info("{} asks for {} with {}", who, act, logged(request.plain()));
            return route.handler().apply(request);
        } catch (RuntimeException e) {
            AUDIT.warn("{} was refused {}: {}", who, act, logged(e.getMessage()));
            throw e;
        }
    }

    private String logged(@Nullable Object value) {
        String text = json.forLog(value);
        return text.length() > AUDIT_CHARS_MAX ? text.substring(0, AUDIT_CHARS_MAX) + "..." : text;
    }

    /** Refuses further requests, and waits a moment for those that are being served. */
    public void drain() {
        closing = true;
        serving = null;
        long endNanos = System.nanoTime() + DRAIN_NANOS;
        while (underWay.get() > 0
                && System.nanoTime() - endNanos < 0
                && !Thread.currentThread().isInterrupted()) {
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(1));
        }
    }

    @Override
    public void close() {
        closing = true;
        serving = null;
        connections.close();
    }
}
