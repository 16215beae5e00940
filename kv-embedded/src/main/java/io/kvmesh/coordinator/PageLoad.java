package io.kvmesh.coordinator;

import io.kvmesh.coordinator.PageReader.Question;
import io.kvmesh.model.Key;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.Version;
import io.kvmesh.replica.KeyService.DiskAccess;
import io.kvmesh.replica.PageMessages.KeyedCell;
import io.kvmesh.replica.ScanPage;
import io.kvmesh.replica.ScanPage.Want;
import io.kvmesh.replica.ScanRequest;
import io.kvmesh.runtime.Signal;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Reads one page of a map from its replicas. Guarded by its own monitor; fires when the page is there, or cannot be.
 *
 * <ol>
 *   <li>The nearest replica sends what it has, up to a size.
 *   <li>The others that the level asks for tell how many keys they have there, and a hash of all versions. As a rule
 *       that is the same, and the page is done.
 *   <li>If not, or if dead cells have ended a count early, all list their versions. Keys of which these differ are
 *       <em>doubtful</em>, and are to be read one by one.
 * </ol>
 */
final class PageLoad extends Signal {
    private final BulkReadClient client;
    /** The nearest first. */
    private final List<NodeId> replicas;

    private final ScanRequest asked;

    /** What the nearest has, and the others, while one of them is awaited. */
    private @Nullable ScanPage read;

    private @Nullable Map<NodeId, ScanPage> counted;

    private @Nullable ScanPage page;
    private Set<Key> doubtful = Set.of();
    private @Nullable FailedRequest failure;
    /** Who was asked last and has not answered. */
    private final TreeSet<NodeId> silent = new TreeSet<>();

    /** @param reason goes behind the replica's name: "is not connected" */
    record FailedRequest(NodeId replica, String reason) {}

    PageLoad(BulkReadClient client, Question question) {
        this.client = client;
        this.replicas = List.copyOf(question.replicas());
        this.asked = question.request();
    }

    /** @param expectsAll whether the page will hardly end before what is asked for does: the others count meanwhile */
    void start(boolean expectsAll) {
        NodeId nearest = replicas.get(0);
        List<NodeId> others = replicas.subList(1, replicas.size());
        if (others.isEmpty()) {
            askFirst(List.of(nearest), asked, answers -> end(pageOf(nearest, answers), Set.of()));
        } else if (expectsAll) {
            // The others first, since this member may be the nearest, and reads in this thread.
            askFirst(others, asked.before(null, Want.COUNT), answers -> join(null, answers));
            askFirst(List.of(nearest), asked, answers -> join(pageOf(nearest, answers), null));
        } else {
            askFirst(List.of(nearest), asked, answers -> count(pageOf(nearest, answers)));
        }
    }

    private static ScanPage pageOf(NodeId replica, Map<NodeId, ScanPage> answers) {
        return Objects.requireNonNull(answers.get(replica));
    }

    private void join(@Nullable ScanPage ofNearest, @Nullable Map<NodeId, ScanPage> ofOthers) {
        ScanPage first;
        Map<NodeId, ScanPage> counts;
        synchronized (this) {
            read = ofNearest == null ? read : ofNearest;
            counted = ofOthers == null ? counted : ofOthers;
            first = read;
            counts = counted;
        }
        if (first != null && counts != null) {
            if (first.next() == null) {
                compare(first, counts);
            } else {
                // The page ends early, and the others have counted more than that.
                count(first);
            }
        }
    }

    private void count(ScanPage first) {
        askNext(
                replicas.subList(1, replicas.size()),
                asked.before(first.next(), Want.COUNT),
                counts -> compare(first, counts));
    }

    private void compare(ScanPage first, Map<NodeId, ScanPage> counts) {
        boolean alike = counts.values().stream()
                .allMatch(count ->
                        count.next() == null && count.count() == first.count() && count.hash() == first.hash());
        if (alike) {
            end(first, Set.of());
        } else {
            askNext(replicas, asked.before(first.next(), Want.KEYS), lists -> merge(first, lists));
        }
    }

    /** The page ends where the shortest list ends. */
    private void merge(ScanPage first, Map<NodeId, ScanPage> lists) {
        Comparator<Key> order = asked.order();
        Key end = first.next();
        for (ScanPage list : lists.values()) {
            Key next = list.next();
            end = next != null && (end == null || order.compare(next, end) < 0) ? next : end;
        }
        TreeMap<Key, List<Version>> versions = new TreeMap<>(order);
        for (ScanPage list : lists.values()) {
            for (KeyedCell cell : list.cells()) {
                if (end == null || order.compare(cell.key(), end) < 0) {
                    versions.computeIfAbsent(cell.key(), absent -> new ArrayList<>(replicas.size()))
                            .add(cell.cell().version());
                }
            }
        }
        TreeMap<Key, KeyedCell> cells = new TreeMap<>(order);
        first.cells().forEach(cell -> cells.put(cell.key(), cell));
        TreeSet<Key> unlike = new TreeSet<>(order);
        List<KeyedCell> agreed = new ArrayList<>();
        versions.forEach((key, named) -> {
            KeyedCell cell = cells.get(key);
            Version version = cell == null ? null : cell.cell().version();
            if (cell != null
                    && named.size() == replicas.size()
                    && named.stream().allMatch(each -> each.equals(version))) {
                agreed.add(cell);
            } else {
                unlike.add(key);
            }
        });
        end(new ScanPage(agreed, agreed.size(), 0, end), unlike);
    }

    /** Asks in the thread of the caller, which may wait for the disk. */
    private void askFirst(List<NodeId> members, ScanRequest request, Consumer<Map<NodeId, ScanPage>> next) {
        ask(members, request, DiskAccess.ALLOWED, next);
    }

    /** Asks in a thread that brought a reply, and may be one of the transport's. */
    private void askNext(List<NodeId> members, ScanRequest request, Consumer<Map<NodeId, ScanPage>> next) {
        ask(members, request, DiskAccess.FORBIDDEN, next);
    }

    private void ask(List<NodeId> members, ScanRequest request, DiskAccess disk, Consumer<Map<NodeId, ScanPage>> next) {
        synchronized (this) {
            if (isFired()) {
                return;
            }
            silent.addAll(members);
        }
        client.send(members, request, disk, new Answers(members, next));
    }

    private final class Answers implements BulkReadClient.Listener<ScanPage> {
        private final TreeMap<NodeId, ScanPage> given = new TreeMap<>();
        private final int wanted;
        private final Consumer<Map<NodeId, ScanPage>> next;

        Answers(List<NodeId> members, Consumer<Map<NodeId, ScanPage>> next) {
            this.wanted = members.size();
            this.next = next;
        }

        @Override
        public void onReply(NodeId from, ScanPage reply) {
            boolean complete;
            synchronized (PageLoad.this) {
                silent.remove(from);
                given.put(from, reply);
                complete = given.size() == wanted;
            }
            if (complete) {
                next.accept(given);
            }
        }

        @Override
        public void onFailure(NodeId from, String reason) {
            fail(from, reason);
        }
    }

    private void end(ScanPage found, Set<Key> unlike) {
        synchronized (this) {
            if (isFired()) {
                return;
            }
            page = new ScanPage(found.cells(), found.count(), found.hash(), asked.endOf(found));
            doubtful = unlike;
        }
        fire();
    }

    private void fail(NodeId replica, String reason) {
        synchronized (this) {
            if (isFired() || page != null) {
                return;
            }
            failure = new FailedRequest(replica, reason);
        }
        fire();
    }

    ScanRequest asked() {
        return asked;
    }

    /** What the replicas have alike, up to {@link ScanRequest#endOf}; null if one of them did not answer. */
    synchronized @Nullable ScanPage page() {
        return page;
    }

    /** Keys before the end of the page of which the replicas name different versions. */
    synchronized Set<Key> doubtful() {
        return doubtful;
    }

    /** Whose answer is awaited now. */
    synchronized List<NodeId> silent() {
        return List.copyOf(silent);
    }

    /** Null unless a replica has refused to answer, or cannot be reached. */
    synchronized @Nullable FailedRequest failure() {
        return failure;
    }
}
