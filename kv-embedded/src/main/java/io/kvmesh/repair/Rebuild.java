package io.kvmesh.repair;

import io.kvmesh.codec.ByteReader;
import io.kvmesh.codec.ByteWriter;
import io.kvmesh.codec.MalformedBytesException;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.membership.Solitude;
import io.kvmesh.metadata.NodeStore;
import io.kvmesh.metadata.NodeStoreException;
import io.kvmesh.model.NodeId;
import io.kvmesh.repair.RepairTargets.RepairTarget;
import io.kvmesh.replica.Replica;
import io.kvmesh.replica.RingFence;
import io.kvmesh.runtime.Job;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps a member that lacks what a replica must know from answering reads until it has that. Guarded by its own
 * monitor; the node store is used on the control lane, and before that by the thread that starts the member.
 *
 * <ol>
 *   <li>While it runs, a member notes now and then in its node store that it does, and when it stops that it did. So it
 *       knows after a restart until when it may have promised something that it has forgotten, see {@link Replica}.
 *   <li>When it starts and the last note is older than gc grace, it may have missed deletions that are forgotten by
 *       now. When it was a member and there is no note, since it comes from a backup, or when the others find that its
 *       directory is an older copy, see {@link DirectoryHistory}, it has <em>lost</em> writes that it had acknowledged.
 *   <li>Such a member refuses reads. It takes writes, and part in comparisons, from the beginning, so that members
 *       that are all in that state do not wait for each other.
 *   <li>Each partition of each map is compared with the other replicas that are alive, of which there must be so many
 *       that they know what a quorum acknowledged without this member. One that has lost writes needs all of them: any
 *       one may be the only one left that has a write which this member had helped to acknowledge.
 *   <li>Then it answers reads, and only then it notes again: after a restart it would begin anew.
 * </ol>
 */
public final class Rebuild {
    private static final Logger LOG = LoggerFactory.getLogger(Rebuild.class);
    private static final String RECORD = "last-ran";
    private static final int VERSION = 3;
    /** Has no byte that tells whether the member had stopped. */
    private static final int VERSION_OF_TIME_ONLY = 1;
    /** Does not tell in which run of the machine that was. */
    private static final int VERSION_WITHOUT_BOOT = 2;

    /** What is noted when this member has lost writes, as if there were no note. */
    private static final long NEVER_MICROS = Long.MIN_VALUE;

    static final long NOTE_NANOS_MAX = TimeUnit.MINUTES.toNanos(1);
    /** A member that was killed ran no longer than so many pauses after its last note. */
    private static final int PAUSES_UNNOTED_MAX = 2;

    /** Of gc grace: a note must not be old although the member runs. */
    private static final int NOTES_IN_GRACE = 4;

    private static final long PAUSE_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final RepairSeams seams;
    private final RepairHistory history;
    private final RingFence fence;
    private final long gcGraceMicros;
    private final Consumer<Consumer<NodeStore>> storeAccess;
    private final RepairTargets targets;
    private final Job comparing;
    private final Job noting;
    private final TreeSet<RepairTarget> compared = new TreeSet<>();
    /** Those that could not be compared have their next turn after all others. */
    private final TreeSet<RepairTarget> failed = new TreeSet<>();

    /** Whether the others have judged the directory, or nobody was there to do so. Until then no reads are answered. */
    private boolean confirmed;

    private boolean rebuilding;
    /** Why, for people. */
    private String reason = "";
    /** Whether this member lacks writes that it had acknowledged. */
    private boolean lost;
    /** Whether it has caught up with those since it was started. */
    private boolean recovered;

    /** The present run of the machine. */
    private String boot = "";
    /** See {@link #poweredMicros()}. */
    private OptionalLong poweredMicros = OptionalLong.empty();

    private boolean started;
    private boolean closed;
    private int left;
    private @Nullable String obstacle;

    /**
     * @param storeAccess runs something with the node store on the control lane, soon; never again when the store is
     *     closed
     */
    public Rebuild(
            RepairSeams seams,
            RepairHistory history,
            RingFence fence,
            long gcGraceMicros,
            Consumer<Consumer<NodeStore>> storeAccess) {
        this.seams = seams;
        this.history = history;
        this.fence = fence;
        this.gcGraceMicros = gcGraceMicros;
        this.storeAccess = storeAccess;
        this.targets = new RepairTargets(seams, history, 1);
        this.comparing = seams.jobs().add("comparing this member with others", this::compare);
        this.noting = seams.jobs().add("noting that this member runs", this::note);
    }

    /**
     * Looks when this member ran last. To be called before it takes up its place in the ring.
     *
     * @param wasMember whether it was in a ring before
     * @param presentBoot tells one run of the machine from the next; empty if that is not known
     * @throws NodeStoreException if the store cannot be read or written
     */
    public synchronized void open(NodeStore store, boolean wasMember, String presentBoot) {
        boot = presentBoot;
        long nowMicros = seams.clock().wallMicros();
        Note last = store.record(RECORD).map(this::decode).orElse(Note.NONE);
        long lastMicros = last.atMicros();
        if (wasMember) {
            long ranMicros = last.stopped() ? lastMicros : lastMicros + PAUSES_UNNOTED_MAX * notePauseNanos() / 1_000;
            seams.replica().forgetUntil(lastMicros == NEVER_MICROS ? nowMicros : Math.min(nowMicros, ranMicros));
        }
        boolean isSameBoot = !boot.isEmpty() && boot.equals(last.boot());
        if (wasMember && !last.stopped() && lastMicros != NEVER_MICROS && !isSameBoot) {
            long storedMicros = seams.engine().timestampMicrosMax();
            poweredMicros = OptionalLong.of(storedMicros > nowMicros ? lastMicros : Math.max(lastMicros, storedMicros));
        }
        confirmed = !wasMember;
        if (wasMember && lastMicros == NEVER_MICROS) {
            lost = true;
            hold("it comes from a backup, or its directory is an older copy");
        } else if (wasMember && nowMicros - lastMicros > gcGraceMicros) {
            hold("it was away for longer than gc grace");
        } else {
            store.saveRecord(RECORD, new Note(nowMicros, false, boot).encode());
        }
        guard();
    }

    /**
     * The last time of which this member knows that it ran before its machine may have lost its power; empty if it was
     * stopped, if only its process ended, or if it is compared with others anyway.
     */
    public synchronized OptionalLong poweredMicros() {
        return rebuilding ? OptionalLong.empty() : poweredMicros;
    }

    private void hold(String cause) {
        rebuilding = true;
        reason = cause;
        LOG.warn("This member answers no reads until it is compared with other replicas: {}", cause);
    }

    private void guard() {
        if (rebuilding || !confirmed) {
            fence.holdReads();
        } else {
            fence.releaseReads();
        }
    }

    /** The others know of nothing that this member's directory lacks, or nobody is there to tell. */
    synchronized void confirm() {
        confirmed = true;
        guard();
    }

    /** Whether nothing more is to be heard about the directory before reads are answered. */
    synchronized boolean isConfirmed() {
        return confirmed;
    }

    /** Others know that this member lacks writes that it had acknowledged. No effect if it knows, or has them again. */
    void begin(String cause) {
        synchronized (this) {
            if (closed || recovered || (rebuilding && lost)) {
                return;
            }
            lost = true;
            compared.clear();
            hold(cause);
            guard();
        }
        // So that it is known after a restart, whoever is there then.
        storeAccess.accept(store -> save(store, Note.NONE));
        comparing.runSoon();
    }

    /** Whether this member had lost writes, and has them again since it was compared with all other replicas. */
    synchronized boolean hasRecovered() {
        return recovered;
    }

    private Note decode(byte[] bytes) {
        try {
            return Note.decode(new ByteReader(bytes));
        } catch (MalformedBytesException e) {
            LOG.warn("The record {} cannot be read: this member counts as long away", RECORD, e);
            return Note.NONE;
        }
    }

    /**
     * When this member ran.
     *
     * @param stopped whether it stopped then
     * @param boot the run of the machine; empty if that is not known
     */
    private record Note(long atMicros, boolean stopped, String boot) {
        static final Note NONE = new Note(NEVER_MICROS, false, "");

        static Note decode(ByteReader reader) {
            int version = reader.readUnsignedByte();
            if (version < VERSION_OF_TIME_ONLY || version > VERSION) {
                throw new MalformedBytesException(
                        "version " + version + " is none of " + VERSION_OF_TIME_ONLY + " to " + VERSION);
            }
            return new Note(
                    reader.readLong(),
                    version > VERSION_OF_TIME_ONLY && reader.readUnsignedByte() == 1,
                    version > VERSION_WITHOUT_BOOT ? reader.readString() : "");
        }

        byte[] encode() {
            return new ByteWriter(64)
                    .putByte(VERSION)
                    .putLong(atMicros)
                    .putByte(stopped ? 1 : 0)
                    .putString(boot)
                    .toBytes();
        }
    }

    /** Begins to compare, if that is needed, and to take notes. Once, when this member knows its ring. */
    public void start() {
        synchronized (this) {
            started = true;
        }
        comparing.runSoon();
        noting.runAfter(notePauseNanos());
    }

    private long note() {
        storeAccess.accept(store -> note(store, false));
        return notePauseNanos();
    }

    private long notePauseNanos() {
        return Math.min(NOTE_NANOS_MAX, TimeUnit.MICROSECONDS.toNanos(gcGraceMicros) / NOTES_IN_GRACE);
    }

    /** Notes that this member stops, unless it still counts as away. On the control lane, when it answers nobody. */
    public void noteStop(NodeStore store) {
        note(store, true);
    }

    private void note(NodeStore store, boolean stops) {
        if (!isRebuilding()) {
            save(store, new Note(seams.clock().wallMicros(), stops, boot()));
        }
    }

    private synchronized String boot() {
        return boot;
    }

    private static void save(NodeStore store, Note note) {
        try {
            store.saveRecord(RECORD, note.encode());
        } catch (NodeStoreException e) {
            LOG.warn("That this member runs cannot be noted; it is tried again", e);
        }
    }

    /** Ends all that is under way. */
    public synchronized void close() {
        closed = true;
    }

    private synchronized boolean isRebuilding() {
        return rebuilding;
    }

    /** What is still to be compared, for people; empty if this member answers reads. */
    public synchronized Optional<String> progress() {
        if (!rebuilding) {
            return Optional.empty();
        }
        String waits = obstacle == null ? "" : "; it waits: " + obstacle;
        return Optional.of("this member answers no reads until it is compared with other replicas, since " + reason
                + ": " + left + " partitions to go" + waits);
    }

    /** Compares partition by partition until this member has all that it lacks. */
    private long compare() {
        if (isToBeCompared()) {
            MapExchange.learn(seams);
        }
        while (isToBeCompared()) {
            ClusterView view = seams.view().get();
            if (view.ringState() == null) {
                pause("this member does not know the ring");
                continue;
            }
            RepairTarget next = choose(view);
            if (next != null) {
                ended(next, PartitionRepair.repair(seams, history, next.map(), next.partition()));
            } else if (isToBeCompared()) {
                pause(null);
            } else {
                storeAccess.accept(store -> note(store, false));
            }
        }
        return Job.WHEN_ASKED;
    }

    private synchronized boolean isToBeCompared() {
        return started && rebuilding;
    }

    /** One that can be compared now; null if there is none, or none is left. */
    private @Nullable RepairTarget choose(ClusterView view) {
        List<RepairTarget> held = targets.held(null, null);
        synchronized (this) {
            RepairTarget next = null;
            left = 0;
            for (RepairTarget target : held) {
                if (!compared.contains(target) && !isAlone(view, target.partition())) {
                    left++;
                    boolean eligible = !failed.contains(target) && hasEnough(view, target.partition());
                    next = next == null && eligible ? target : next;
                }
            }
            if (left == 0) {
                finish();
            }
            return next;
        }
    }

    private void finish() {
        rebuilding = false;
        recovered |= lost;
        lost = false;
        compared.clear();
        guard();
        LOG.info("This member is compared with other replicas, and answers reads again");
    }

    /** A member that the others have left alone has missed nothing; an operator may say so of one that has. */
    private boolean isAlone(ClusterView view, int partition) {
        List<NodeId> others = view.otherReplicas(partition);
        boolean countsAlone = view.counting().replicasOf(partition).equals(List.of(view.self()));
        return others.isEmpty() || (countsAlone && (!lost || view.solitude().kind() == Solitude.Kind.DECIDED));
    }

    /** Whether so many others are alive that together they have all that this member lacks. */
    private boolean hasEnough(ClusterView view, int partition) {
        List<NodeId> others = view.otherReplicas(partition);
        int replicas = others.size() + 1;
        long alive = others.stream().filter(view::isAlive).count();
        // Every quorum without this member has one of so many.
        int enough = lost ? others.size() : Math.max(1, replicas - (replicas / 2 + 1));
        return alive >= enough;
    }

    private synchronized void ended(RepairTarget target, PartitionRepair.Result result) {
        String failure = result.failure();
        if (failure == null && lost && !result.complete()) {
            failure = "not all other replicas took part";
        }
        if (failure == null) {
            compared.add(target);
            obstacle = null;
        } else {
            failed.add(target);
            obstacle = target + ": " + failure;
        }
    }

    /** All that is left has failed, or lacks replicas. */
    private void pause(@Nullable String reason) {
        synchronized (this) {
            if (reason != null) {
                obstacle = reason;
            } else if (failed.isEmpty()) {
                obstacle = lost
                        ? "not all of the other replicas are alive; remove members that do not come back"
                        : "too few of the other replicas are alive";
            }
            failed.clear();
        }
        seams.jobs().pause(PAUSE_NANOS);
    }
}
