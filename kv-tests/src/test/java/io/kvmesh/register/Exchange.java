package io.kvmesh.register;

import java.util.List;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * One request to several replicas, and what they have answered so far. Whoever asked is told of each answer, until
 * the exchange is closed or the member that asked is started anew. Confined to one thread.
 */
final class Exchange {
    /** What a replica can be asked; {@link Replica} says what it answers. */
    enum Kind {
        READ,
        PREPARE,
        VOTE,
        FENCE,
        PAGE
    }

    /** From what a ballot has its stamp. */
    enum Stamped {
        /** From the clock of a member, which may be wrong. */
        BY_CLOCK,
        /** It is that of a version that some replica named, or just above it. */
        BY_VERSION
    }

    /**
     * A request. Immutable.
     *
     * @param ringState the state of the ring by which the replicas were chosen
     * @param version the ballot, or the horizon of whoever asks for a fence
     * @param cell what is proposed
     * @param stamped from what the ballot has its stamp
     */
    record Request(Kind kind, int ringState, Version version, Cell cell, Stamped stamped) {
        static Request read(int ringState) {
            return new Request(Kind.READ, ringState, Version.NONE, Cell.ABSENT, Stamped.BY_CLOCK);
        }

        static Request prepare(int ringState, Version ballot, Stamped stamped) {
            return new Request(Kind.PREPARE, ringState, ballot, Cell.ABSENT, stamped);
        }

        static Request vote(int ringState, Cell proposal, Stamped stamped) {
            return new Request(Kind.VOTE, ringState, proposal.version(), proposal, stamped);
        }

        static Request fence(int ringState, Version horizon) {
            return new Request(Kind.FENCE, ringState, horizon, Cell.ABSENT, Stamped.BY_CLOCK);
        }

        static Request page(int ringState) {
            return new Request(Kind.PAGE, ringState, Version.NONE, Cell.ABSENT, Stamped.BY_CLOCK);
        }

        @Override
        public String toString() {
            return kind + (version.equals(Version.NONE) ? "" : " " + version)
                    + (kind == Kind.VOTE ? " for '" + cell.value() + "'" : "") + " by state " + ringState;
        }
    }

    /**
     * An answer. Immutable.
     *
     * @param taken whether the replica did what it was asked
     * @param cell what it has; nothing if it refused, unless only this cell speaks against a plain write
     * @param greatest if it refused, the greatest version that forbids the ballot
     * @param votes what it remembers of its votes
     * @param horizon the horizon on its disk; only in a page
     */
    record Answer(boolean taken, Cell cell, Version greatest, Votes votes, long horizon) {
        /** The answer of a replica that says nothing about the key. */
        static final Answer REFUSED = refused(Version.NONE, Votes.UNTOLD);

        static Answer refused(Version greatest, Votes votes) {
            return new Answer(false, Cell.ABSENT, greatest, votes, 0);
        }

        /** The gate admits a plain write, but the replica has this newer cell. */
        static Answer older(Cell newer, Votes votes) {
            return new Answer(false, newer, newer.version(), votes, 0);
        }

        boolean isOlder() {
            return !taken && !cell.version().equals(Version.NONE);
        }

        static Answer taken(Cell cell, Votes votes) {
            return new Answer(true, cell, Version.NONE, votes, 0);
        }

        /** Whether the replica names this version as its own. */
        boolean names(Version version) {
            return taken && cell.version().equals(version);
        }

        @Override
        public String toString() {
            return taken ? "yes, has " + cell : "no" + (greatest.equals(Version.NONE) ? "" : ", for " + greatest);
        }
    }

    private final Replica asking;
    private final int generation;
    private final Request request;
    private final Ring.Phase phase;
    private final Consumer<Exchange> listener;
    private final @Nullable Answer[] answers = new @Nullable Answer[Ring.MEMBERS];
    private boolean closed;

    /** Whether the request was sent more than once. */
    private boolean repeated;

    Exchange(Replica asking, Request request, Ring.Phase phase, Consumer<Exchange> listener) {
        this.asking = asking;
        this.generation = asking.generation();
        this.request = request;
        this.phase = phase;
        this.listener = listener;
    }

    Replica asking() {
        return asking;
    }

    Request request() {
        return request;
    }

    Ring.Phase phase() {
        return phase;
    }

    void repeat() {
        repeated = true;
    }

    /** Whether a replica said yes to this request. */
    boolean isTakenBy(int replica) {
        Answer answer = answers[replica];
        return answer != null && answer.taken();
    }

    /** Whether a replica said no when the request came for the first time: it never did what it was asked. */
    boolean isRefusedBy(int replica) {
        Answer answer = answers[replica];
        return answer != null && !answer.taken() && !repeated;
    }

    boolean isOpen() {
        return !closed && asking.isUp() && asking.generation() == generation;
    }

    void close() {
        closed = true;
    }

    /** Takes an answer. One that says yes stands; one that says no may be followed by a better one. */
    void take(int replica, Answer answer) {
        Answer before = answers[replica];
        if (isOpen() && (before == null || (!before.taken() && answer.taken()))) {
            answers[replica] = answer;
            asking.clock().observe(answer.greatest());
            listener.accept(this);
        }
    }

    @Nullable
    Answer answerOf(int replica) {
        return answers[replica];
    }

    /** Whether a majority of the replicas answered so: of each ring, while there are two. */
    boolean majority(Predicate<Answer> condition) {
        return phase.majority(replica -> {
            Answer answer = answers[replica];
            return answer != null && condition.test(answer);
        });
    }

    /** Whether any replica answered so. */
    boolean any(Predicate<Answer> condition) {
        return phase.replicas().stream().anyMatch(replica -> {
            Answer answer = answers[replica];
            return answer != null && condition.test(answer);
        });
    }

    /** Whether a majority of the replicas answered so: of one ring at least, while there are two. */
    boolean majorityOfSomeRing(Predicate<Answer> condition) {
        return phase.majorityOfSomeRing(replica -> {
            Answer answer = answers[replica];
            return answer != null && condition.test(answer);
        });
    }

    /** Whether so many refused that the others are no majority any more. */
    boolean isRefused() {
        return majorityOfSomeRing(answer -> !answer.taken());
    }

    boolean isComplete() {
        return all(phase.replicas(), answer -> true);
    }

    /** Whether all these replicas answered so. */
    boolean all(List<Integer> replicas, Predicate<Answer> condition) {
        for (int replica : replicas) {
            Answer answer = answers[replica];
            if (answer == null || !condition.test(answer)) {
                return false;
            }
        }
        return true;
    }

    List<Integer> replicas() {
        return phase.replicas();
    }

    /** The newest cell in the answers. */
    Cell newest() {
        Cell newest = Cell.ABSENT;
        for (Answer answer : answers) {
            if (answer != null && answer.cell().version().isAbove(newest.version())) {
                newest = answer.cell();
            }
        }
        return newest;
    }

    /** The greatest version that an answer names. */
    Version greatest() {
        Version greatest = newest().version();
        for (Answer answer : answers) {
            greatest = answer == null ? greatest : Version.max(greatest, answer.greatest());
        }
        return greatest;
    }

    /** The greatest horizon in the pages that were answered. */
    long greatestHorizon() {
        long greatest = 0;
        for (Answer answer : answers) {
            greatest = answer == null ? greatest : Math.max(greatest, answer.horizon());
        }
        return greatest;
    }

    /** Whether a majority names the newest cell alike: then it is decided. */
    boolean isAgreed() {
        Version newest = newest().version();
        return majority(answer -> answer.names(newest));
    }

    /** Whether a majority of the one ring that has fetched everything names the newest cell alike. */
    boolean isAgreedInReadRing() {
        Version newest = newest().version();
        return phase.majorityOfReadRing(replica -> {
            Answer answer = answers[replica];
            return answer != null && answer.names(newest);
        });
    }
}
