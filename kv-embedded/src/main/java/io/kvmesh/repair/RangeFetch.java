package io.kvmesh.repair;

import io.kvmesh.codec.ByteReader;
import io.kvmesh.codec.MalformedBytesException;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.KeySpan;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.repair.RepairPlan.Leg;
import io.kvmesh.replica.PageMessages;
import io.kvmesh.replica.PageMessages.KeyedCell;
import io.kvmesh.replica.PageMessages.Page;
import io.kvmesh.replica.ReplicaMessages.ReplyStatus;
import io.kvmesh.storage.CellCursor;
import io.kvmesh.transport.Verb;
import java.util.BitSet;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Takes over from other members what they have of some keys, leg by leg and page by page. Used by one thread.
 */
final class RangeFetch {
    private static final double NANOS_PER_SECOND = 1e9;

    private final RepairSeams seams;
    private final RingEpoch epoch;
    private final MapDescriptor map;
    private final List<Leg> legs;
    private final long bytesPerSecondMax;
    private boolean despiteLosses;
    private boolean settling;
    private boolean givingWay;
    private long sinceMicros = PageMessages.ALWAYS;
    private @Nullable BitSet partitions;
    private int leg;
    /** From where on the leg is still to be asked for. */
    private @Nullable Key next;

    private long cells;
    private long bytes;

    /**
     * @param epoch the state of the ring by which the sources were chosen
     * @param bytesPerSecondMax how much of keys and values is taken over in a second; a page at once may be more
     */
    RangeFetch(RepairSeams seams, RingEpoch epoch, MapDescriptor map, List<Leg> legs, long bytesPerSecondMax) {
        this.seams = seams;
        this.epoch = epoch;
        this.map = map;
        this.legs = List.copyOf(legs);
        this.bytesPerSecondMax = bytesPerSecondMax;
    }

    /** From now on what the sources can read is enough, also where something of theirs is lost. */
    RangeFetch despiteLosses() {
        despiteLosses = true;
        return this;
    }

    /** All legs are of the same keys. Where their sources have computed different things, the key is settled. */
    RangeFetch settling() {
        settling = true;
        return this;
    }

    /** Nobody waits for these keys, so the fetch slows down while others use the engine. */
    RangeFetch givingWay() {
        givingWay = true;
        return this;
    }

    /** Only what has this stamp or a newer one is wanted, and only as far as the sources can read it. */
    RangeFetch since(long micros) {
        sinceMicros = micros;
        return this;
    }

    /** Only the keys of these partitions are wanted. All sources speak {@link PageMessages#PARTITIONS_VERSION}. */
    RangeFetch only(BitSet newPartitions) {
        partitions = newPartitions;
        return this;
    }

    /** How many bytes the pages had. */
    long bytes() {
        return bytes;
    }

    /** How many cells were stored, those that were here already included. */
    long cells() {
        return cells;
    }

    /** Whether this member has all that the others have of these keys. */
    boolean isDone() {
        return leg == legs.size();
    }

    /**
     * Takes over the next page.
     *
     * @throws io.kvmesh.api.KvException if it does not come, or cannot be stored; the next call tries it again
     */
    void fetchPage() {
        Leg asked = legs.get(leg);
        Key from = next;
        KeySpan span =
                from == null ? asked.span() : new KeySpan(from, asked.span().to());
        long askedNanos = seams.clock().monotonicNanos();
        long activity = seams.engine().activity();
        Page page = ask(asked.source(), span);
        // Before the page is stored, which is activity itself.
        boolean isBusy = givingWay && seams.engine().activity() != activity;
        PageMessages.partsOf(span, partitions).forEach(part -> seams.replica().inherit(part, page.horizonMicros()));
        LocalWrites.write(seams, map.id(), settling ? settleDifferences(span, page) : page.cells());
        long pageBytes = bytesOf(page.cells());
        cells += page.cells().size();
        bytes += pageBytes;
        if (page.more()) {
            next = KeySpan.after(page.cells().get(page.cells().size() - 1).key());
        } else {
            next = null;
            leg++;
        }
        // What it took to fetch and store the page is part of the time that it has to take.
        long dueNanos = (long) (pageBytes * (NANOS_PER_SECOND / bytesPerSecondMax));
        if (isBusy) {
            seams.giveWay(seams.clock().monotonicNanos() - askedNanos);
        }
        seams.jobs().pause(askedNanos + dueNanos - seams.clock().monotonicNanos());
    }

    private Page ask(NodeId source, KeySpan span) {
        BitSet only = partitions;
        return Question.ask(
                seams,
                source,
                Verb.REPLICA_PAGE,
                only == null ? PageMessages.requestBytes(span, sinceMicros) : PageMessages.requestBytesOf(span, only),
                request -> {
                    if (only == null) {
                        PageMessages.putRequest(
                                request, epoch, map, span, PageMessages.PAGE_BYTES_MAX, despiteLosses, sinceMicros);
                    } else {
                        PageMessages.putRequestOf(request, epoch, map, span, only);
                    }
                },
                (status, answer) -> read(status, answer, span));
    }

    /**
     * Settles each key in which a page differs from what is stored here, if the newer cell was computed. A newer cell
     * of the first source is merely copied. What is stored here then is left from an earlier time as a replica.
     *
     * @return the cells of the page whose versions are not stored here
     */
    private List<KeyedCell> settleDifferences(KeySpan span, Page page) {
        TreeMap<Key, Cell> newer = new TreeMap<>();
        page.cells().forEach(each -> newer.put(each.key(), each.cell()));
        Set<Key> newerHere = new HashSet<>();
        Set<Key> equal = new HashSet<>();
        KeySpan covered = page.more() ? KeySpan.closed(span.from(), newer.lastKey()) : span;
        for (KeySpan part : PageMessages.partsOf(covered, partitions)) {
            try (CellCursor here =
                    seams.engine().scanDespiteLosses(map.id(), part.from(), part.to(), PageMessages.ALWAYS)) {
                while (here.next()) {
                    Key key = here.key();
                    Cell theirs = newer.get(key);
                    int order = theirs == null ? 1 : here.version().compareTo(theirs.version());
                    if (order > 0 && !here.version().isPlain()) {
                        newer.put(key, here.cell());
                        newerHere.add(key);
                    } else if (order >= 0) {
                        newer.remove(key);
                    }
                    if (order == 0 && !map.hasSiblings()) {
                        equal.add(key);
                    }
                }
            }
        }
        seams.settle(
                map.id(),
                newer.entrySet().stream()
                        .filter(each -> !each.getValue().version().isPlain())
                        .filter(each -> leg > 0 || newerHere.contains(each.getKey()))
                        .map(each -> new KeyedCell(each.getKey(), each.getValue()))
                        .toList());
        return page.cells().stream().filter(each -> !equal.contains(each.key())).toList();
    }

    private static Page read(ReplyStatus status, ByteReader answer, KeySpan span) {
        return switch (status) {
            case PAGE -> PageMessages.readPage(answer, span);
            // The source never got a write of this map, so it has none.
            case UNKNOWN_MAP -> new Page(List.of(), false, Long.MIN_VALUE);
            default -> throw new MalformedBytesException("status " + status + " of a page");
        };
    }

    private static long bytesOf(List<KeyedCell> page) {
        long bytes = 0;
        for (KeyedCell cell : page) {
            bytes += PageMessages.recordBytes(cell);
        }
        return bytes;
    }
}
