package io.kvmesh.register;

import io.kvmesh.register.Exchange.Answer;
import io.kvmesh.register.Exchange.Request;
import io.kvmesh.register.Exchange.Stamped;
import io.kvmesh.runtime.Invariants;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The coordinator's side of one operation. Confined to one thread.
 *
 * <p>A conditional operation is {@link Kind#APPEND}: it computes the new value from the present one, as {@code merge}
 * does.
 *
 * <ol>
 *   <li><b>Prepare.</b> It asks the replicas to promise a fresh ballot. Refused by a majority, it takes a higher one.
 *   <li>With the promises of a majority the newest cell in the answers is the present value. If a proposal of its own
 *       is in doubt, {@link Ancestry} says from the same answers what became of it. If it took effect, the operation
 *       only settles the present value, and returns what it computed first.
 *   <li>If nothing is to be changed and a majority names the present version alike, the operation is over.
 *   <li><b>Vote.</b> Else it proposes the new value, or the present one once more, under the ballot, with the present
 *       version as its base. The votes of a majority decide.
 *   <li>If a majority of votes cannot be had any more, the proposal is in doubt, and the operation begins again.
 *   <li>All this happens under one state of the ring. If the member learns of the next one, the operation begins
 *       again.
 * </ol>
 *
 * <p>A plain write, {@link Kind#SET}, begins with step 4: a fresh ballot that nobody promised, and no base. If it is
 * in doubt it goes on with step 1. It has a short way where a majority never had it and has something newer: it is
 * sent once more, above what they named, and then a replica with a newer plain write counts as if it had voted. At
 * level ONE, {@link Kind#SET_AT_ONE}, it is the same proposal, and only returns earlier.
 *
 * <p>A read, {@link Kind#GET}, asks for the cells. If a majority names one version, that is the answer. If not, the
 * read brings the newest cell to the others as the late vote that it is, or goes on with step 1. {@link Kind#SETTLE}
 * is step 1 with nothing to change: afterwards one version is decided.
 *
 * <p>Ballots follow the member's clock. If the answers name a version that lies too far ahead for it, as after an
 * hour of wrong clocks, the next ballot is just above that version, and says so.
 */
final class Operation {
    /** After so many ballots an operation gives up. */
    private static final int BALLOTS_MAX = 12;

    /**
     * So many ballots a write at level ONE takes. Each is a write that may take effect, and widens the search for an
     * order.
     */
    private static final int BALLOTS_AT_ONE_MAX = 3;

    /** What the operation does to the value. */
    enum Kind {
        APPEND,
        SET,
        SET_AT_ONE,
        GET,
        SETTLE
    }

    /** How the operation ended. */
    enum Outcome {
        RUNNING,
        RETURNED,
        /** Nothing was proposed. */
        NOT_APPLIED,
        /** It may have taken effect, or may do so later. */
        UNKNOWN
    }

    /**
     * What was proposed.
     *
     * @param result what the operation returns if this is decided
     * @param votes what the replicas said, by the state of the ring under which the ballot was promised
     */
    record Proposal(Cell cell, String result, Exchange votes) {
        boolean isPlain() {
            return cell.base().equals(Cell.PLAIN);
        }

        int ringState() {
            return votes.request().ringState();
        }
    }

    private final Mesh mesh;
    private final String letter;
    private final Kind kind;
    private final Replica coordinator;
    private final Consumer<Operation> follower;
    private final long begin;

    private Exchange round;
    private int ballots;

    /** The greatest version in the answers and proposals so far, and from what the present ballot has its stamp. */
    private Version met = Version.NONE;

    private Stamped stamped = Stamped.BY_CLOCK;

    /** When a write at level ONE got its ballots. */
    private final List<Long> stampedAt = new ArrayList<>();

    /** What the votes of this round are for; null if they are for what a read found. */
    private @Nullable Proposal proposal;

    private final Map<Version, Proposal> inDoubt = new LinkedHashMap<>();

    /** From what the proposals of this operation were computed. */
    private final Map<Version, Version> bases = new HashMap<>();

    /** Whether the ballot of a plain write is above all that was decided when the operation began. */
    private boolean overtakable;

    private @Nullable Operation superseded;
    private boolean changedSomething;
    private Outcome outcome = Outcome.RUNNING;
    private String result = "";
    private Cell decided = Cell.ABSENT;
    private long end = Long.MAX_VALUE;

    Operation(Mesh mesh, String letter, Kind kind, Replica coordinator, Consumer<Operation> follower) {
        this.mesh = mesh;
        this.letter = letter;
        this.kind = kind;
        this.coordinator = coordinator;
        this.follower = follower;
        this.begin = mesh.nextMoment();
        // Nobody is asked before the operation starts.
        this.round = new Exchange(coordinator, Request.read(0), mesh.ring().phase(0), answers -> {});
    }

    void start() {
        mesh.tell("%s begins at %s", this, coordinator);
        switch (kind) {
            case GET -> read();
            case SET -> {
                supersede();
                writePlainly();
            }
            case SET_AT_ONE -> writeAtOne();
            case APPEND, SETTLE -> prepare();
        }
    }

    private void read() {
        ask(Request.read(coordinator.ringState()), this::onCells);
    }

    private void onCells(Exchange cells) {
        Cell newest = cells.newest();
        if (!cells.majority(Answer::taken)) {
            if (cells.isRefused()) {
                prepare();
            }
        } else if (isAgreed(cells) || !mesh.keeps(Rule.WRITE_BACK)) {
            returns(newest, newest.value());
        } else if (cells.isComplete() || !mesh.oneIn(3)) {
            // Both ways are right: a late vote takes one round, and a ballot helps where a promise forbids the vote.
            if (mesh.oneIn(2)) {
                proposal = null;
                ask(
                        Request.vote(cells.request().ringState(), newest.withoutBase(), Stamped.BY_VERSION),
                        votes -> onLateVotes(votes, newest));
            } else {
                prepare();
            }
        }
    }

    private boolean isAgreed(Exchange cells) {
        return mesh.keeps(Rule.READ_BOTH_RINGS) ? cells.isAgreed() : cells.isAgreedInReadRing();
    }

    private void onLateVotes(Exchange votes, Cell found) {
        if (votes.majority(Answer::taken)) {
            returns(found, found.value());
        } else if (votes.isRefused()) {
            prepare();
        }
    }

    /** Takes over from a plain write of the same member, which then ends as this one does. */
    private void supersede() {
        for (Operation earlier : mesh.operations()) {
            if (earlier != this && earlier.kind == Kind.SET && earlier.coordinator == coordinator && mesh.oneIn(2)) {
                superseded = earlier;
                met = earlier.met;
                earlier.giveUp();
                return;
            }
        }
    }

    private void writePlainly() {
        propose(nextBallot(), letter, Cell.PLAIN, "", coordinator.ringState());
    }

    /**
     * Writes at level ONE: the first vote is enough. Where replicas refuse the ballot or are silent, the write gets a
     * fresh one, since a majority that could tell what became of the first may be away. So each ballot is a plain
     * write of its own: the first may take effect, and the second once more after others have built on that.
     */
    private void writeAtOne() {
        if (++ballots > BALLOTS_AT_ONE_MAX) {
            giveUp();
            return;
        }
        changedSomething = true;
        stampedAt.add(mesh.nextMoment());
        Cell cell = new Cell(nextBallot(), letter, Cell.PLAIN);
        ask(Request.vote(coordinator.ringState(), cell, stamped), votes -> {
            if (votes.any(Answer::taken)) {
                returns(cell, "");
            } else if (votes.isRefused()) {
                writeAtOne();
            }
        });
    }

    /** The next ballot: by the clock, or above what the answers named if that lies too far ahead for the clock. */
    private Version nextBallot() {
        met = Version.max(met, round.greatest());
        boolean isFromFuture = coordinator.clock().isTooFarAhead(met);
        coordinator.clock().observe(met);
        stamped = isFromFuture ? Stamped.BY_VERSION : Stamped.BY_CLOCK;
        return isFromFuture ? coordinator.nextBallotAbove(met) : coordinator.nextBallot();
    }

    private void prepare() {
        if (++ballots > BALLOTS_MAX) {
            giveUp();
        } else {
            Version ballot = nextBallot();
            ask(Request.prepare(coordinator.ringState(), ballot, stamped), this::onPromises);
        }
    }

    private void onPromises(Exchange promises) {
        if (promises.isRefused()) {
            prepare();
        } else if (promises.majority(Answer::taken)) {
            Cell present = promises.newest();
            Ancestry ancestry = new Ancestry(promises, bases, mesh);
            @Nullable String earlierResult = null;
            boolean isOneInPresent = inDoubt.values().stream()
                    .anyMatch(earlier -> ancestry.fateOf(earlier, present) == Ancestry.Fate.IN_PRESENT_VALUE);
            for (Proposal earlier : inDoubt.values()) {
                switch (ancestry.fateOf(earlier, present)) {
                    case IN_PRESENT_VALUE -> earlierResult = earlier.result();
                    case OVERWRITTEN -> {
                        returns(present, earlier.result());
                        return;
                    }
                    case UNKNOWN -> {
                        if (isOneInPresent) {
                            continue;
                        }
                        // Those who have not answered yet may know more.
                        if (promises.isComplete()) {
                            giveUp();
                        }
                        return;
                    }
                    case DEAD -> {}
                }
            }
            apply(promises, present, earlierResult);
        }
    }

    /** Changes the present value, or settles it if there is nothing to change, or no more. */
    private void apply(Exchange promises, Cell present, @Nullable String earlierResult) {
        int ringState = promises.request().ringState();
        boolean changes = (kind == Kind.APPEND || kind == Kind.SET) && earlierResult == null;
        if (!changes && promises.isAgreed()) {
            returns(present, earlierResult == null ? present.value() : earlierResult);
        } else if (ringState != coordinator.ringState() && mesh.keeps(Rule.NEW_BALLOT_FOR_NEW_STATE)) {
            prepare();
        } else {
            String value = !changes ? present.value() : kind == Kind.SET ? letter : present.value() + letter;
            String returned = earlierResult != null ? earlierResult : kind == Kind.SET ? "" : value;
            propose(promises.request().version(), value, present.version(), returned, coordinator.ringState());
        }
    }

    private void propose(Version ballot, String value, Version base, String returned, int ringState) {
        changedSomething |= kind == Kind.APPEND || kind == Kind.SET;
        bases.put(ballot, base);
        if (mesh.keeps(Rule.LOOK_FROM_ABOVE)) {
            // By itself the next ballot is below this one only if the clock was set back meanwhile.
            met = Version.max(met, ballot);
        }
        vote(new Cell(ballot, value, base), returned, ringState);
    }

    private void vote(Cell cell, String returned, int ringState) {
        ask(Request.vote(ringState, cell, stamped), votes -> onVotes(new Proposal(cell, returned, votes)));
        proposal = new Proposal(cell, returned, round);
    }

    private void onVotes(Proposal made) {
        Exchange votes = made.votes();
        if (votes.majority(answer -> counts(made, answer))) {
            returns(made.cell(), made.result());
        } else if (votes.majorityOfSomeRing(answer -> !counts(made, answer))) {
            if (made.isPlain()
                    && (isDead(made) || !mesh.keeps(Rule.STAMP_AGAIN_ONLY_IF_DEAD))
                    && ++ballots <= BALLOTS_MAX) {
                overtakable = true;
                writePlainly();
            } else {
                goOnAfter(made);
            }
        }
    }

    /** A newer plain write that came while this one was under way hides it: this one took effect just before. */
    private boolean counts(Proposal made, Answer answer) {
        return answer.taken()
                || (made.isPlain()
                        && answer.isOlder()
                        && (overtakable || !mesh.keeps(Rule.OVERTAKEN_ONLY_FROM_ABOVE))
                        && (mesh.isPlain(answer.cell().version()) || !mesh.keeps(Rule.OVERTAKEN_ONLY_BY_PLAIN_WRITES)));
    }

    /** Whether nobody has read a plain write or built on it, and nobody will. */
    private boolean isDead(Proposal made) {
        Version version = made.cell().version();
        return made.votes().phase().majority(replica -> {
            Answer answer = made.votes().answerOf(replica);
            if (answer == null || !answer.isOlder()) {
                return false;
            }
            return made.votes().isRefusedBy(replica)
                    && answer.votes().covers(version)
                    && !answer.votes().has(version);
        });
    }

    /** Goes on after a proposal that some replicas may have voted for, although no majority did. */
    private void goOnAfter(Proposal made) {
        if (made.ringState() != coordinator.ringState() && !mesh.keeps(Rule.NEW_BALLOT_FOR_NEW_STATE)) {
            vote(made.cell(), made.result(), coordinator.ringState());
        } else {
            inDoubt.put(made.cell().version(), made);
            prepare();
        }
    }

    /**
     * Does something about replicas that are silent: asks them again, or all of them anew where nothing is in doubt.
     */
    void onSilence() {
        Request request = round.request();
        Proposal made = proposal;
        if (request.kind() == Exchange.Kind.READ) {
            read();
        } else if (kind == Kind.SET_AT_ONE) {
            writeAtOne();
        } else if (request.kind() == Exchange.Kind.PREPARE) {
            prepare();
        } else if (request.ringState() == coordinator.ringState()) {
            mesh.askAgain(round);
        } else if (made == null) {
            prepare();
        } else {
            goOnAfter(made);
        }
    }

    /** Ends without a result: the time is over, or the member's process ended. */
    void giveUp() {
        end(changedSomething ? Outcome.UNKNOWN : Outcome.NOT_APPLIED);
    }

    private void returns(Cell decidedCell, String returned) {
        decided = decidedCell;
        result = returned;
        end(Outcome.RETURNED);
        end = mesh.nextMoment();
        for (Operation earlier = superseded; earlier != null; earlier = earlier.superseded) {
            earlier.outcome = Outcome.RETURNED;
            earlier.end = end;
        }
        follower.accept(this);
    }

    private void end(Outcome how) {
        Invariants.check(isRunning(), "an operation ends once");
        outcome = how;
        round.close();
        mesh.ended(this);
        mesh.tell("%s", this);
    }

    private void ask(Request request, Consumer<Exchange> next) {
        round.close();
        round = mesh.ask(coordinator, mesh.ring().phase(request.ringState()).replicas(), request, next);
    }

    Kind kind() {
        return kind;
    }

    Replica coordinator() {
        return coordinator;
    }

    boolean isRunning() {
        return outcome == Outcome.RUNNING;
    }

    Outcome outcome() {
        return outcome;
    }

    /** What this operation writes: no other one writes the same letter. */
    String letter() {
        return letter;
    }

    /** The value that the operation returned. */
    String result() {
        return result;
    }

    /** What was decided when the operation returned. */
    Cell decided() {
        return decided;
    }

    /** When a write at level ONE got each of its ballots. */
    List<Long> stampedAt() {
        return stampedAt;
    }

    long begin() {
        return begin;
    }

    /** When the operation returned; never if it did not. */
    long end() {
        return end;
    }

    @Override
    public String toString() {
        return kind + " " + letter + (outcome == Outcome.RETURNED ? " returned '" + result + "'" : " " + outcome);
    }
}
