package io.kvmesh.replica;

import io.kvmesh.api.OverloadedException;
import io.kvmesh.model.Cell;
import io.kvmesh.model.HybridClock;
import io.kvmesh.model.Key;
import io.kvmesh.model.KeyOfMap;
import io.kvmesh.model.MapId;
import io.kvmesh.model.Mutation;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.model.Version;
import io.kvmesh.protocol.BallotBound;
import io.kvmesh.replica.Promise.Remembered;
import io.kvmesh.storage.Clearings;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * What this member has promised and voted for of late. Guarded by the engine's append lock: every method is called
 * while nothing is written.
 *
 * <ol>
 *   <li>A ballot is a version. A vote is a cell that is stored. Nothing is voted for below what is promised, and
 *       nothing is promised below what is there.
 *   <li>A key has a {@link Memory} from the first ballot on until some time after the last one. When the memory goes,
 *       its promise becomes the floor of the partition, at or below which nothing is promised or voted for.
 *   <li>Without such a memory a plain write that its coordinator brings leaves no trace here but its cell, so it costs
 *       nothing. Of others a hash tells whether they may have come; of computed ones only a line below which nothing is
 *       remembered of the key.
 *   <li>To clear a partition of a map is a plain deletion of each of its keys: {@link Clearings}. No promise for any of
 *       them may speak against it.
 * </ol>
 */
final class Ballots {
    /** How many keys may have a memory. */
    static final int KEYS_MAX = 65_536;

    /** How many votes are remembered of a key. */
    static final int VOTES_MAX = 250;

    /** So many steps back from the present version are told with each promise. */
    static final int LINEAGE_MAX = 3;

    /** A memory is kept for so long after its promise, which is longer than an operation takes. */
    static final long KEPT_MICROS = TimeUnit.SECONDS.toMicros(20);

    private static final int BUCKET_BITS = 15;
    private static final int LATE_BITS = 13;

    private static final long NONE = Long.MIN_VALUE;

    /** In the order of the latest promises. */
    private final LinkedHashMap<KeyOfMap, Memory> memories = new LinkedHashMap<>();

    /** By partition; what is missing has the value for all. */
    private long[] floorsMicros = {};

    /** By the hash of a key. By partition one key would have others forgotten that are written all the time. */
    private long[] forgottenMicros = {};

    /**
     * Plain writes that others than their coordinators brought for keys without a memory: by a hash of the version the
     * last one, and the greatest stamp before.
     */
    private final @Nullable Late[] late = new Late[1 << LATE_BITS];

    private final long[] lateBeforeMicros = new long[1 << LATE_BITS];
    private long[] promisedMicros = {};
    private long floorOfAllMicros = NONE;

    /** What earlier runs of this member may have promised. */
    private BallotBound restored = BallotBound.NONE;

    private final BiFunction<MapId, Integer, @Nullable Version> cleared;

    /** @param cleared until which version a partition of a map was cleared; null if it never was */
    Ballots(BiFunction<MapId, Integer, @Nullable Version> cleared) {
        this.cleared = cleared;
    }

    /** A plain write that somebody else than its coordinator has brought. */
    private static final class Late {
        final Version version;

        /** How often it came, less the times that the engine had something newer. */
        int arrivals;

        /** The state of the ring by which it was stored as a vote; null if that is not known. */
        @Nullable
        RingEpoch votedBy;

        Late(Version version) {
            this.version = version;
        }
    }

    /** What is known of one key. */
    private static final class Memory {
        Version promise = Vote.NOTHING;
        long promisedAtNanos;
        /** The version of the cell that is there. */
        Version newest;

        long forgottenMicros;
        final List<Remembered> votes = new ArrayList<>(2);
        /** From what others were computed, for which it has not voted. */
        final List<Remembered> heard = new ArrayList<>(0);

        Memory(Version newest, long forgottenMicros) {
            this.newest = newest;
            this.forgottenMicros = forgottenMicros;
            if (!newest.equals(Vote.NOTHING)) {
                votes.add(new Remembered(newest, Remembered.FORGOTTEN));
            }
        }

        /**
         * Refuses the promised ballot from now on if it was promised long ago, and returns whether it does. The stamp
         * of a clock that ran ahead does not tell that.
         */
        boolean withdrawsOldPromise(long nowNanos) {
            if (nowNanos - promisedAtNanos <= TimeUnit.MICROSECONDS.toNanos(KEPT_MICROS)) {
                return false;
            }
            promise = new Version(promise.timestampMicros() + 1, promise.origin());
            return true;
        }

        /** From the end, since votes ascend: a hot key has hundreds, and each write that comes late asks. */
        boolean hasVoted(Version version) {
            for (int i = votes.size() - 1; i >= 0; i--) {
                int order = votes.get(i).version().compareTo(version);
                if (order <= 0) {
                    return order == 0;
                }
            }
            return false;
        }

        List<Remembered> votesSince(Version doubted) {
            return doubted.equals(Vote.NOTHING)
                    ? List.of()
                    : votes.stream()
                            .filter(vote -> !doubted.isNewerThan(vote.version()))
                            .toList();
        }

        /** Those who read what is there need it if nobody else has it. */
        List<Remembered> lineage() {
            List<Remembered> steps = new ArrayList<>(LINEAGE_MAX);
            Remembered step = origin(newest);
            while (step != null && steps.size() < LINEAGE_MAX) {
                steps.add(step);
                step = origin(step.base());
            }
            return steps;
        }

        private @Nullable Remembered origin(Version version) {
            Remembered voted = find(votes, version);
            return voted == null ? find(heard, version) : voted;
        }

        /** From the end: what is asked for is new, as a rule. */
        private static @Nullable Remembered find(List<Remembered> among, Version version) {
            for (int i = among.size() - 1; i >= 0; i--) {
                Remembered each = among.get(i);
                if (each.version().equals(version) && !each.base().equals(Remembered.FORGOTTEN)) {
                    return each;
                }
            }
            return null;
        }

        void hear(List<Remembered> lineage) {
            for (Remembered each : lineage) {
                if (origin(each.version()) == null) {
                    heard.add(each);
                }
            }
            if (heard.size() > VOTES_MAX) {
                heard.subList(0, heard.size() - VOTES_MAX).clear();
            }
        }

        void note(Version version, Version base) {
            newest = version;
            votes.add(new Remembered(version, base));
            if (votes.size() > VOTES_MAX) {
                // They ascend.
                forgottenMicros =
                        Math.max(forgottenMicros, votes.remove(0).version().timestampMicros());
            }
        }
    }

    /** Nothing at or below this stamp is promised or voted for any more, in no partition; nor is it remembered. */
    void raiseFloor(long micros) {
        floorOfAllMicros = Math.max(floorOfAllMicros, micros);
    }

    /** The same for the bound that earlier runs have saved. */
    void restore(BallotBound bound) {
        restored = bound;
        raiseFloor(bound.allMicros());
    }

    /** The same in one partition. */
    void raiseFloor(int partition, long micros) {
        floorsMicros = raise(floorsMicros, partition, micros);
    }

    /** The greatest stamp at or below which something may be promised, in any of some partitions. */
    long horizonMicros(int first, int last) {
        long horizonMicros = floorOfAllMicros;
        for (int partition = first; partition <= last; partition++) {
            horizonMicros = Math.max(horizonMicros, Math.max(floor(partition), of(promisedMicros, partition)));
        }
        return horizonMicros;
    }

    /**
     * Promises to take no vote below a ballot for a key, if nothing speaks against it.
     *
     * @param doubted see {@link Replica#promise}
     * @param present what the key has
     * @throws OverloadedException if too many keys have a memory
     */
    Promise promise(MapId map, Key key, Version ballot, Version doubted, @Nullable Cell present, long nowNanos) {
        KeyOfMap of = new KeyOfMap(map, key);
        int partition = key.partition();
        Version version = present == null ? Vote.NOTHING : present.version();
        Memory memory = memory(map, key);
        if (memory == null) {
            makeRoom(ballot);
            memory = new Memory(version, Math.max(forgotten(key), restored.micros(of)));
        } else {
            memories.remove(of);
        }
        memories.put(of, memory);
        Version greatest = greatest(floor(map, key), memory);
        boolean given = ballot.isNewerThan(version)
                && ballot.timestampMicros() > floor(map, key)
                && !memory.promise.isNewerThan(ballot);
        if (given) {
            memory.promise = ballot;
            memory.promisedAtNanos = nowNanos;
            promisedMicros = raise(promisedMicros, partition, ballot.timestampMicros());
        }
        return new Promise(
                given,
                given ? present : null,
                greatest,
                memory.votesSince(doubted),
                memory.lineage(),
                Math.max(
                        Math.max(forgotten(key), memory.forgottenMicros),
                        mayHaveComeLate(doubted) ? doubted.timestampMicros() : NONE));
    }

    /** Whether a cell may be stored, which is noted then. */
    boolean admits(Mutation mutation, Vote vote) {
        int partition = mutation.key().partition();
        Version version = mutation.cell().version();
        if (vote.kind() != Vote.Kind.DECIDED && clearsPromised(mutation, floor(partition), promised -> true)) {
            return false;
        }
        Memory memory = memory(mutation.map(), mutation.key());
        if (vote.kind() == Vote.Kind.DECIDED) {
            note(memory, mutation.key(), version);
            return true;
        }
        if (memory != null && version.equals(memory.newest)) {
            // Once more.
            return true;
        }
        if (version.timestampMicros() <= floor(mutation.map(), mutation.key())) {
            return false;
        }
        if (memory == null) {
            if (!vote.isPlain()) {
                note(null, mutation.key(), version);
            }
            return true;
        }
        if (memory.promise.isNewerThan(version)) {
            return false;
        } else if (!version.isNewerThan(memory.newest)) {
            // Of a plain write the engine says that it is older.
            return vote.isPlain();
        }
        memory.hear(vote.lineage());
        memory.note(version, vote.base() == null ? Remembered.FORGOTTEN : vote.base());
        return true;
    }

    /**
     * Whether a cell may be stored that nobody proposes here: it comes with many others.
     *
     * @param nowMicros the wall time. A promise that is older than any operation speaks against nothing but votes
     */
    boolean admitsCopy(Mutation mutation, long nowMicros, long nowNanos) {
        Predicate<Memory> binds = promised -> promised.promise.timestampMicros() >= nowMicros - KEPT_MICROS
                && !promised.withdrawsOldPromise(nowNanos);
        if (clearsPromised(mutation, NONE, binds)) {
            return false;
        }
        Memory memory = memory(mutation.map(), mutation.key());
        if (memory != null && memory.promise.timestampMicros() < nowMicros - KEPT_MICROS) {
            memories.remove(new KeyOfMap(mutation.map(), mutation.key()));
            forget(mutation.key(), memory);
            memory = null;
        }
        Version version = mutation.cell().version();
        if (memory != null
                && version.isNewerThan(memory.newest)
                && memory.promise.isNewerThan(version)
                && binds.test(memory)) {
            return false;
        }
        note(memory, mutation.key(), version);
        return true;
    }

    /** See {@link Replica#neverHad}. */
    boolean neverHad(MapId map, Key key, Version version) {
        Memory memory = memory(map, key);
        long stampMicros = version.timestampMicros();
        if (stampMicros <= floor(map, key) || mayHaveComeLate(version)) {
            return false;
        }
        return memory == null
                ? stampMicros > forgotten(key)
                : !memory.promise.isNewerThan(version)
                        && stampMicros > memory.forgottenMicros
                        && !memory.hasVoted(version);
    }

    private void note(@Nullable Memory memory, Key key, Version version) {
        if (memory == null && version.isPlain()) {
            late(version).arrivals++;
        } else if (memory == null) {
            forget(key, version);
        } else if (version.isNewerThan(memory.newest)) {
            memory.note(version, Remembered.FORGOTTEN);
        }
    }

    /** The greatest version that speaks against a vote for a key, as far as that is known without its cell. */
    Version greatest(MapId map, Key key) {
        return greatest(floor(map, key), memory(map, key));
    }

    private Version greatest(long floorMicros, @Nullable Memory memory) {
        Version greatest = floorMicros == NONE ? Vote.NOTHING : new Version(floorMicros, Vote.NOTHING.origin());
        if (memory != null) {
            greatest = memory.promise.isNewerThan(greatest) ? memory.promise : greatest;
            greatest = memory.newest.isNewerThan(greatest) ? memory.newest : greatest;
        }
        return greatest;
    }

    private @Nullable Memory memory(MapId map, Key key) {
        Memory memory = memories.isEmpty() ? null : memories.get(new KeyOfMap(map, key));
        Version until = memory == null ? null : cleared.apply(map, key.partition());
        if (memory != null && until != null && until.isNewerThan(memory.newest)) {
            memory.note(until, Remembered.FORGOTTEN);
        }
        return memory;
    }

    /**
     * Whether a cell clears a partition in which a newer ballot was promised for a key that this would delete: what is
     * proposed under that ballot may be computed from what the key had.
     *
     * @param floorMicros at or below which promises may be forgotten
     * @param binds whether a promise that is in the way still counts
     */
    private boolean clearsPromised(Mutation mutation, long floorMicros, Predicate<Memory> binds) {
        Version until = mutation.map().equals(Clearings.MAP.id()) ? Clearings.until(mutation.cell()) : null;
        if (until == null) {
            return false;
        }
        int partition = mutation.key().partition();
        MapId map = Clearings.mapOf(mutation.key());
        Version known = cleared.apply(map, partition);
        if (known != null && !until.isNewerThan(known)) {
            // It deletes nothing here. Refused, a clearing that is proposed once more would never be decided.
            return false;
        }
        return until.timestampMicros() <= floorMicros
                || (until.timestampMicros() <= of(promisedMicros, partition)
                        && memories.entrySet().stream()
                                .filter(entry -> entry.getKey().map().equals(map)
                                        && entry.getKey().key().partition() == partition)
                                .map(Map.Entry::getValue)
                                .anyMatch(memory -> memory.promise.isNewerThan(until)
                                        && !memory.newest.isNewerThan(until)
                                        && binds.test(memory)));
    }

    /**
     * Lets go of what is old, and of the oldest if there is too much. Those that lie far ahead of this ballot stay, or
     * else all keys of the partition would have to follow them into the future.
     */
    private void makeRoom(Version ballot) {
        long oldMicros = ballot.timestampMicros() - KEPT_MICROS;
        long aheadMicros = ballot.timestampMicros() + HybridClock.AHEAD_MICROS_MAX;
        Iterator<Map.Entry<KeyOfMap, Memory>> eldest = memories.entrySet().iterator();
        while (eldest.hasNext()) {
            Map.Entry<KeyOfMap, Memory> entry = eldest.next();
            long promisedMicros = entry.getValue().promise.timestampMicros();
            if (promisedMicros >= oldMicros && memories.size() < KEYS_MAX) {
                return;
            }
            if (promisedMicros <= aheadMicros) {
                eldest.remove();
                forget(entry.getKey().key(), entry.getValue());
            }
        }
        if (memories.size() >= KEYS_MAX) {
            throw new OverloadedException(
                    "more than " + KEYS_MAX + " keys with versions from the future are changed at once");
        }
    }

    private void forget(Key key, Memory memory) {
        floorsMicros = raise(floorsMicros, key.partition(), memory.promise.timestampMicros());
        forget(key, memory.newest);
    }

    /** It will not be remembered that a key has or had this version. */
    private void forget(Key key, Version version) {
        forgottenMicros = raise(forgottenMicros, bucket(key), version.timestampMicros());
    }

    private Late late(Version plain) {
        int slot = slot(plain);
        Late last = late[slot];
        if (last != null && last.version.equals(plain)) {
            return last;
        }
        Late next = new Late(plain);
        if (last != null) {
            lateBeforeMicros[slot] = Math.max(lateBeforeMicros[slot], last.version.timestampMicros());
        }
        late[slot] = next;
        return next;
    }

    private @Nullable Late knownLate(Version plain) {
        Late last = late[slot(plain)];
        return last != null && last.version.equals(plain) ? last : null;
    }

    private boolean mayHaveComeLate(Version plain) {
        Late known = knownLate(plain);
        return (known != null && (known.arrivals > 0 || known.votedBy != null))
                || lateBeforeMicros[slot(plain)] >= plain.timestampMicros();
    }

    /**
     * The engine is done with a late vote for a plain write that was admitted.
     *
     * @param votedBy the state of the ring by which it was stored; null if the key had something newer
     */
    void cameLate(Version plain, @Nullable RingEpoch votedBy) {
        Late known = late(plain);
        if (votedBy != null) {
            known.votedBy = votedBy;
        } else if (known.arrivals > 0) {
            known.arrivals--;
        }
    }

    /** Whether a plain write was stored here as a late vote, by this state of the ring. */
    boolean hasVotedLate(Version plain, RingEpoch asked) {
        Late known = knownLate(plain);
        return known != null && asked.equals(known.votedBy);
    }

    private static int slot(Version version) {
        return (int) ((version.timestampMicros() * 0x9E3779B97F4A7C15L) >>> (Long.SIZE - LATE_BITS));
    }

    private static int bucket(Key key) {
        int hash = key.hashCode() * 0x9E3779B9;
        return hash >>> (Integer.SIZE - BUCKET_BITS);
    }

    private long floor(int partition) {
        return Math.max(floorOfAllMicros, of(floorsMicros, partition));
    }

    private long floor(MapId map, Key key) {
        return Math.max(floor(key.partition()), restored.micros(new KeyOfMap(map, key)));
    }

    private long forgotten(Key key) {
        return Math.max(floorOfAllMicros, of(forgottenMicros, bucket(key)));
    }

    private static long of(long[] byIndex, int index) {
        return index < byIndex.length ? byIndex[index] : NONE;
    }

    private static long[] raise(long[] byIndex, int index, long micros) {
        long[] raised = byIndex;
        if (index >= raised.length) {
            raised = Arrays.copyOf(raised, Math.max(index + 1, 2 * raised.length));
            Arrays.fill(raised, byIndex.length, raised.length, NONE);
        }
        raised[index] = Math.max(raised[index], micros);
        return raised;
    }
}
