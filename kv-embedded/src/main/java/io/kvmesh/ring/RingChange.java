package io.kvmesh.ring;

import io.kvmesh.model.NodeId;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.function.ToIntFunction;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * The difference between the ring before a change and the ring after it: who gains which partitions, and from whom they
 * may be fetched. Immutable.
 *
 * <p>What must hold: after the change every quorum of the new replicas has one that knows of a write which a quorum of
 * the old replicas acknowledged before. If each new replica takes over from the old one whose place it has, every
 * quorum of the old ones becomes a quorum of the new ones. If that old one is not there, the new one fetches from so
 * many others that every quorum of the old replicas has one of them. Replicas of each data centre are taken for
 * themselves, since there are quorums of each.
 */
public final class RingChange {
    private final Ring before;
    private final Ring after;
    private final Set<NodeId> removed;
    /** How many members each data centre has before. */
    private final Map<String, Integer> membersByDataCenter = new HashMap<>();

    public RingChange(Ring before, Ring after) {
        this(before, after, Set.of());
    }

    /** @param removed members of whom somebody vouches that they are gone: what only they had is lost */
    public RingChange(Ring before, Ring after, Set<NodeId> removed) {
        this.before = before;
        this.after = after;
        this.removed = Set.copyOf(removed);
        before.membersByNode()
                .values()
                .forEach(member -> membersByDataCenter.merge(member.dataCenter(), 1, Integer::sum));
    }

    /** Whether other members hold a partition afterwards, or the same ones in another order. */
    public boolean touches(int partition) {
        return !before.replicasOf(partition).equals(after.replicasOf(partition));
    }

    /** Whether a member holds a partition only afterwards. */
    public boolean gains(NodeId node, int partition) {
        return after.replicasOf(partition).contains(node)
                && !before.replicasOf(partition).contains(node);
    }

    /**
     * Whether a member fetches a partition: it gains it, or stays while an even number of replicas becomes smaller.
     * Only half of an even number may have a write from when there was one more, and a quorum of the rest could miss
     * it.
     */
    public boolean fetches(NodeId node, int partition) {
        if (!after.replicasOf(partition).contains(node)) {
            return false;
        }
        if (!before.replicasOf(partition).contains(node)) {
            return true;
        }
        if (!removed.isEmpty() && losesCopiesUnattended(partition)) {
            return true;
        }
        if (!removed.isEmpty()
                || after.replicasOf(partition).size()
                        >= before.replicasOf(partition).size()) {
            return false;
        }
        Counted counted = countedWith(partition, node);
        return counted.old().size() % 2 == 0
                && counted.next().size() < counted.old().size();
    }

    /**
     * Whether ephemeral members shrink to three or more replicas, whose quorum could miss the one survivor that has a
     * write. Members of wire protocol 5 are never ephemeral, and would not know that they are to fetch.
     */
    private boolean losesCopiesUnattended(int partition) {
        int copies = after.replicasOf(partition).size();
        return copies > 2
                && copies < before.replicasOf(partition).size()
                && after.membersByNode().values().stream().allMatch(RingMember::ephemeral);
    }

    /** All who {@linkplain #fetches fetch} a partition. */
    public SortedSet<NodeId> gainers() {
        TreeSet<NodeId> gainers = new TreeSet<>();
        for (int partition = 0; partition < before.partitioner().partitions(); partition++) {
            for (NodeId node : after.replicasOf(partition)) {
                if (fetches(node, partition)) {
                    gainers.add(node);
                }
            }
        }
        return gainers;
    }

    /**
     * The members from which one that gains a partition is to fetch it, all of them; null if too few are available now.
     * Empty if nobody held it.
     */
    public @Nullable List<NodeId> sources(int partition, NodeId gainer, Predicate<NodeId> isAvailable) {
        Counted counted = countedWith(partition, gainer);
        if (left(counted.old()).isEmpty()) {
            // The first copies in this data centre, or all others are lost: those elsewhere stand for what there is.
            counted = new Counted(
                    before.replicasOf(partition),
                    counted.next(),
                    before.members().size());
        }
        List<NodeId> old = counted.old();
        if (left(old).isEmpty()) {
            // All replicas that counted are lost. Those that are away have what was written before they went.
            List<NodeId> away = new ArrayList<>(left(before.holdersOf(partition)));
            away.remove(gainer);
            return away.stream().allMatch(isAvailable) ? away : null;
        }
        NodeId displaced = displacedBy(old, counted.next(), gainer);
        if (displaced != null && !removed.contains(displaced) && isAvailable.test(displaced)) {
            return List.of(displaced);
        }
        List<NodeId> left = left(old);
        List<NodeId> available = left.stream()
                .filter(node -> !node.equals(gainer) && isAvailable.test(node))
                .toList();
        int own = left.contains(gainer) ? 1 : 0;
        return available.size() + own >= Math.min(left.size(), enoughToFetch(counted)) ? available : null;
    }

    /** Whether anybody is left who held a partition before. */
    public boolean isHeldByOthers(int partition) {
        return !left(before.replicasOf(partition)).isEmpty();
    }

    /** Whether enough members are available for all that is gained. */
    public boolean canBeFetched(Predicate<NodeId> isAvailable) {
        return canBeFetchedBy(gainers(), isAvailable);
    }

    /** Whether enough members are available for all that some of those gain who gain something. */
    public boolean canBeFetchedBy(Collection<NodeId> gainers, Predicate<NodeId> isAvailable) {
        for (int partition = 0; partition < before.partitioner().partitions(); partition++) {
            for (NodeId node : after.replicasOf(partition)) {
                if (fetches(node, partition)
                        && gainers.contains(node)
                        && sources(partition, node, isAvailable) == null) {
                    return false;
                }
            }
        }
        return true;
    }

    /**
     * Whether quorums of the new replicas know what quorums of the old ones acknowledged, once all that is gained is
     * fetched. They do not if so many copies go at once that those that stay are a quorum by themselves.
     */
    public boolean keepsQuorums() {
        for (int partition = 0; partition < before.partitioner().partitions(); partition++) {
            for (Counted counted : countedTogether(partition)) {
                if (!keepsQuorums(counted.old(), counted.next())) {
                    return false;
                }
            }
        }
        return true;
    }

    private boolean keepsQuorums(List<NodeId> old, List<NodeId> next) {
        List<NodeId> staying = new ArrayList<>(old);
        staying.retainAll(next);
        boolean samePlaces = old.size() == next.size() || old.stream().anyMatch(removed::contains);
        return samePlaces || staying.size() < quorum(next) || quorum(old) + quorum(next) > old.size();
    }

    /**
     * Whether no quorum of the old replicas of any partition is left that could answer somebody who does not know of
     * the change.
     *
     * @param knows whether a member knows of it, and refuses those who do not
     */
    public boolean isKnownToQuorums(Predicate<NodeId> knows) {
        return isTrueOf(knows, counted -> enough(counted.old()));
    }

    /** Whether so many of the old replicas are there that they know what quorums of them acknowledged. */
    public boolean isKeptByThose(Predicate<NodeId> there) {
        return isTrueOf(there, this::enoughToFetch);
    }

    /** Whether a quorum of the replicas before, and one of those after, is there wherever these differ. */
    public boolean hasQuorums(Predicate<NodeId> isThere) {
        Predicate<List<NodeId>> hasOne = replicas ->
                replicas.isEmpty() || replicas.stream().filter(isThere).count() >= quorum(replicas);
        return IntStream.range(0, before.partitions())
                .filter(this::touches)
                .mapToObj(this::countedTogether)
                .flatMap(List::stream)
                .allMatch(counted -> counted.old().equals(counted.next())
                        || (hasOne.test(counted.old()) && hasOne.test(counted.next())));
    }

    /** Whether each quorum of a partition afterwards is one before, as when three replicas become two. */
    public boolean onlyNarrows(int partition) {
        return countedTogether(partition).stream()
                .allMatch(counted -> counted.old().equals(counted.next())
                        || (!counted.next().isEmpty()
                                && counted.old().containsAll(counted.next())
                                && quorum(counted.next()) == quorum(counted.old())));
    }

    /** Whether something is true of so many of the old replicas wherever these change. */
    private boolean isTrueOf(Predicate<NodeId> condition, ToIntFunction<Counted> required) {
        for (int partition = 0; partition < before.partitioner().partitions(); partition++) {
            for (Counted counted : countedTogether(partition)) {
                List<NodeId> left = left(counted.old());
                if (!counted.old().equals(counted.next())
                        && left.stream().filter(condition).count()
                                < Math.min(left.size(), required.applyAsInt(counted))) {
                    return false;
                }
            }
        }
        return true;
    }

    /**
     * Replicas of which there are quorums.
     *
     * @param members how many members there are before of which any could be one of the old ones
     */
    private record Counted(List<NodeId> old, List<NodeId> next, int members) {}

    /** All replicas of a partition, and those of each data centre if there are quorums of each. */
    private List<Counted> countedTogether(int partition) {
        Counted all = new Counted(
                before.replicasOf(partition),
                after.replicasOf(partition),
                before.members().size());
        if (!after.replication().isPerDataCenter()) {
            return List.of(all);
        }
        List<Counted> counted = new ArrayList<>();
        counted.add(all);
        after.replication().byDataCenter().keySet().forEach(name -> counted.add(countedIn(partition, name)));
        return counted;
    }

    private Counted countedIn(int partition, String dataCenter) {
        return new Counted(
                before.replicasIn(dataCenter, partition),
                after.replicasIn(dataCenter, partition),
                membersByDataCenter.getOrDefault(dataCenter, 0));
    }

    /** The smallest such group that a member is to be one of. */
    private Counted countedWith(int partition, NodeId gainer) {
        RingMember member = after.member(gainer);
        return member != null && after.replication().isPerDataCenter()
                ? countedIn(partition, member.dataCenter())
                : countedTogether(partition).get(0);
    }

    private List<NodeId> left(List<NodeId> old) {
        return old.stream().filter(node -> !removed.contains(node)).toList();
    }

    /**
     * So many have what any quorum had. Where all members, of a data centre if there are quorums of each, are replicas,
     * there may have been more of them once, and of those that acknowledged a write one may be left: then it takes a
     * majority.
     * So it does while members are away.
     */
    private int enoughToFetch(Counted counted) {
        List<NodeId> old = counted.old();
        return before.isNarrowed() || old.size() == counted.members() ? quorum(old) : enough(old);
    }

    /** So many have one of every quorum among them. */
    private static int enough(List<NodeId> replicas) {
        return replicas.size() - quorum(replicas) + 1;
    }

    private static int quorum(List<NodeId> replicas) {
        return replicas.size() / 2 + 1;
    }

    /** The n-th new replica has the place of the n-th that goes. */
    private static @Nullable NodeId displacedBy(List<NodeId> old, List<NodeId> next, NodeId gainer) {
        List<NodeId> gone = new ArrayList<>(old);
        gone.removeAll(next);
        List<NodeId> come = new ArrayList<>(next);
        come.removeAll(old);
        int index = come.indexOf(gainer);
        // With more copies than before, quorums grow, and no place is exactly another's.
        return old.size() == next.size() && index >= 0 && index < gone.size() ? gone.get(index) : null;
    }
}
