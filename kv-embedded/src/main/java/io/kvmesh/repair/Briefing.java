package io.kvmesh.repair;

import io.kvmesh.api.StoreException;
import io.kvmesh.codec.ByteReader;
import io.kvmesh.codec.ByteWriter;
import io.kvmesh.codec.MalformedBytesException;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.model.Key;
import io.kvmesh.model.KeySpan;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.MapId;
import io.kvmesh.model.Version;
import io.kvmesh.repair.CellTransfer.MovedCells;
import io.kvmesh.repair.MerkleMessages.MerkleKind;
import io.kvmesh.replica.PageMessages.KeyedCell;
import io.kvmesh.replica.ReplicaMessages;
import io.kvmesh.replica.WriteKind;
import io.kvmesh.storage.CellCursor;
import io.kvmesh.storage.Clearings;
import io.kvmesh.transport.PeerId;
import io.kvmesh.transport.Verb;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;

/**
 * Brings another replica what this member has of some partitions from a stamp on. Used by one job; the static methods
 * are the other member's part.
 *
 * <ol>
 *   <li>This member cuts its keys with such stamps into runs, and sends a hash of the versions in each. Tables without
 *       such stamps are not read, and partitions without such keys cost no message.
 *   <li>Of the runs in which the other member differs it offers keys and versions, and pushes the cells that are asked
 *       for.
 *   <li>The other member takes over how far this one has promised, and syncs its log.
 * </ol>
 *
 * A {@link Comparison} takes two round trips for each partition of each map: too many for a member that stops.
 */
final class Briefing {
    private static final int RUN_KEYS_MAX = 128;
    private static final int RUN_KEY_BYTES_MAX = 16 << 10;
    private static final int RUNS_MAX = 64;
    /** Of keys and values. The other member reads as much for one answer. */
    private static final long STEP_BYTES_MAX = 4 * RepairSeams.STEP_BYTES_MAX;

    private static final long FIRST_ANSWER_NANOS = TimeUnit.MILLISECONDS.toNanos(300);

    private final RepairSeams seams;
    private final ClusterView view;
    private final PeerId target;
    private final Question.Patience patience;
    private final Runnable betweenSteps;
    private final Kind kind;
    private long oldestWithheldMicros = Long.MAX_VALUE;

    enum Kind {
        /** The ring waits for this sync, which may carry the last copy of a write. Its cells pass any floor. */
        OWED,
        /** This sync only shortens a later one, which also sends the cells that a floor keeps out. */
        ROUTINE
    }

    /** Keys that follow each other. */
    private static final class Run {
        final TreeMap<Key, Version> versions = new TreeMap<>();
        long hash;
        int keyBytes;

        boolean isFull() {
            return versions.size() == RUN_KEYS_MAX || keyBytes >= RUN_KEY_BYTES_MAX;
        }
    }

    /**
     * @param isWanted whether the briefing is still of use
     * @param betweenSteps may let time pass
     */
    Briefing(
            RepairSeams seams,
            ClusterView view,
            PeerId target,
            Kind kind,
            BooleanSupplier isWanted,
            Runnable betweenSteps) {
        this.kind = kind;
        this.seams = seams;
        this.view = view;
        this.target = target;
        this.patience = new Question.Patience(FIRST_ANSWER_NANOS, isWanted, () -> {});
        this.betweenSteps = betweenSteps;
    }

    /**
     * Brings the cells of all maps in some partitions.
     *
     * @throws KvException if it does not come to its end
     */
    void bring(BitSet partitions, long sinceMicros) {
        for (MapDescriptor map : seams.engine().maps()) {
            ArrayDeque<KeySpan> left = new ArrayDeque<>();
            for (int first = partitions.nextSetBit(0);
                    first >= 0;
                    first = partitions.nextSetBit(partitions.nextClearBit(first))) {
                left.add(KeySpan.ofPartitions(first, partitions.nextClearBit(first) - 1));
            }
            while (!left.isEmpty()) {
                if (!patience.lasts().getAsBoolean()) {
                    throw new StoreException("the ring has changed, or member " + target.node() + " is gone");
                }
                List<Run> runs = read(map.id(), left, sinceMicros);
                if (!runs.isEmpty()) {
                    differing(map, runs, sinceMicros).stream().forEach(index -> offer(map.id(), runs.get(index)));
                }
                betweenSteps.run();
            }
        }
    }

    /** A lower bound for the timestamps of the cells that the other member has withheld; Long.MAX_VALUE if none. */
    long oldestWithheldMicros() {
        return oldestWithheldMicros;
    }

    /** The next runs, which are taken from what is left. */
    private List<Run> read(MapId map, ArrayDeque<KeySpan> left, long sinceMicros) {
        List<Run> runs = new ArrayList<>();
        long bytes = 0;
        long keyBytes = 0;
        for (KeySpan span = left.poll(); span != null; span = left.poll()) {
            Run run = null;
            try (CellCursor cursor = seams.engine().scanDespiteLosses(map, span.from(), span.to(), sinceMicros)) {
                while (cursor.next()) {
                    Key key = cursor.key();
                    if (runs.size() == RUNS_MAX
                            || bytes >= STEP_BYTES_MAX
                            || keyBytes >= MerkleMessages.PAGE_BYTES_MAX) {
                        left.addFirst(new KeySpan(key, span.to()));
                        return runs;
                    }
                    if (run == null || run.isFull()) {
                        run = new Run();
                        runs.add(run);
                    }
                    run.versions.put(key, cursor.version());
                    run.hash += cursor.hash();
                    run.keyBytes += key.length();
                    keyBytes += key.length();
                    bytes += cursor.record().valueLength();
                }
            }
        }
        return runs;
    }

    private BitSet differing(MapDescriptor map, List<Run> runs, long sinceMicros) {
        ByteWriter question = MerkleMessages.request(MerkleKind.RUNS);
        ReplicaMessages.putDescriptor(question, map);
        question.putLong(sinceMicros).putByte(runs.size());
        for (Run run : runs) {
            question.putSizedBytes(run.versions.firstKey().bytes())
                    .putSizedBytes(run.versions.lastKey().bytes())
                    .putLong(run.hash);
        }
        return askWhich(question, runs.size());
    }

    static void answerRuns(RepairSeams seams, ByteReader question, ByteWriter answer) {
        MapDescriptor map = ReplicaMessages.readDescriptor(question);
        seams.engine().createMap(map);
        long sinceMicros = question.readLong();
        int count = question.readUnsignedByte();
        BitSet differing = new BitSet();
        for (int i = 0; i < count; i++) {
            Key first = MerkleMessages.readKey(question);
            Key last = MerkleMessages.readKey(question);
            if (first.compareTo(last) > 0) {
                throw new MalformedBytesException("a run from " + first + " cannot end at " + last);
            }
            long hash = 0;
            try (CellCursor cursor =
                    seams.engine().scanDespiteLosses(map.id(), first, KeySpan.after(last), sinceMicros)) {
                for (int keys = 0; keys < RUN_KEYS_MAX && cursor.next(); keys++) {
                    hash += cursor.hash();
                }
            }
            differing.set(i, hash != question.readLong());
        }
        answer.putSizedBytes(differing.toByteArray());
    }

    private void offer(MapId map, Run run) {
        ByteWriter question =
                MerkleMessages.request(MerkleKind.OFFER).putLong(map.value()).putByte(run.versions.size());
        run.versions.forEach(
                (key, version) -> ReplicaMessages.putVersion(question.putSizedBytes(key.bytes()), version));
        List<Key> keys = List.copyOf(run.versions.keySet());
        List<Key> wanted = askWhich(question, keys.size()).stream()
                .mapToObj(keys::get)
                .collect(Collectors.toCollection(ArrayList::new));
        List<KeyedCell> sent = new ArrayList<>();

        CellTransfer transfer = new CellTransfer(
                seams,
                map,
                new MovedCells(),
                new Question.Patience(FIRST_ANSWER_NANOS, patience.lasts(), () -> hurry(map, sent)));
        transfer.push(
                target.node(),
                wanted,
                sent::add,
                this::isInDoubt,
                cell -> kind == Kind.OWED || CellTransfer.needsNoPermit(view, map, cell.key()));
        for (Key key : transfer.dropWithheld()) {
            long micros = Objects.requireNonNull(run.versions.get(key)).timestampMicros();
            oldestWithheldMicros = Math.min(oldestWithheldMicros, micros);
        }
    }

    /**
     * A promise may keep a copy out for seconds, which a member that stops does not have. So the replicas agree on the
     * keys. A clearing cannot be settled; it passes as its hint would, since ballots of the state before get no votes.
     */
    private void hurry(MapId map, List<KeyedCell> refused) {
        if (view.otherCounting() == null) {
            return;
        }
        if (!map.equals(Clearings.MAP.id())) {
            seams.settle(map, refused);
            return;
        }
        for (KeyedCell each : refused) {
            Question.ask(
                    seams,
                    target.node(),
                    Verb.REPLICA_WRITE,
                    ReplicaMessages.headBytes(each.key()) + ReplicaMessages.writeBytes(each.cell()),
                    request -> ReplicaMessages.putWrite(
                            request, view.epoch(), Clearings.MAP, each.key(), each.cell(), WriteKind.DECIDED),
                    (status, answer) -> status);
        }
    }

    static void answerOffer(RepairSeams seams, MapId map, ByteReader question, ByteWriter answer) {
        int count = question.readUnsignedByte();
        boolean hasSiblings = RepairSeams.hasSiblings(seams.engine(), map);
        BitSet wanted = new BitSet();
        for (int i = 0; i < count; i++) {
            Version own = seams.engine().readVersion(map, MerkleMessages.readKey(question));
            Version offered = ReplicaMessages.readVersion(question);
            wanted.set(i, own == null || (hasSiblings ? !offered.equals(own) : offered.isNewerThan(own)));
        }
        answer.putSizedBytes(wanted.toByteArray());
    }

    /** See {@link RepairSeams#settle}. With two replicas there is no third one that could have a newer proposal. */
    private boolean isInDoubt(KeyedCell cell) {
        int partition = cell.key().partition();
        return !cell.cell().version().isPlain()
                && view.ring().replicasOf(partition).size() > 2
                && view.counting().replicasOf(partition).size() > 1;
    }

    private BitSet askWhich(ByteWriter question, int count) {
        return Question.compare(
                seams,
                target.node(),
                patience,
                question,
                answer -> BitSet.valueOf(answer.readSizedBytes()).get(0, count));
    }

    /**
     * Returns when the other member keeps all that it has of some partitions through a loss of power.
     *
     * @param takesOver whether it is about to count in this member's place, and must keep this member's promises
     */
    void seal(BitSet partitions, boolean takesOver) {
        ByteWriter question = MerkleMessages.request(MerkleKind.BRIEFED).putLong(target.generation());
        BitSet promised = takesOver ? partitions : new BitSet();
        question.putInt(promised.cardinality());
        promised.stream()
                .forEach(partition -> question.putShort(partition)
                        .putLong(seams.replica().horizonMicros(KeySpan.ofPartitions(partition, partition))));
        Question.compare(seams, target.node(), patience, question, ByteReader::remaining);
    }

    static void answerBriefed(RepairSeams seams, ByteReader question) {
        if (question.readLong() != seams.engine().generation()) {
            throw new StoreException("it was opened anew since the briefing began");
        }
        for (int left = question.readCount(Short.BYTES + Long.BYTES); left > 0; left--) {
            int partition = question.readUnsignedShort();
            seams.replica().inherit(KeySpan.ofPartitions(partition, partition), question.readLong());
        }
        seams.engine().sync();
    }
}
