package io.kvmesh.api;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Collects what is wrong with settings, a sentence each. Confined to one call. */
final class ConfigFaults {
    private static final Pattern NAME = Pattern.compile("[A-Za-z0-9_.-]{1,64}");
    private static final Pattern NODE_ID = Pattern.compile("[0-9a-f]{16}");
    private static final Pattern SEED = Pattern.compile("(.+):(\\d{1,5})");
    /** An address of zeros in any spelling, which stands for all interfaces. */
    private static final Pattern ALL_INTERFACES = Pattern.compile("[0:.\\[\\]]+");

    private static final int SECRET_CHARS_MIN = 16;
    private static final int PORT_MAX = 65_535;
    private static final int HOST_LENGTH_MAX = 255;

    private final List<String> faults = new ArrayList<>();

    private ConfigFaults() {}

    static List<String> of(KvSettings<?> settings) {
        ConfigFaults collector = new ConfigFaults();
        collector.checkPlace(settings);
        collector.checkAccess(settings);
        collector.checkReplication(settings);
        collector.checkTimes(settings);
        collector.checkSizes(settings);
        return collector.faults;
    }

    private void checkPlace(KvSettings<?> settings) {
        require(settings.directory != null, "directory is required");
        require(
                settings.cluster.isEmpty() || NAME.matcher(settings.cluster).matches(),
                "cluster '" + settings.cluster + "' must be 1 to 64 characters out of A-Z a-z 0-9 _ . -");
        for (String seed : settings.seeds) {
            int colon = seed.lastIndexOf(':');
            boolean isWellFormed = SEED.matcher(seed).matches()
                    && Integer.parseInt(seed.substring(colon + 1)) <= PORT_MAX
                    && isHost(seed.substring(0, colon));
            require(isWellFormed, "seed '" + seed + "' must be host:port, or [address]:port with IPv6");
        }
        String host = settings.bindHost;
        if (host == null) {
            require(settings.seeds.isEmpty(), "seeds are given but no bind address; call bind(host, port)");
            require(settings.advertisedHost == null, "advertise is given but no bind address; call bind(host, port)");
            require(settings.tls == null, "tls is given but no bind address; call bind(host, port)");
            require(settings.replaces == null, "replaces is given but no bind address; call bind(host, port)");
            require(settings.expectMembers <= 1, "expectMembers is given but no bind address; call bind(host, port)");
            return;
        }
        require(!settings.cluster.isEmpty(), "cluster is required once bind is called");
        require(
                settings.bindPort >= 0 && settings.bindPort <= PORT_MAX,
                "bind port " + settings.bindPort + " must be between 0 and " + PORT_MAX);
        checkReach(host, settings.tls != null);
        checkAdvertised(settings.advertisedHost, settings.advertisedPort);
    }

    /** No fault shows a secret, since it goes to a log. */
    private void checkAccess(KvSettings<?> settings) {
        require(
                settings.sharedSecret.isEmpty() || settings.bindHost != null,
                "sharedSecret is given but no bind address; call bind(host, port)");
        for (String secret : settings.sharedSecret) {
            require(
                    secret.length() >= SECRET_CHARS_MIN,
                    "a sharedSecret of " + secret.length() + " characters must have at least " + SECRET_CHARS_MIN);
        }
        String host = settings.httpHost;
        if (host == null) {
            require(
                    settings.httpTls == null && settings.httpTokens.isEmpty(),
                    "httpTls or httpToken is given but no HTTP port; call http(port)");
            return;
        }
        require(isHost(host), "http host '" + host + "' must be a host name or an address");
        between("http port", settings.httpPort, 0, PORT_MAX);
        Set<String> secrets = new HashSet<>();
        for (HttpConfig.Token token : settings.httpTokens) {
            checkName("httpToken", token.name());
            require(
                    token.secret().length() >= SECRET_CHARS_MIN
                            && token.secret().chars().allMatch(c -> c > ' ' && c <= '~'),
                    "the secret of " + token + " must be at least " + SECRET_CHARS_MIN + " visible ASCII characters");
            require(secrets.add(token.secret()), "the secret of " + token + " is that of another token, too");
        }
    }

    private void checkAdvertised(@Nullable String host, int port) {
        if (host == null) {
            return;
        }
        require(isHost(host), "advertise host '" + host + "' must be a host name or an address");
        require(
                !ALL_INTERFACES.matcher(host).matches(),
                "advertise host '" + host + "' stands for all interfaces; name an address that other members can dial");
        require(port >= 0 && port <= PORT_MAX, "advertise port " + port + " must be between 0 and " + PORT_MAX);
    }

    /** Whether a text can be a name or is an address. Asks no name server. */
    private static boolean isHost(String host) {
        if (host.isEmpty() || host.length() > HOST_LENGTH_MAX || host.chars().anyMatch(c -> c <= ' ' || c == '/')) {
            return false;
        }
        if (host.indexOf(':') < 0 && host.indexOf('[') < 0) {
            return true;
        }
        // The interface that may follow an address need not be there yet.
        String address = host.replaceFirst("%[^\\]]+", "");
        try {
            // What stands in brackets is never looked up.
            InetAddress.getByName(address.startsWith("[") ? address : "[" + address + "]");
            return true;
        } catch (UnknownHostException e) {
            return false;
        }
    }

    private void checkReach(String host, boolean authenticated) {
        try {
            require(
                    authenticated || InetAddress.getByName(host).isLoopbackAddress(),
                    "bind host '" + host + "' is not a loopback address, and members do not authenticate each other: "
                            + "call tls(SSLContext)");
        } catch (UnknownHostException e) {
            faults.add("bind host '" + host + "' cannot be resolved");
        }
    }

    private void checkReplication(KvSettings<?> settings) {
        between("replicationFactor", settings.replicationFactor, 1, KvConfig.REPLICATION_FACTOR_MAX);
        between("vnodes", settings.vnodes, 1, KvConfig.VNODES_MAX);
        between("partitions", settings.partitions, 1, KvConfig.PARTITIONS_MAX);
        require(
                Integer.bitCount(settings.partitions) == 1,
                "partitions " + settings.partitions + " must be a power of two");
        between("expectMembers", settings.expectMembers, 0, KvConfig.MEMBERS_MAX);
        checkDataCenters(settings);
        require(
                settings.readConsistency.isForReads(),
                "read consistency " + settings.readConsistency + " is for writes only");
        checkLevel("read", settings.readConsistency, settings);
        checkLevel("write", settings.writeConsistency, settings);
    }

    private void checkDataCenters(KvSettings<?> settings) {
        checkName("dataCenter", settings.dataCenter);
        checkName("rack", settings.rack);
        require(
                (settings.weight >= KvConfig.WEIGHT_MIN && settings.weight <= KvConfig.WEIGHT_MAX)
                        || (settings.weight == 0 && settings.bindHost != null),
                "weight " + settings.weight + " must be between " + KvConfig.WEIGHT_MIN + " and " + KvConfig.WEIGHT_MAX
                        + ", or 0 for a witness, which needs bind");
        String replaced = settings.replaces;
        require(
                replaced == null || NODE_ID.matcher(replaced).matches(),
                "replaces '" + replaced + "' must be the identity of a member: 16 hexadecimal digits");
        between("data centres in replication", settings.replication.size(), 0, KvConfig.DATA_CENTERS_MAX);
        settings.replication.forEach((name, copies) -> {
            checkName("data centre", name);
            between("replication of data centre " + name, copies, 1, KvConfig.REPLICATION_FACTOR_MAX);
        });
    }

    private void checkName(String what, String name) {
        require(
                NAME.matcher(name).matches(),
                what + " '" + name + "' must be 1 to 64 characters out of A-Z a-z 0-9 _ . -");
    }

    private void checkLevel(String what, ConsistencyLevel level, KvSettings<?> settings) {
        if (settings.replication.isEmpty()) {
            int factor = settings.replicationFactor;
            require(
                    level.required(factor) <= factor,
                    what + " consistency " + level + " can never be reached with replicationFactor " + factor);
            return;
        }
        int copies = 0;
        for (int ofOne : settings.replication.values()) {
            copies += ofOne;
        }
        boolean reachable = level.isLocal()
                ? settings.replication.containsKey(settings.dataCenter) || settings.weight == 0
                : level.required(copies) <= copies;
        require(
                reachable,
                what + " consistency " + level + " can never be reached in data centre " + settings.dataCenter
                        + " with replication " + settings.replication);
    }

    private void checkTimes(KvSettings<?> settings) {
        between("syncInterval", settings.syncInterval, Duration.ofMillis(1), Duration.ofMinutes(1));
        settings.gcGrace.ifPresent(span -> between("gcGrace", span, Duration.ofSeconds(1), Duration.ofDays(3_650)));
        settings.hintWindow.ifPresent(span -> between("hintWindow", span, Duration.ZERO, Duration.ofDays(30)));
        if (!settings.removeAfter.isZero()) {
            between("removeAfter", settings.removeAfter, Duration.ofMinutes(1), Duration.ofDays(3_650));
        }
        settings.goOnAloneAfter.ifPresent(
                span -> between("goOnAloneAfter", span, Duration.ZERO, Duration.ofDays(3_650)));
        between("repairInterval", settings.repairInterval, Duration.ofMinutes(1), Duration.ofDays(365));
        between("operationTimeout", settings.operationTimeout, Duration.ofMillis(1), Duration.ofMinutes(10));
        between("readLease", settings.readLease, Duration.ZERO, Duration.ofMillis(500));
        require(
                settings.readLease.isZero()
                        || settings.readLease.compareTo(settings.operationTimeout.dividedBy(4)) <= 0,
                "readLease " + settings.readLease + " must not exceed a quarter of operationTimeout "
                        + settings.operationTimeout);
        Duration delay = settings.speculativeDelay;
        if (delay != null) {
            between("speculativeDelay", delay, Duration.ofMillis(1), Duration.ofMinutes(10));
        }
        between("joinTimeout", settings.joinTimeout, Duration.ofMillis(1), Duration.ofHours(1));
        between("gossipInterval", settings.gossipInterval, Duration.ofMillis(10), Duration.ofMinutes(1));
        require(
                settings.suspicionThreshold >= 1 && settings.suspicionThreshold <= 100,
                "suspicionThreshold " + settings.suspicionThreshold + " must be between 1 and 100");
    }

    private void checkSizes(KvSettings<?> settings) {
        between("keyBytesMax", settings.keyBytesMax, 16, KvConfig.KEY_BYTES_LIMIT);
        between("valueBytesMax", settings.valueBytesMax, 16, KvConfig.VALUE_BYTES_LIMIT);
        between("memtableBytes", settings.memtableBytes, 1_024, 1L << 30);
        between("logSegmentBytes", settings.logSegmentBytes, 4_096, 1L << 30);
        long largestRecord = (long) settings.keyBytesMax + settings.valueBytesMax + KvConfig.RECORD_OVERHEAD_BYTES;
        require(
                settings.logSegmentBytes >= largestRecord,
                "logSegmentBytes " + settings.logSegmentBytes + " must hold the largest record, " + largestRecord
                        + " bytes with these keyBytesMax and valueBytesMax");
        between(
                "streamBytesPerSecond",
                settings.streamBytesPerSecond,
                KvConfig.STREAM_BYTES_PER_SECOND_MIN,
                KvConfig.STREAM_BYTES_PER_SECOND_MAX);
        if (settings.compactionBytesPerSecond != 0) {
            between("compactionBytesPerSecond", settings.compactionBytesPerSecond, 1 << 20, 1L << 40);
        }
        between("cacheBytes", settings.cacheBytes, 0, 1L << 40);
        between("blockBytes", settings.blockBytes, 128, 1 << 20);
        between("blockCacheBytes", settings.blockCacheBytes, 0, 1L << 40);
        between("inFlightPerPeerMax requests", settings.inFlightPerPeerMax, 1, 2_000);
        between("inFlightPerPeerMax bytes", settings.inFlightBytesPerPeerMax, 1_024, 1L << 32);
        require(
                settings.bindHost == null || settings.inFlightBytesPerPeerMax >= largestRecord,
                "inFlightPerPeerMax bytes " + settings.inFlightBytesPerPeerMax + " must hold the largest record, "
                        + largestRecord + " bytes with these keyBytesMax and valueBytesMax");
    }

    private void between(String name, long value, long low, long high) {
        require(value >= low && value <= high, name + " " + value + " must be between " + low + " and " + high);
    }

    private void between(String name, Duration value, Duration low, Duration high) {
        require(
                value.compareTo(low) >= 0 && value.compareTo(high) <= 0,
                name + " " + value + " must be between " + low + " and " + high);
    }

    private void require(boolean condition, String fault) {
        if (!condition) {
            faults.add(fault);
        }
    }
}
