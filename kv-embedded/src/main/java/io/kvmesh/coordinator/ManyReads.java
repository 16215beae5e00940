package io.kvmesh.coordinator;

import io.kvmesh.api.ConsistencyLevel;
import io.kvmesh.api.CorruptDataException;
import io.kvmesh.api.KvException;
import io.kvmesh.api.ReadTimeoutException;
import io.kvmesh.codec.ByteReader;
import io.kvmesh.membership.ClusterView;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.replica.ManyKeys;
import io.kvmesh.replica.ManyKeys.Asked;
import io.kvmesh.replica.ManyKeys.Found;
import io.kvmesh.replica.PeerCall;
import io.kvmesh.replica.Refusal;
import io.kvmesh.replica.ReplicaMessages;
import io.kvmesh.replica.ReplicaMessages.ReplyStatus;
import io.kvmesh.replica.RingFence.Verdict;
import io.kvmesh.runtime.Signal;
import io.kvmesh.transport.Verb;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Reads many keys with one question to each replica. Confined to the caller's thread, but for the answers.
 *
 * <p>The nearest replica of a key sends its cell, the others that the level asks for send their versions. As a rule
 * these are the same, and the key is done. Keys of which replicas have different versions, or of which one does not
 * answer soon, are read one by one, which also repairs them.
 */
final class ManyReads {
    /** How long answers are waited for before the keys are read one by one, which asks other replicas. */
    private static final long PATIENCE_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    private static final int SINGLE_READS_AT_ONCE = 64;

    private final CoordinatorContext context;
    private final MapDescriptor map;
    private final ConsistencyLevel level;
    private final long deadlineNanos;

    ManyReads(CoordinatorContext context, MapDescriptor map, ConsistencyLevel level, long deadlineNanos) {
        this.context = context;
        this.map = map;
        this.level = level;
        this.deadlineNanos = deadlineNanos;
    }

    /** The newest cells of at most {@link ManyKeys#KEYS_MAX} keys, in their order. */
    @Nullable
    Cell[] read(List<Key> keys) {
        ClusterView view = context.view().get();
        Map<NodeId, Question> questions = new TreeMap<>();
        // By the replicas of a partition, which many have in common.
        Map<List<List<NodeId>>, List<Question>> chosen = new HashMap<>();
        List<List<Question>> askedFor = new ArrayList<>(keys.size());
        for (int i = 0; i < keys.size(); i++) {
            Key key = keys.get(i);
            List<Question> asked = chosen.computeIfAbsent(
                    view.replicasByRing(key.partition()),
                    absent -> replicasOf(view, key.partition()).stream()
                            .map(replica -> questions.computeIfAbsent(replica, each -> new Question(each, keys.size())))
                            .toList());
            askedFor.add(asked);
            for (int rank = 0; rank < asked.size(); rank++) {
                asked.get(rank).add(i, new Asked(key, rank == 0));
            }
        }
        ask(view, questions);
        @Nullable Cell[] cells = new Cell[keys.size()];
        List<Integer> open = new ArrayList<>();
        for (int i = 0; i < cells.length; i++) {
            Found found = agreed(i, askedFor.get(i));
            // A value that has just ended must end for all members, which a single read sees to.
            if (found == null || context.hasJustEnded(found.cell())) {
                open.add(i);
            } else {
                cells[i] = found.cell();
            }
        }
        readSingly(keys, open, cells);
        return cells;
    }

    /** Nobody if too few are alive: the error comes with the single read. */
    private List<NodeId> replicasOf(ClusterView view, int partition) {
        ReplicaPlan plan = ReplicaPlan.ofRead(view, partition, level);
        return plan.isPossible() ? plan.enough(context.nearFirst(plan)) : List.of();
    }

    private void ask(ClusterView view, Map<NodeId, Question> questions) {
        Signal answered = new Signal();
        Question here = questions.get(context.self());
        int wait = questions.size() - (here == null ? 0 : 1);
        Answers answers = new Answers(questions, wait, answered);
        for (Question question : questions.values()) {
            if (question != here) {
                answers.ask(question, view);
            }
        }
        if (here != null) {
            here.found(readHere(here.keys, view.epoch()));
        }
        if (wait > 0) {
            await(answered);
        }
        List<NodeId> silent = questions.values().stream()
                .filter(Question::isOpen)
                .map(question -> question.replica)
                .toList();
        context.slowReplicas().mark(silent, context.clock().monotonicNanos());
    }

    /** Null if this member cannot tell, which the single reads deal with. */
    private @Nullable List<Found> readHere(List<Asked> keys, RingEpoch epoch) {
        try {
            List<Found> found = ManyKeys.read(context.engine(), map.id(), keys);
            boolean isServed = keys.stream()
                    .mapToInt(asked -> asked.key().partition())
                    .distinct()
                    .allMatch(partition -> context.replica().fence().admitRead(partition, epoch) == Verdict.SERVED);
            return isServed ? found : null;
        } catch (CorruptDataException e) {
            return null;
        }
    }

    private void await(Signal answered) {
        long patienceNanos = context.clock().monotonicNanos() + PATIENCE_NANOS;
        try {
            context.blocking().await(answered, Math.min(deadlineNanos, patienceNanos));
        } catch (InterruptedException e) {
            throw new ReadTimeoutException("reading keys of map '" + map.name() + "' was interrupted", e);
        }
    }

    /** What the nearest replica has of a key, if the others have the same; else null. */
    private static @Nullable Found agreed(int index, List<Question> asked) {
        Found first = null;
        for (Question question : asked) {
            Found found = question.foundOf(index);
            if (found == null
                    || !found.isTold()
                    || (first != null && !Objects.equals(first.version(), found.version()))) {
                return null;
            }
            first = first == null ? found : first;
        }
        return first;
    }

    private void readSingly(List<Key> keys, List<Integer> open, @Nullable Cell[] cells) {
        int largestBytes = 0;
        for (int from = 0; from < open.size(); ) {
            int count = Math.min(SINGLE_READS_AT_ONCE, ManyKeys.cellsAtOnce(largestBytes));
            List<Integer> some = open.subList(from, Math.min(open.size(), from + count));
            List<ReadOperation> operations = new ArrayList<>(some.size());
            for (int index : some) {
                long untilNanos = context.clock().monotonicNanos() + context.operationTimeoutNanos();
                ReadOperation operation = new ReadOperation(context, map, keys.get(index), level, untilNanos);
                operation.start(true);
                operations.add(operation);
            }
            for (int i = 0; i < some.size(); i++) {
                Cell cell = operations.get(i).await();
                cells[some.get(i)] = cell;
                largestBytes = Math.max(largestBytes, cell == null ? 0 : ReplicaMessages.cellBytes(cell));
            }
            from += some.size();
        }
    }

    /** What one replica is asked, and says. Guarded by its own monitor. */
    private static final class Question {
        private final NodeId replica;
        private final List<Asked> keys = new ArrayList<>();
        /** Where each key stands among all. */
        private final int[] places;

        private boolean open = true;
        private @Nullable List<Found> found;

        /** @param count how many keys are read, of which this replica has all or some */
        Question(NodeId replica, int count) {
            this.replica = replica;
            this.places = new int[count];
        }

        void add(int index, Asked asked) {
            places[index] = keys.size();
            keys.add(asked);
        }

        /** @param newFound null if it refused */
        synchronized void found(@Nullable List<Found> newFound) {
            open = false;
            found = newFound;
        }

        synchronized boolean isOpen() {
            return open;
        }

        synchronized @Nullable Found foundOf(int index) {
            return found == null ? null : found.get(places[index]);
        }
    }

    private final class Answers implements PeerCall.Asker {
        private final Map<NodeId, Question> questions;
        private final Signal complete;
        private int awaited;

        Answers(Map<NodeId, Question> questions, int awaited, Signal complete) {
            this.questions = questions;
            this.awaited = awaited;
            this.complete = complete;
        }

        void ask(Question question, ClusterView view) {
            try {
                new PeerCall(context.messenger(), deadlineNanos, this)
                        .teaching(map)
                        .ask(
                                List.of(question.replica),
                                Verb.READ_MANY,
                                ManyKeys.questionBytes(question.keys),
                                payload -> ManyKeys.putQuestion(payload, view.epoch(), map, question.keys));
            } catch (KvException e) {
                onNone(question.replica, Refusal.OVERLOADED, String.valueOf(e.getMessage()));
            }
        }

        @Override
        public void onAnswer(NodeId from, ReplyStatus status, ByteReader answer) {
            Question question = Objects.requireNonNull(questions.get(from));
            note(question, status == ReplyStatus.FOUND_MANY ? ManyKeys.readAnswer(answer, question.keys.size()) : null);
        }

        @Override
        public void onNone(NodeId from, @Nullable Refusal refusal, String reason) {
            note(Objects.requireNonNull(questions.get(from)), null);
        }

        private void note(Question question, @Nullable List<Found> found) {
            question.found(found);
            boolean last;
            synchronized (this) {
                awaited--;
                last = awaited == 0;
            }
            if (last) {
                complete.fire();
            }
        }
    }
}
