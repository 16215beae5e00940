package io.kvmesh.repair;

import io.kvmesh.api.KvException;
import io.kvmesh.api.StoreException;
import io.kvmesh.api.StreamInfo;
import io.kvmesh.codec.MalformedBytesException;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.model.KeySpan;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.repair.RepairPlan.Leg;
import io.kvmesh.replica.MapLists;
import io.kvmesh.replica.ReplicaMessages.ReplyStatus;
import io.kvmesh.ring.RingChange;
import io.kvmesh.runtime.Signal;
import io.kvmesh.transport.Verb;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The fetching of all that this member gains by one change of the ring. Used by one job; guarded by its own monitor,
 * since others ask how far it is.
 *
 * <ol>
 *   <li>Ask those who hold the partitions for their maps, and create these here.
 *   <li>Fetch map by map, a few partitions at a time, from the sources that {@link RingChange} names, as fast as the
 *       settings allow. When a source is not there, wait, or take others.
 *   <li>Sync now and then, and remember what was fetched: after a restart only the rest is, see {@link GainProgress}.
 *   <li>Write it all to tables, so that it survives a loss of power.
 * </ol>
 */
final class GainRun {
    private static final Logger LOG = LoggerFactory.getLogger(Bootstrap.class);
    /** What was fetched since is fetched again after a restart. */
    static final long SAVE_NANOS = TimeUnit.SECONDS.toNanos(1);

    private static final long STORE_ANSWER_NANOS = TimeUnit.SECONDS.toNanos(10);

    private final RepairSeams seams;
    /** The state with which the change began, which is the one for as long as anything is fetched. */
    private final RingEpoch epoch;

    private final BitSet wanted;
    private final GainProgress progress;
    private final long bytesPerSecondMax;
    /** Null until the sources have told theirs. */
    private @Nullable List<MapDescriptor> maps;

    private int map;
    /** What of the present map is still to be fetched. */
    private BitSet missing = new BitSet();
    /** What is under way, or was when something got in its way. */
    private @Nullable Part part;

    private long cells;
    private boolean saved;
    private long savedNanos;
    private @Nullable String obstacle;
    private boolean over;

    /** Some partitions of one map. */
    private record Part(MapDescriptor of, Gain gain, List<NodeId> sources, RangeFetch fetch) {}

    GainRun(RepairSeams seams, RingEpoch epoch, BitSet wanted, GainProgress progress, long bytesPerSecondMax) {
        this.seams = seams;
        this.epoch = epoch;
        this.wanted = wanted;
        this.progress = progress;
        this.bytesPerSecondMax = bytesPerSecondMax;
    }

    RingEpoch epoch() {
        return epoch;
    }

    /** There is another change, or none. */
    synchronized void cancel() {
        over = true;
    }

    private synchronized boolean isOver() {
        return over;
    }

    /** How far it is, for people. */
    Optional<String> progress() {
        return streamProgress().map(known -> "fetching " + wanted.cardinality() + " partitions: " + known);
    }

    /** How far it is; empty if it is over. */
    synchronized Optional<StreamInfo.Progress> streamProgress() {
        int known = maps == null ? 0 : maps.size();
        return over
                ? Optional.empty()
                : Optional.of(new StreamInfo.Progress(
                        known, Math.min(map, known), missing.cardinality(), cells, Optional.ofNullable(obstacle)));
    }

    /** Something got in the way, and the run is tried again. */
    void waitsFor(KvException reason) {
        String text = String.valueOf(reason.getMessage());
        synchronized (this) {
            if (!text.equals(obstacle)) {
                LOG.info("The fetching of partitions waits: {}", text);
            }
            obstacle = text;
        }
    }

    /**
     * Fetches what is left.
     *
     * @return whether all is here; else the change is over
     * @throws KvException if something is in the way; the next call goes on from there
     */
    boolean run() {
        List<MapDescriptor> all = maps;
        if (all == null) {
            LOG.info("{} partitions are fetched, for state {} of the ring", wanted.cardinality(), epoch);
            all = learnMaps();
        }
        while (!isOver() && hasMore(all)) {
            Part current = part;
            if (current == null || !current.sources().stream().allMatch(this::isAvailable)) {
                current = nextPart(all);
                part = current;
            }
            while (!current.fetch().isDone()) {
                current.fetch().fetchPage();
            }
            part = null;
            fetched(current);
        }
        if (isOver()) {
            return false;
        }
        seams.engine().flush();
        progress.save();
        LOG.info("{} partitions with {} cells are fetched", wanted.cardinality(), cells);
        return true;
    }

    /** The maps that any of the sources knows, created here. Without those of one, nothing can be fetched from it. */
    private List<MapDescriptor> learnMaps() {
        SortedSet<NodeId> sources = new TreeSet<>();
        Gain.of(change(), wanted, self(), this::isAvailable).forEach(gain -> sources.addAll(sourcesOf(gain)));
        TreeMap<String, MapDescriptor> known = new TreeMap<>();
        for (NodeId source : sources) {
            mapsOf(source).forEach(each -> known.put(each.name(), each));
        }
        List<MapDescriptor> all = List.copyOf(known.values());
        Signal loaded = new Signal();
        progress.load(all, loaded::fire);
        if (!seams.jobs().await(loaded, seams.clock().monotonicNanos() + STORE_ANSWER_NANOS)) {
            throw new StoreException("the node store does not tell what was fetched before");
        }
        all.forEach(seams.engine()::adoptMap);
        synchronized (this) {
            maps = all;
            enterMap(all);
        }
        return all;
    }

    private List<MapDescriptor> mapsOf(NodeId source) {
        return Question.ask(
                seams,
                source,
                Verb.MAP_LIST,
                MapLists.requestBytes(),
                request -> MapLists.putRequest(request, epoch),
                (status, answer) -> {
                    if (status != ReplyStatus.MAPS) {
                        throw new MalformedBytesException("status " + status + " of a list of maps");
                    }
                    return MapLists.readMaps(answer);
                });
    }

    /** The caller holds the monitor. */
    private void enterMap(List<MapDescriptor> all) {
        missing = new BitSet();
        if (map < all.size()) {
            missing.or(wanted);
            missing.andNot(progress.of(all.get(map).id()));
        }
    }

    private synchronized boolean hasMore(List<MapDescriptor> all) {
        while (missing.isEmpty() && map < all.size()) {
            map++;
            enterMap(all);
        }
        return map < all.size();
    }

    private Part nextPart(List<MapDescriptor> all) {
        Gain gain = Gain.of(change(), missing, self(), this::isAvailable).get(0);
        List<NodeId> sources = sourcesOf(gain);
        KeySpan span = KeySpan.ofPartitions(gain.first(), gain.last());
        List<Leg> legs = sources.stream().map(source -> new Leg(source, span)).toList();
        MapDescriptor of = all.get(map);
        return new Part(
                of,
                gain,
                sources,
                new RangeFetch(seams, epoch, of, legs, bytesPerSecondMax)
                        .settling()
                        .givingWay());
    }

    private static List<NodeId> sourcesOf(Gain gain) {
        List<NodeId> sources = gain.sources();
        if (sources == null) {
            throw new StoreException("too few of those who hold partition " + gain.first() + " are there");
        }
        return sources;
    }

    private void fetched(Part done) {
        long nowNanos = seams.clock().monotonicNanos();
        boolean isToBeSaved;
        synchronized (this) {
            missing.clear(done.gain().first(), done.gain().last() + 1);
            cells += done.fetch().cells();
            obstacle = null;
            isToBeSaved = !saved || nowNanos - savedNanos >= SAVE_NANOS;
            if (isToBeSaved) {
                saved = true;
                savedNanos = nowNanos;
            }
        }
        progress.fetched(done.of().id(), done.gain().first(), done.gain().last());
        if (isToBeSaved) {
            // What counts as fetched after a restart must survive whatever ends this run.
            seams.engine().sync();
            progress.save();
        }
    }

    private RingChange change() {
        ClusterView view = seams.view().get();
        RingChange change = view.ringChange();
        if (change == null || !view.epoch().equals(epoch)) {
            throw new StoreException("the ring has changed");
        }
        return change;
    }

    private boolean isAvailable(NodeId node) {
        return seams.view().get().isAlive(node) && seams.messenger().hasSession(node);
    }

    private NodeId self() {
        return seams.view().get().self();
    }

    /**
     * Partitions that follow each other and are fetched from the same members. Immutable.
     *
     * @param sources all of whom have a part of what there is; null if too few of them are there now
     */
    private record Gain(int first, int last, @Nullable List<NodeId> sources) {
        /** What is fetched as one: if a source fails meanwhile, it is fetched again from its beginning. */
        static final int PARTITIONS_MAX = 16;

        /** What is still to be fetched of a change, in the order of the partitions. */
        static List<Gain> of(RingChange change, BitSet wanted, NodeId self, Predicate<NodeId> isAvailable) {
            List<Gain> gains = new ArrayList<>();
            for (int partition = wanted.nextSetBit(0); partition >= 0; partition = wanted.nextSetBit(partition + 1)) {
                List<NodeId> sources = change.sources(partition, self, isAvailable);
                Gain last = gains.isEmpty() ? null : gains.get(gains.size() - 1);
                boolean follows = last != null
                        && last.last + 1 == partition
                        && partition - last.first < PARTITIONS_MAX
                        && Objects.equals(last.sources, sources);
                if (last != null && follows) {
                    gains.set(gains.size() - 1, new Gain(last.first, partition, sources));
                } else {
                    gains.add(new Gain(partition, partition, sources));
                }
            }
            return gains;
        }
    }
}
