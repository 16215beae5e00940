package io.kvmesh.repair;

import io.kvmesh.api.KvException;
import io.kvmesh.api.StoreException;
import io.kvmesh.codec.ByteReader;
import io.kvmesh.codec.ByteWriter;
import io.kvmesh.codec.MalformedBytesException;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.metadata.NodeStore;
import io.kvmesh.metadata.NodeStoreException;
import io.kvmesh.model.NodeId;
import io.kvmesh.replica.PeerCall;
import io.kvmesh.replica.Refusal;
import io.kvmesh.replica.ReplicaMessages.ReplyStatus;
import io.kvmesh.runtime.Blocking;
import io.kvmesh.runtime.Job;
import io.kvmesh.runtime.Lane;
import io.kvmesh.runtime.Signal;
import io.kvmesh.transport.Verb;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds out whether this member's directory is an older copy of itself, as when the snapshot of a volume was put back.
 * Nothing in the directory can tell, so the other members remember it. Confined to the control lane, but for what the
 * thread that starts the member calls.
 *
 * <ol>
 *   <li>The node store lists the latest openings of the directory, and how far each of them wrote the log.
 *   <li>A member tells the others this list, and how far its log is on stable storage: when it starts, every second in
 *       which that grew, and when it closes. The others remember its latest opening, and how far the log was.
 *   <li>A directory that lacks that opening, or whose log ended earlier in it, is an older copy: writes that this
 *       member had acknowledged are not in it. The member that remembers says so, and this one compares itself with the
 *       other replicas before it answers reads, see {@link Rebuild}.
 *   <li>Once it has done so it says that too, and what is remembered of earlier openings does not count any more.
 * </ol>
 */
public final class DirectoryHistory {
    private static final Logger LOG = LoggerFactory.getLogger(DirectoryHistory.class);
    private static final String OWN = "openings";
    private static final String OTHERS = "openings-of-others";
    private static final int VERSION = 1;
    static final int OPENINGS_MAX = 16;
    /** Beyond it only members of the ring are remembered. */
    private static final int OTHERS_MAX = 1_000;

    private static final long ROUND_NANOS = TimeUnit.SECONDS.toNanos(1);
    /** In a large mesh the rounds are longer, so that a member tells no more than a hundred others in a second. */
    private static final long ROUND_NANOS_PER_MEMBER = ROUND_NANOS / 100;

    private static final int ROUNDS_PER_SAVE = 10;
    /** How long a member that starts waits for the others before it answers reads all the same. */
    private static final long JUDGEMENT_NANOS_MAX = TimeUnit.SECONDS.toNanos(1);
    /** After this, while a member that starts waits, those are told again that could not be reached. */
    private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

    /** After a question that was lost a member hears no news for so long, and cannot tell a copy that is that old. */
    private static final long ANSWER_NANOS = TimeUnit.SECONDS.toNanos(2);

    private static final long NOTHING = -1;

    private final RepairSeams seams;
    private final Rebuild rebuild;
    private final Consumer<Consumer<NodeStore>> storeAccess;
    private final Signal judged = new Signal();
    private final Job roundTask;

    /** The latest openings of this member's directory, the present one last. */
    private final List<Opening> openings = new ArrayList<>();
    /** The opening in which this member was compared since its directory was found to be an older copy; 0 if none. */
    private long comparedIn;
    /** What this member remembers of the others. */
    private final TreeMap<NodeId, Opening> others = new TreeMap<>();

    private boolean othersChanged;
    /** Who was told and has not answered: news wait for that, or they could arrive before what is older. */
    private final TreeSet<NodeId> asked = new TreeSet<>();
    /** Up to where the log was by what each living member has heard last, if it remembers nothing else. */
    private final TreeMap<NodeId, Long> told = new TreeMap<>();

    private long rounds;
    private boolean closed;

    /**
     * @param generation the generation of the member that the opening began
     * @param endPosition up to where that opening wrote the log; of the present one, up to where that is synced
     */
    record Opening(long generation, long endPosition) {
        static final int BYTES = 2 * Long.BYTES;

        void putTo(ByteWriter writer) {
            writer.putLong(generation).putLong(endPosition);
        }

        static Opening readFrom(ByteReader reader) {
            return new Opening(reader.readLong(), reader.readLong());
        }
    }

    /**
     * What a member tells of its directory. Immutable.
     *
     * @param comparedIn the generation in which the member was compared with all other replicas since its directory was
     *     found to be an older copy; 0 if that never was
     * @param openings the latest ones, the present one last; there is at least that
     */
    record Told(long comparedIn, List<Opening> openings) {
        Opening present() {
            return openings.get(openings.size() - 1);
        }

        /** Whether the directory has all that was written up to a place in one of its openings. */
        boolean includes(Opening known) {
            boolean isBeforeTheList = openings.size() == OPENINGS_MAX
                    && known.generation() < openings.get(0).generation();
            return isBeforeTheList
                    || known.generation() < comparedIn
                    || openings.stream()
                            .anyMatch(opening -> opening.generation() == known.generation()
                                    && opening.endPosition() >= known.endPosition());
        }
    }

    /**
     * @param storeAccess runs something with the node store on the control lane, soon; never again when the store is
     *     closed
     */
    public DirectoryHistory(RepairSeams seams, Rebuild rebuild, Consumer<Consumer<NodeStore>> storeAccess) {
        this.seams = seams;
        this.rebuild = rebuild;
        this.storeAccess = storeAccess;
        this.roundTask = seams.scheduler().job(Lane.CONTROL, "telling how far the log is", ROUND_NANOS, this::round);
    }

    /**
     * Notes that the directory was opened. Before this member talks to others.
     *
     * @throws NodeStoreException if the store cannot be read or written
     */
    public void open(NodeStore store) {
        try {
            store.record(OWN).ifPresent(this::decodeOwn);
        } catch (MalformedBytesException e) {
            LOG.warn("The record {} cannot be read: for the others this directory is an older copy", OWN, e);
            openings.clear();
            comparedIn = 0;
        }
        try {
            store.record(OTHERS).ifPresent(this::decodeOthers);
        } catch (MalformedBytesException e) {
            LOG.warn("The record {} cannot be read: older copies of other directories may not be noticed", OTHERS, e);
            others.clear();
        }
        if (!openings.isEmpty()) {
            Opening last = openings.remove(openings.size() - 1);
            openings.add(new Opening(last.generation(), seams.engine().recoveredLogPosition()));
        }
        openings.add(new Opening(seams.engine().generation(), 0));
        while (openings.size() > OPENINGS_MAX) {
            openings.remove(0);
        }
        store.saveRecord(OWN, encodeOwn());
    }

    private byte[] encodeOwn() {
        ByteWriter writer = new ByteWriter(16 + openings.size() * Opening.BYTES).putByte(VERSION);
        writer.putLong(comparedIn).putInt(openings.size());
        openings.forEach(opening -> opening.putTo(writer));
        return writer.toBytes();
    }

    private void decodeOwn(byte[] bytes) {
        ByteReader reader = readerOf(bytes);
        comparedIn = reader.readLong();
        for (int left = reader.readCount(Opening.BYTES); left > 0; left--) {
            openings.add(Opening.readFrom(reader));
        }
    }

    private void decodeOthers(byte[] bytes) {
        ByteReader reader = readerOf(bytes);
        for (int left = reader.readCount(Long.BYTES + Opening.BYTES); left > 0; left--) {
            others.put(new NodeId(reader.readLong()), Opening.readFrom(reader));
        }
    }

    private static ByteReader readerOf(byte[] record) {
        ByteReader reader = new ByteReader(record);
        int version = reader.readUnsignedByte();
        if (version != VERSION) {
            throw new MalformedBytesException("version " + version + " is not " + VERSION);
        }
        return reader;
    }

    // Telling the others.

    /** Begins to tell the others. Once, when this member looks for them. */
    public void start() {
        roundTask.runSoon();
    }

    private long round() {
        if (closed) {
            return Job.WHEN_ASKED;
        }
        if (++rounds % ROUNDS_PER_SAVE == 0) {
            storeAccess.accept(this::save);
        }
        tellNews();
        return Math.max(ROUND_NANOS, told.size() * ROUND_NANOS_PER_MEMBER);
    }

    /** Another member may have come to life: it is told at once, since this one may be waiting for its judgement. */
    public void onView(ClusterView view) {
        if (!closed && !told.keySet().containsAll(livingOthers(view))) {
            tellNews();
        }
    }

    private static List<NodeId> others(ClusterView view) {
        return view.ring().members().stream()
                .filter(node -> !node.equals(view.self()))
                .toList();
    }

    private static List<NodeId> livingOthers(ClusterView view) {
        return others(view).stream().filter(view::isAlive).toList();
    }

    private void tellNews() {
        List<NodeId> alive = livingOthers(seams.view().get());
        // The others must not remember more than a loss of power leaves.
        long position = seams.engine().syncedLogPosition();
        told.keySet().retainAll(alive);
        for (NodeId other : alive) {
            if (told.getOrDefault(other, NOTHING) != position && !asked.contains(other)) {
                tell(other, position);
                asked.add(other);
            }
        }
    }

    private ByteWriter message(long position) {
        List<Opening> history = new ArrayList<>(openings);
        Opening present = history.remove(history.size() - 1);
        history.add(new Opening(present.generation(), position));
        if (rebuild.hasRecovered() && comparedIn != present.generation()) {
            comparedIn = present.generation();
            byte[] changed = encodeOwn();
            storeAccess.accept(store -> save(store, OWN, changed));
        }
        return MerkleMessages.history(new Told(comparedIn, history));
    }

    private void tell(NodeId other, long position) {
        ByteWriter message = message(position);
        long deadlineNanos = seams.clock().monotonicNanos() + ANSWER_NANOS;
        try {
            new PeerCall(seams.messenger(), deadlineNanos, new Telling(position))
                    .ask(
                            List.of(other),
                            Verb.MERKLE,
                            message.length(),
                            request -> request.putBytes(message.array(), 0, message.length()));
        } catch (KvException e) {
            LOG.debug("The history of this directory is told to {} later: {}", other, e.getMessage());
            onControl(() -> onNoAnswer(other));
        }
    }

    private void onControl(Runnable step) {
        seams.scheduler().schedule(Lane.CONTROL, 0, step);
    }

    /** Takes the answer of one member to the control lane. Immutable. */
    private final class Telling implements PeerCall.Asker {
        private final long position;

        Telling(long position) {
            this.position = position;
        }

        @Override
        public void onAnswer(NodeId other, ReplyStatus status, ByteReader answer) {
            String refusal = MerkleMessages.readRefusal(status, answer);
            if (refusal != null) {
                onNone(other, Refusal.OTHER, "refused: " + refusal);
                return;
            }
            boolean isOlder = answer.readUnsignedByte() == 0;
            onControl(() -> {
                if (isOlder) {
                    rebuild.begin("its directory is an older copy of the one that member " + other + " remembers");
                }
                // Whoever remembers more is told again, until this member is compared.
                DirectoryHistory.this.onAnswer(other, isOlder ? NOTHING : position);
            });
        }

        @Override
        public void onNone(NodeId other, @Nullable Refusal refusal, String reason) {
            LOG.debug("The history of this directory is told to {} later: it {}", other, reason);
            onControl(() -> onNoAnswer(other));
        }
    }

    private void onAnswer(NodeId other, long position) {
        asked.remove(other);
        told.put(other, position);
        if (told.keySet().containsAll(others(seams.view().get()))) {
            judged.fire();
        }
    }

    private void onNoAnswer(NodeId other) {
        asked.remove(other);
        if (!judged.isFired() && !closed) {
            seams.scheduler().schedule(Lane.CONTROL, RETRY_NANOS, this::tellNews);
        }
    }

    /**
     * Waits until the other members have judged this one's directory, but not for long: some may be down. Then reads
     * are answered, unless the directory is an older copy.
     *
     * @throws StoreException if the thread is interrupted
     */
    public void await(Blocking blocking) {
        if (!rebuild.isConfirmed() && !others(seams.view().get()).isEmpty()) {
            try {
                blocking.await(judged, seams.clock().monotonicNanos() + JUDGEMENT_NANOS_MAX);
            } catch (InterruptedException e) {
                throw new StoreException("interrupted while other members judge the directory", e);
            }
        }
        judged.fire();
        rebuild.confirm();
    }

    /** Tells the others how far the log came in the end, and ends. While they can still be reached. */
    public void close() {
        if (closed || openings.isEmpty()) {
            return;
        }
        closed = true;
        try {
            seams.engine().syncLog();
            tellNews();
        } catch (KvException e) {
            LOG.debug("The log cannot be synced, and the others are not told how far it is", e);
        }
    }

    // Remembering the others.

    /**
     * Another member tells the history of its directory.
     *
     * @param answer told whether the directory has all that is remembered of it. If so, its present opening is
     *     remembered durably by then
     */
    void onTold(NodeId from, Told history, Consumer<Boolean> answer) {
        Opening known = others.get(from);
        if (known != null && !history.includes(known)) {
            answer.accept(false);
            return;
        }
        Opening present = history.present();
        othersChanged |= !present.equals(known);
        others.put(from, present);
        if (known != null && known.generation() == present.generation()) {
            answer.accept(true);
            return;
        }
        storeAccess.accept(store -> {
            save(store);
            answer.accept(true);
        });
    }

    /** Saves what is remembered of the others. On the control lane. */
    public void save(NodeStore store) {
        if (!othersChanged) {
            return;
        }
        if (others.size() > OTHERS_MAX) {
            // Those who have left the ring fetch all that they hold before they answer reads again.
            others.keySet().retainAll(seams.view().get().ring().members());
        }
        ByteWriter writer = new ByteWriter(8 + others.size() * (Long.BYTES + Opening.BYTES)).putByte(VERSION);
        writer.putInt(others.size());
        others.forEach((node, opening) -> opening.putTo(writer.putLong(node.value())));
        othersChanged = !save(store, OTHERS, writer.toBytes());
    }

    private static boolean save(NodeStore store, String name, byte[] bytes) {
        try {
            store.saveRecord(name, bytes);
            return true;
        } catch (NodeStoreException e) {
            LOG.warn("The record {} cannot be saved; it is tried again", name, e);
            return false;
        }
    }
}
