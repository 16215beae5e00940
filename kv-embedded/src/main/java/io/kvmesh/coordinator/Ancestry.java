package io.kvmesh.coordinator;

import io.kvmesh.model.Cell;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.Version;
import io.kvmesh.replica.Promise;
import io.kvmesh.replica.Promise.Remembered;
import io.kvmesh.replica.Vote;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Tells what became of a proposal in doubt, from what the replicas remember when they answer a later ballot. Confined
 * to one thread.
 *
 * <p>Each remembered version names the one from which it was computed. Going back from the present version
 *
 * <ol>
 *   <li>one meets the proposal: it took effect, and the present value contains it;
 *   <li>one meets something older: the present value was computed without the proposal, which is dead;
 *   <li>one meets a version of which nobody remembers from what it was computed: it may be the proposal under another
 *       version. Nobody can tell;
 *   <li>one meets a plain write, which was computed from nothing. Then the votes say it: the proposal took effect if a
 *       majority had it, or one thing computed from it. It is dead if a majority had nothing of the kind. If the ring
 *       changed since, another majority may have decided it, and nobody can tell.
 * </ol>
 */
final class Ancestry {
    /** What became of a proposal. */
    enum Fate {
        IN_PRESENT_VALUE,
        /** It took effect, and a plain write replaced it. */
        OVERWRITTEN,
        /** It did not take effect, and will not if the ballot under which this was found succeeds. */
        DEAD,
        UNKNOWN
    }

    /** Where the way back from a version leads with respect to a proposal. */
    private enum Way {
        THROUGH_PROPOSAL,
        PAST_PROPOSAL,
        TO_PLAIN_WRITE,
        TO_FORGOTTEN
    }

    /** The replies to a proposal at one moment: late ones may still arrive on other threads. */
    private record Accepts(List<NodeId> takenBy, List<NodeId> leftOutBy, boolean isDead) {}

    private final PromiseRound promises;
    private final Map<NodeId, Promise> answers;
    private final Map<WriteRound, Accepts> accepts = new HashMap<>();
    private final Map<Version, Version> bases = new HashMap<>();
    /** What was found out, by proposal and version: hundreds of versions share one way back. */
    private final Map<Version, Map<Version, Way>> ways = new HashMap<>();

    private final IdentityHashMap<Promise, Set<Version>> voted = new IdentityHashMap<>();

    /** @param doubted the proposals of the operation itself, of which nobody else need remember anything */
    Ancestry(PromiseRound promises, PromiseRound.Snapshot replies, List<WriteRound> doubted) {
        this.promises = promises;
        this.answers = replies.answers();
        if (doubted.isEmpty()) {
            return;
        }
        for (Promise answer : answers.values()) {
            answer.lineage().forEach(heard -> bases.put(heard.version(), heard.base()));
            for (Remembered vote : answer.votes()) {
                if (vote.base().equals(Remembered.FORGOTTEN)) {
                    bases.putIfAbsent(vote.version(), vote.base());
                } else {
                    bases.put(vote.version(), vote.base());
                }
            }
        }
        doubted.forEach(proposal -> bases.put(proposal.cell().version(), proposal.base()));
        doubted.forEach(this::acceptsOf);
    }

    private Accepts acceptsOf(WriteRound proposal) {
        return accepts.computeIfAbsent(proposal, round -> {
            List<NodeId> replicas = promises.plan().allReplicas();
            synchronized (round) {
                return new Accepts(
                        replicas.stream().filter(round::isTakenBy).toList(),
                        replicas.stream().filter(round::isLeftOutBy).toList(),
                        round.isDead());
            }
        });
    }

    /**
     * What became of a proposal, now that a majority has promised a higher ballot.
     *
     * @param present the newest cell that they named
     */
    Fate fateOf(WriteRound proposal, @Nullable Cell present) {
        Version proposed = proposal.cell().version();
        Way way = wayBack(present == null ? Vote.NOTHING : present.version(), proposed);
        return switch (way) {
            case THROUGH_PROPOSAL -> Fate.IN_PRESENT_VALUE;
            case PAST_PROPOSAL -> Fate.DEAD;
            case TO_FORGOTTEN -> isDead(proposal) ? Fate.DEAD : Fate.UNKNOWN;
            case TO_PLAIN_WRITE -> {
                if (isDead(proposal)) {
                    yield Fate.DEAD;
                }
                yield proposal.epoch().equals(promises.plan().epoch()) ? fateByVotes(proposal) : Fate.UNKNOWN;
            }
        };
    }

    /** What only one of two replicas took can be read once that one goes on alone. */
    private boolean isDead(WriteRound proposal) {
        return acceptsOf(proposal).isDead()
                && !promises.majority(acceptsOf(proposal).takenBy()::contains);
    }

    private Fate fateByVotes(WriteRound proposal) {
        Version proposed = proposal.cell().version();
        for (Version version : bases.keySet()) {
            if (wayBack(version, proposed) == Way.THROUGH_PROPOSAL
                    && promises.majority(replica -> hasVoted(replica, version, proposal))) {
                return Fate.OVERWRITTEN;
            }
        }
        boolean isDead = promises.majorityOfSomeGroup(replica -> knowsNothingOf(proposal, replica))
                || promises.plan().allReplicas().stream().allMatch(replica -> knowsAllSince(proposal, replica));
        return isDead ? Fate.DEAD : Fate.UNKNOWN;
    }

    private boolean hasVoted(NodeId replica, Version version, WriteRound proposal) {
        Promise answer = answers.get(replica);
        return (answer != null && remembers(answer, version))
                || (version.equals(proposal.cell().version())
                        && acceptsOf(proposal).takenBy().contains(replica));
    }

    private boolean remembers(Promise answer, Version version) {
        return voted.computeIfAbsent(
                        answer,
                        of -> of.votes().stream().map(Remembered::version).collect(Collectors.toSet()))
                .contains(version);
    }

    /** Whether a replica voted neither for the proposal nor for anything computed from it. */
    private boolean knowsNothingOf(WriteRound proposal, NodeId replica) {
        Promise answer = answers.get(replica);
        Version proposed = proposal.cell().version();
        return answer != null
                && knowsAllSince(proposal, replica)
                && !hasVoted(replica, proposed, proposal)
                && answer.votes().stream().noneMatch(vote -> wayBack(vote.version(), proposed) == Way.THROUGH_PROPOSAL);
    }

    /** Whether it is known of a replica for what it has voted since. Of a plain write it need not remember itself. */
    private boolean knowsAllSince(WriteRound proposal, NodeId replica) {
        Promise answer = answers.get(replica);
        boolean isHeard = !proposal.isPlain()
                || acceptsOf(proposal).takenBy().contains(replica)
                || acceptsOf(proposal).leftOutBy().contains(replica);
        Version proposed = proposal.cell().version();
        return answer != null
                && isHeard
                && answer.covers(proposed)
                && answer.votes().stream().noneMatch(vote -> wayBack(vote.version(), proposed) == Way.TO_FORGOTTEN);
    }

    private Way wayBack(Version from, Version proposed) {
        Map<Version, Way> known = ways.computeIfAbsent(proposed, absent -> new HashMap<>());
        List<Version> passed = new ArrayList<>();
        Version version = from;
        Way way = known.get(version);
        while (way == null) {
            passed.add(version);
            way = endAt(version, proposed);
            if (way == null) {
                version = bases.getOrDefault(version, Remembered.FORGOTTEN);
                way = version.equals(Remembered.FORGOTTEN) ? Way.TO_FORGOTTEN : known.get(version);
            }
        }
        for (Version each : passed) {
            known.put(each, way);
        }
        return way;
    }

    /** Null if the way goes on. */
    private static @Nullable Way endAt(Version version, Version proposed) {
        if (version.equals(proposed)) {
            return Way.THROUGH_PROPOSAL;
        } else if (proposed.isNewerThan(version)) {
            return Way.PAST_PROPOSAL;
        }
        return version.isPlain() ? Way.TO_PLAIN_WRITE : null;
    }
}
