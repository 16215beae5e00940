package io.kvmesh.repair;

import io.kvmesh.api.StoreException;
import io.kvmesh.codec.ByteWriter;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.model.Key;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.Murmur3;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.SiblingCells;
import io.kvmesh.model.Version;
import io.kvmesh.repair.CellTransfer.MovedCells;
import io.kvmesh.repair.CompareScope.EntryLister;
import io.kvmesh.repair.Comparison.Mode;
import io.kvmesh.repair.MerkleMessages.Entry;
import io.kvmesh.repair.MerkleMessages.EntryPage;
import io.kvmesh.repair.MerkleMessages.Opening;
import io.kvmesh.replica.PageMessages.KeyedCell;
import io.kvmesh.replica.RingFence;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * Evens out the differences in some leaves, window by window of keys in their order, so that memory is bounded. Used
 * by one job.
 *
 * <ol>
 *   <li>Each replica lists keys and versions of the leaves in which it differs; this one those of all these leaves. The
 *       window ends where the shortest list ends. A replica that does not differ in a leaf has the same as this one.
 *   <li>Cells of which another replica has the newest are fetched, from one that has it.
 *   <li>What this member then has is pushed to each replica that has it older, or not at all.
 *   <li>Cells that a floor has kept out get a permit, which takes all replicas. Without one they stay where they are,
 *       unless this member is about to drop them.
 * </ol>
 *
 * <p>In a map with siblings every cell that differs is moved, also an older one, and the replica that gets it joins it
 * with its own.
 *
 * <p>Without fetching ({@link Mode#PUSH_ONLY}) a cell is withheld that a replica lacks and that is older than what
 * replicas may have forgotten. This member may have missed the deletion of the cell, and its owners may have compared
 * themselves since without it, and forgotten the deletion: the cell would come back to life. When this member took part
 * in their last comparison, they all have such a cell, and none is withheld. Where they were not compared yet, since
 * all have the partition from others, it is undecided what to do about a cell that is older than gc grace. And if they
 * are compared while this is under way, and may forget more than was known when it began, it fails.
 */
final class LeafExchange {
    private final RepairSeams seams;
    private final CompareScope scope;
    private final int levels;
    private final Map<NodeId, BitSet> leaves;
    private final BitSet allLeaves = new BitSet();
    private final Mode mode;
    private final boolean hasSiblings;
    private final long undecidedBeforeMicros;
    private final EntryLister lister;
    private final CellTransfer transfer;
    private final TreeSet<Key> withheld = new TreeSet<>();
    private long withheldBefore;
    private boolean undecided;
    private boolean incomplete;
    private boolean permitsFailed;

    /**
     * @param leaves for each of the other replicas the leaves in which it differs, of a tree of so many levels
     * @param undecidedBeforeMicros what would be withheld if it is known that deletions with such stamps were forgotten
     * @param moved counts what this moves
     */
    LeafExchange(
            RepairSeams seams,
            CompareScope scope,
            int levels,
            Map<NodeId, BitSet> leaves,
            Mode mode,
            long undecidedBeforeMicros,
            MovedCells moved) {
        this.seams = seams;
        this.scope = scope;
        this.levels = levels;
        this.leaves = new TreeMap<>(leaves);
        this.mode = mode;
        this.hasSiblings = RepairSeams.hasSiblings(seams.engine(), scope.map());
        this.undecidedBeforeMicros = undecidedBeforeMicros;
        this.lister = new EntryLister(scope, levels);
        this.transfer = new CellTransfer(seams, scope.map(), moved, Question.Patience.LONG);
        leaves.values().forEach(allLeaves::or);
    }

    /** How many keys were withheld from some replica. */
    long withheld() {
        return withheldBefore + withheld.size();
    }

    /** Whether cells were kept back because replicas cannot say yet what they have forgotten. */
    boolean isUndecided() {
        return undecided;
    }

    /** Whether a replica still lacks a cell, because its floor kept that out and no permit was given. */
    boolean isIncomplete() {
        return incomplete;
    }

    /**
     * Evens them out, but for some keys.
     *
     * @throws io.kvmesh.api.KvException if it does not come to its end
     */
    void run(List<Key> leftOut) {
        Key from = scope.span().from();
        while (from != null) {
            Window window = window(from);
            leftOut.forEach(window.keys::remove);
            window.fetch();
            window.push();
            passFloors();
            withheldBefore += withheld.size();
            withheld.clear();
            from = window.end;
        }
    }

    private void passFloors() {
        ClusterView view = seams.view().get();
        List<NodeId> targets = new ArrayList<>(leaves.keySet());
        if (mode.takes()) {
            targets.add(view.self());
        }
        // A replica that is still fetching the partition gives no promise, but accepts proposals.
        boolean hearsAll = targets.containsAll(view.ring().replicasOf(scope.partition()))
                && (!mode.takes() || view.isSettled(scope.partition()));
        if (hearsAll && !permitsFailed) {
            permitsFailed = !transfer.spreadWithPermits(targets);
        }
        if (mode.takes()) {
            incomplete |= !transfer.dropWithheld().isEmpty();
        } else {
            transfer.spreadRegardless(targets);
            transfer.dropWithheld();
        }
    }

    /** Such a member promises nothing until it has every cell that it may have acknowledged. */
    private boolean isRebuilding() {
        RingFence fence = seams.replica().fence();
        return fence.admitRead(scope.partition(), fence.epoch()) == RingFence.Verdict.REBUILDING;
    }

    private Window window(Key from) {
        Map<NodeId, EntryPage> pages = new TreeMap<>();
        leaves.forEach((peer, differing) -> {
            if (!differing.isEmpty()) {
                pages.put(peer, list(peer, differing, from));
            }
        });
        EntryLister.Listed own = lister.page(seams.engine(), from, allLeaves);
        seams.pay(own.bytes());
        Key end = own.page().next();
        for (EntryPage page : pages.values()) {
            Key next = page.next();
            end = next != null && (end == null || next.compareTo(end) < 0) ? next : end;
        }
        return new Window(own.page(), pages, end);
    }

    private EntryPage list(NodeId peer, BitSet differing, Key from) {
        ByteWriter question = MerkleMessages.list(scope, levels, from, differing);
        EntryPage page = Question.compare(seams, peer, question, reply -> MerkleMessages.readEntries(reply, from));
        if (mode.withholds()) {
            requireUnforgotten(peer);
        }
        return page;
    }

    /**
     * Fails if a replica has forgotten a deletion that its list should show. To be called after the list, since what it
     * may have forgotten by now is all that it may have forgotten then.
     */
    private void requireUnforgotten(NodeId peer) {
        MapDescriptor map = Objects.requireNonNull(seams.engine().map(scope.map()));
        ByteWriter question = MerkleMessages.open(map, scope.partition());
        Opening now = Question.compare(seams, peer, question, MerkleMessages::readOpening);
        if (now.forgottenBeforeMicros() > scope.forgottenBeforeMicros()) {
            throw new StoreException("its replicas were compared meanwhile, and may have forgotten deletions");
        }
    }

    /** Whether the first wins over the second in a map without siblings. */
    private static boolean beats(Entry first, @Nullable Entry second) {
        if (second == null) {
            return true;
        }
        int order = compare(first, second);
        return order > 0 || (order == 0 && first.digest() != second.digest());
    }

    /** Whether a holder of the first has something that a holder of the second should get. */
    private boolean addsTo(Entry first, @Nullable Entry second) {
        return (hasSiblings && second != null) ? first.digest() != second.digest() : beats(first, second);
    }

    private static int compare(Entry first, Entry second) {
        int order = first.version().compareTo(second.version());
        return order != 0 ? order : Boolean.compare(first.tombstone(), second.tombstone());
    }

    /** What all replicas have of the keys up to the end of the window. */
    private final class Window {
        final @Nullable Key end;
        private final Map<Key, Entry> own = new TreeMap<>();
        private final Map<NodeId, Map<Key, Entry>> others = new TreeMap<>();
        private final TreeSet<Key> keys = new TreeSet<>();
        private final TreeSet<Key> fetched = new TreeSet<>();

        Window(EntryPage ownPage, Map<NodeId, EntryPage> pages, @Nullable Key end) {
            this.end = end;
            take(ownPage, own);
            pages.forEach((peer, page) -> take(page, others.computeIfAbsent(peer, absent -> new TreeMap<>())));
        }

        private void take(EntryPage page, Map<Key, Entry> into) {
            for (Entry entry : page.entries()) {
                if (end == null || entry.key().compareTo(end) < 0) {
                    into.put(entry.key(), entry);
                    keys.add(entry.key());
                }
            }
        }

        void fetch() {
            if (!mode.takes()) {
                return;
            }
            Map<NodeId, List<Key>> wanted = new TreeMap<>();
            for (Key key : keys) {
                List<NodeId> sources = hasSiblings ? chooseSiblingSources(key) : chooseSources(key);
                sources.forEach(peer -> {
                    wanted.computeIfAbsent(peer, absent -> new ArrayList<>()).add(key);
                    fetched.add(key);
                });
            }
            wanted.forEach((peer, missing) -> transfer.fetch(peer, missing, this::isInDoubt, this::isConfirmed));
        }

        /** One of those that have the newest cell; several if their cells differ nevertheless. */
        private List<NodeId> chooseSources(Key key) {
            List<NodeId> sources = new ArrayList<>();
            List<Entry> chosen = new ArrayList<>();
            for (Map.Entry<NodeId, Map<Key, Entry>> other : others.entrySet()) {
                Entry entry = other.getValue().get(key);
                if (entry == null || !beats(entry, own.get(key))) {
                    continue;
                }
                if (!chosen.isEmpty() && compare(entry, chosen.get(0)) > 0) {
                    sources.clear();
                    chosen.clear();
                }
                if (chosen.stream().allMatch(each -> compare(entry, each) == 0 && entry.digest() != each.digest())) {
                    sources.add(other.getKey());
                    chosen.add(entry);
                }
            }
            return sources;
        }

        /** One holder of each cell that differs from the own one. */
        private List<NodeId> chooseSiblingSources(Key key) {
            List<NodeId> sources = new ArrayList<>();
            Set<Long> digests = new TreeSet<>();
            others.forEach((peer, entries) -> {
                Entry entry = entries.get(key);
                if (entry != null && addsTo(entry, own.get(key)) && digests.add(entry.digest())) {
                    sources.add(peer);
                }
            });
            return sources;
        }

        void push() {
            Map<NodeId, List<Key>> targets = new TreeMap<>();
            for (Key key : keys) {
                int leaf = MerkleTree.leafOf(Murmur3.hash128(key.bytes()), levels);
                leaves.forEach((peer, differing) -> {
                    // What was fetched is new to a replica that had the same as this one, too.
                    // An old tombstone is not listed here, and must still replace an older value of a replica.
                    boolean mayBeat = own.containsKey(key) || (!mode.takes() && listedBy(peer, key) != null);
                    if (fetched.contains(key) || (mayBeat && differing.get(leaf))) {
                        targets.computeIfAbsent(peer, absent -> new ArrayList<>())
                                .add(key);
                    }
                });
            }
            targets.forEach((peer, missing) ->
                    transfer.push(peer, missing, cell -> isWanted(peer, cell), this::isInDoubt, this::isConfirmed));
        }

        /** Whether a cell was computed, no majority has it, and it is not known to be the newest of all replicas. */
        private boolean isInDoubt(KeyedCell cell) {
            Version version = cell.cell().version();
            if (version.isPlain() || mode == Mode.PUSH_ALL) {
                return false;
            }
            ClusterView view = seams.view().get();
            List<NodeId> replicas = view.ring().replicasOf(scope.partition());
            boolean hearsAll = replicas.stream().allMatch(replica -> isHeard(view, replica));
            boolean isNewestOfAll = mode.takes() && hearsAll && view.isSettled(scope.partition());
            return !isNewestOfAll && !isOnMajority(view, cell);
        }

        /** Whether a cell may pass floors without a permit. Cells of another ring never met these promises. */
        private boolean isConfirmed(KeyedCell cell) {
            ClusterView view = seams.view().get();
            return mode == Mode.PUSH_ALL
                    || CellTransfer.needsNoPermit(view, scope.map(), cell.key())
                    || isRebuilding()
                    || isOnMajority(view, cell);
        }

        private boolean isOnMajority(ClusterView view, KeyedCell cell) {
            List<NodeId> replicas = view.ring().replicasOf(scope.partition());
            int having = 0;
            for (NodeId replica : replicas) {
                Entry entry = isHeard(view, replica) ? listedBy(replica, cell.key()) : null;
                having += entry != null && entry.version().equals(cell.cell().version()) ? 1 : 0;
            }
            return 2 * having > replicas.size();
        }

        private boolean isHeard(ClusterView view, NodeId replica) {
            return replica.equals(view.self()) || leaves.containsKey(replica);
        }

        /** What a replica had of a key when the window was listed. */
        private @Nullable Entry listedBy(NodeId replica, Key key) {
            BitSet differing = leaves.get(replica);
            boolean differs =
                    differing != null && differing.get(MerkleTree.leafOf(Murmur3.hash128(key.bytes()), levels));
            return differs ? others.getOrDefault(replica, Map.of()).get(key) : own.get(key);
        }

        private boolean isWanted(NodeId peer, KeyedCell cell) {
            Entry present = lister.entry(cell.key(), cell.cell());
            Entry theirs = listedBy(peer, cell.key());
            // A newer cell of a map with siblings may have been written after the key was removed and forgotten.
            boolean mayRevive =
                    theirs == null || (hasSiblings && !beats(present, theirs) && !SiblingCells.isRemoval(cell.cell()));
            return addsTo(present, theirs) && (!mayRevive || !mode.withholds() || isUnforgotten(present));
        }

        /** Whether a deletion of what a replica lacks cannot have been forgotten. */
        private boolean isUnforgotten(Entry present) {
            long stampMicros = present.version().timestampMicros();
            if (stampMicros < scope.forgottenBeforeMicros()) {
                withheld.add(present.key());
                return false;
            }
            if (stampMicros < undecidedBeforeMicros) {
                undecided = true;
                return false;
            }
            return true;
        }
    }
}
