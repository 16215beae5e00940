package io.kvmesh.register;

import io.kvmesh.register.Exchange.Answer;
import io.kvmesh.register.Exchange.Request;
import io.kvmesh.register.Exchange.Stamped;
import java.util.HashSet;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * What one member knows of the key, and what it answers. Confined to one thread.
 *
 * <p>On its disk lie the cell and the <i>horizon</i> of its {@link MemberClock}. In memory it has the <i>floor</i>,
 * and, for a key on which somebody proposed of late, the greatest ballot that it promised and the {@link Votes} that it
 * gave. It forgets these at any time: then the promise becomes the floor.
 *
 * <p>A plain write that its own coordinator brings leaves no trace but the cell, unless such a memory is there. So most
 * writes cost nothing but the write.
 *
 * <ol>
 *   <li>It promises nothing and votes for nothing above the horizon. Before it does, it syncs a higher one.
 *   <li>It answers only requests by the state of the ring that it knows, and nothing while it catches up.
 *   <li>It refuses a ballot that lies too far ahead of its clock, if another clock gave the stamp. One that is just
 *       above a version from the future may lie anywhere.
 *   <li><b>Prepare.</b> It promises a ballot that is above its cell and its floor and not below its promise, and
 *       tells its cell.
 *   <li><b>Vote.</b> The same gate: it stores a proposal that is above its cell and its floor and not below its
 *       promise. It acknowledges the cell that it has once more, and none that was replaced.
 *   <li>A refusal names the greatest of cell, floor and promise. Every answer tells the votes that it remembers.
 *   <li><b>Fence.</b> It raises its floor to the horizon of a replica that lost power, and then tells its cell.
 *   <li><b>Restart.</b> Promises are forgotten, so the horizon becomes the floor. A replica that lost power has lost
 *       votes as well, and catches up before it serves.
 * </ol>
 */
final class Replica {
    private enum Life {
        SERVING,
        CATCHING_UP,
        DOWN
    }

    private final int id;
    private final Mesh mesh;
    private final MemberClock clock;

    private Cell syncedCell = Cell.ABSENT;
    private Cell backup = Cell.ABSENT;

    private Cell cell = Cell.ABSENT;
    private Version promise = Version.NONE;
    private Version floor = Version.NONE;
    private Votes votes = Votes.NONE;
    private final Set<Version> votedByThisState = new HashSet<>();

    /** Whether there is a memory for the key. */
    private boolean isWatched;

    private int ringState;
    private int generation;
    private Life life = Life.SERVING;

    Replica(int id, Mesh mesh) {
        this.id = id;
        this.mesh = mesh;
        this.clock = new MemberClock(id, mesh);
    }

    static String name(int id) {
        return String.valueOf((char) ('A' + id));
    }

    int id() {
        return id;
    }

    Cell cell() {
        return cell;
    }

    /** The clock of the member. */
    MemberClock clock() {
        return clock;
    }

    /** The state of the ring that this member knows. */
    int ringState() {
        return ringState;
    }

    /** How often it was started. */
    int generation() {
        return generation;
    }

    boolean isUp() {
        return life != Life.DOWN;
    }

    boolean isServing() {
        return life == Life.SERVING;
    }

    boolean isCatchingUp() {
        return life == Life.CATCHING_UP;
    }

    /** Answers a request; null if nobody is there to answer. */
    @Nullable
    Answer answer(Request request) {
        if (life == Life.DOWN) {
            return null;
        }
        if (life == Life.CATCHING_UP || !isByKnownState(request)) {
            return Answer.REFUSED;
        }
        return switch (request.kind()) {
            case READ -> Answer.taken(cell, votes);
            case PREPARE -> prepare(request.version(), request.stamped());
            case VOTE -> vote(request.cell(), request.stamped());
            case FENCE -> fence(request.version());
            case PAGE -> page();
        };
    }

    private boolean isByKnownState(Request request) {
        if (request.kind() == Exchange.Kind.PAGE) {
            // All writes that were accepted under older states are in the page.
            return ringState >= request.ringState();
        }
        return ringState == request.ringState() || !mesh.keeps(Rule.PRESENT_STATE);
    }

    private Answer prepare(Version ballot, Stamped stamped) {
        if (isFromWrongClock(ballot, stamped)) {
            return Answer.REFUSED;
        }
        clock.observe(ballot);
        if (!ballot.isAbove(cell.version()) || !isAllowed(ballot)) {
            return Answer.refused(greatest(), votes);
        }
        // Cover it before the promise is made: a restart forgets the promise, and only the horizon becomes the floor.
        cover(ballot);
        watch();
        if (mesh.keeps(Rule.PROMISES)) {
            promise = ballot;
        }
        return Answer.taken(cell, votes);
    }

    /** Takes a vote, whoever brings it: a coordinator, a hint, or a comparison of replicas. */
    Answer vote(Cell proposal, Stamped stamped) {
        Version ballot = proposal.version();
        if (isFromWrongClock(ballot, stamped)) {
            return Answer.REFUSED;
        }
        clock.observe(ballot);
        if (isAcknowledged(proposal)) {
            return Answer.taken(cell, votes);
        } else if (!ballot.isAbove(cell.version()) && proposal.base().equals(Cell.PLAIN) && passesGate(proposal)) {
            return Answer.older(cell, votes);
        } else if (!ballot.isAbove(cell.version()) || !passesGate(proposal)) {
            return Answer.refused(greatest(), votes);
        }
        copy(proposal);
        votedByThisState.add(ballot);
        return Answer.taken(cell, votes);
    }

    /**
     * Whether a vote for this ballot stands already. One that was replaced does not, unless others brought a plain
     * write before its coordinator did, by the same state of the ring.
     */
    private boolean isAcknowledged(Cell proposal) {
        Version ballot = proposal.version();
        return ballot.equals(cell.version())
                || (proposal.base().equals(Cell.PLAIN) && votedByThisState.contains(ballot))
                || (votes.has(ballot) && !mesh.keeps(Rule.REPLACED_VOTES_ARE_REFUSED));
    }

    private boolean passesGate(Cell proposal) {
        boolean isPlain = proposal.base().equals(Cell.PLAIN);
        boolean hasGate = mesh.keeps(Rule.GATE) && (!isPlain || mesh.keeps(Rule.PLAIN_WRITES_ASK_THE_GATE));
        return !hasGate || isAllowed(proposal.version());
    }

    /** Stores a cell without asking the gate, if it is newer. Only what is decided may come this way. */
    void copy(Cell decided) {
        if (decided.version().isAbove(cell.version())) {
            cover(decided.version());
            if (isWatched || !decided.base().equals(Cell.PLAIN)) {
                watch();
                votes = votes.and(decided);
            }
            cell = decided.withoutBase();
            mesh.tell("    %s stores %s", this, decided);
        }
    }

    /**
     * Begins a memory. If the present cell were no plain write, or of an earlier life, there would be one, or a gap.
     */
    private void watch() {
        if (!isWatched) {
            isWatched = true;
            if (!cell.version().equals(Version.NONE)) {
                boolean isPlain = votes.covers(cell.version());
                votes = votes.and(isPlain ? cell.plain() : cell.withoutBase());
            }
        }
    }

    /** Makes room for the memories of other keys. */
    void forget() {
        if (isWatched) {
            isWatched = false;
            floor = Version.max(floor, promise);
            votes = votes.forget();
            promise = Version.NONE;
        }
    }

    private Answer fence(Version lostHorizon) {
        cover(lostHorizon);
        if (mesh.keeps(Rule.FENCE_BEFORE_LIST)) {
            floor = Version.max(floor, lostHorizon);
        }
        return Answer.taken(cell, votes);
    }

    private Answer page() {
        sync();
        return new Answer(true, cell, Version.NONE, votes, clock.horizon());
    }

    private boolean isAllowed(Version ballot) {
        return ballot.isAbove(floor) && !promise.isAbove(ballot);
    }

    private Version greatest() {
        return Version.max(cell.version(), Version.max(promise, floor));
    }

    /**
     * Whether a clock gave a stamp that lies too far ahead. One above a version that a replica named may lie
     * anywhere, or else a key that was written while clocks were wrong could not be written any more once they are
     * right.
     */
    private boolean isFromWrongClock(Version ballot, Stamped stamped) {
        boolean isLimited = stamped == Stamped.BY_CLOCK || !mesh.keeps(Rule.ONLY_CLOCKS_ARE_LIMITED);
        return isLimited && clock.isTooFarAhead(ballot);
    }

    /** The next ballot of this member by its clock. */
    Version nextBallot() {
        Version ballot = clock.next();
        cover(ballot);
        return ballot;
    }

    /** The next ballot of this member above a version that lies too far ahead for its clock. */
    Version nextBallotAbove(Version met) {
        Version ballot = clock.nextAbove(met);
        cover(ballot);
        return ballot;
    }

    /** Syncs what was written, and a new horizon with it. */
    void sync() {
        syncedCell = cell;
        clock.cover(0);
    }

    private void cover(Version version) {
        if (!clock.isCovered(version)) {
            syncedCell = cell;
            clock.cover(version.stamp());
        }
    }

    /** The process ends. What it wrote is in the operating system's hands. */
    void crash() {
        life = Life.DOWN;
    }

    void restart() {
        start(cell);
    }

    /** The machine loses power, and what was not synced with it, and is started again. */
    void losePower() {
        start(syncedCell);
        awaitCatchUp();
    }

    void takeBackup() {
        backup = cell;
    }

    /** Starts from the backup. */
    void restoreBackup() {
        long latestClock = 0;
        long greatestHorizon = 0;
        for (Replica other : mesh.replicas()) {
            if (other != this) {
                latestClock = Math.max(latestClock, other.clock.now());
                greatestHorizon = Math.max(greatestHorizon, other.clock.horizon());
            }
        }
        clock.restore(latestClock, greatestHorizon);
        start(backup);
        awaitCatchUp();
    }

    private void start(Cell onDisk) {
        generation++;
        votedByThisState.clear();
        life = Life.SERVING;
        cell = onDisk.withoutBase();
        syncedCell = cell;
        isWatched = false;
        votes = Votes.upTo(clock.horizon());
        promise = Version.NONE;
        floor = mesh.keeps(Rule.HORIZON_IS_FLOOR) ? Version.upTo(clock.horizon()) : Version.NONE;
        clock.restart();
    }

    private void awaitCatchUp() {
        life = mesh.keeps(Rule.CATCH_UP) ? Life.CATCHING_UP : Life.SERVING;
    }

    /** Serves again, with what was decided while it could not tell. */
    void caughtUp(Cell decided) {
        copy(decided.withoutBase());
        sync();
        life = Life.SERVING;
    }

    void learnNextRingState() {
        ringState++;
        votedByThisState.clear();
    }

    /** Becomes a new replica of the key: what it had of it from earlier changes of the ring is dropped. */
    void beginToFetch() {
        cell = Cell.ABSENT;
        syncedCell = cell;
        isWatched = false;
        votes = Votes.upTo(clock.horizon());
        floor = Version.max(floor, Version.upTo(clock.horizon()));
    }

    /** Takes over the horizon of the replicas from which it fetches: it must not promise what their promises forbid. */
    void inheritFloor(long sourceHorizon) {
        if (mesh.keeps(Rule.SOURCE_HORIZON_IS_FLOOR)) {
            Version inherited = Version.upTo(sourceHorizon);
            cover(inherited);
            floor = Version.max(floor, inherited);
        }
    }

    @Override
    public String toString() {
        return name(id);
    }
}
