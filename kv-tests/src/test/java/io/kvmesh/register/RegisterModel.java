package io.kvmesh.register;

import io.kvmesh.register.Operation.Kind;
import io.kvmesh.register.Operation.Outcome;
import io.kvmesh.testkit.history.LinearizabilitySearch;
import io.kvmesh.testkit.history.Linearization;
import io.kvmesh.testkit.history.Linearization.Verdict;
import io.kvmesh.testkit.history.SequentialModel;
import io.kvmesh.testkit.history.TimedCall;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import org.jspecify.annotations.Nullable;

/**
 * One run of the model: what happens next, and whether the calls were right. Confined to one thread; the same seed
 * gives the same run.
 *
 * <ol>
 *   <li>The seed chooses a {@link Menu} of faults. Each step is one event, drawn by the weights of the menu: most
 *       deliver a message, whichever.
 *   <li>Up to four calls run at a time. When all have ended the faults end, and three more calls follow one another.
 *   <li>An order of all calls is looked for in which each returns what it would return alone. Calls with an unknown
 *       outcome may be in it or not, and calls that say that nothing was applied are not.
 * </ol>
 */
final class RegisterModel {
    private static final int FAULTY_STEPS_MAX = 4_000;
    private static final int QUIET_STEPS_MAX = 6_000;
    private static final int LAST_CALLS = 3;
    private static final int CALLS_AT_A_TIME = 4;
    private static final long STATES_MAX = 1_000_000;

    /** How far clocks are apart that are right. */
    private static final int CLOCK_ERROR = 40;

    /** What can happen next, and how often it does in a thousand steps or so. */
    private enum Event {
        DELIVER(700),
        CALL(60),
        SILENCE(30),
        CATCH_UP(40),
        RING(40),
        COMPARE(30),
        RESTART(30),
        CUT(25),
        SYNC(20),
        CRASH(10),
        POWER_LOSS(5),
        RESTORE(1),
        BACKUP(10),
        HINT(10),
        FORGET(10),
        CLOCK(5),
        HOUR(0);

        private final int weight;

        Event(int weight) {
            this.weight = weight;
        }
    }

    /** Which calls are made, and which events come more often. */
    enum Menu {
        MIXED(7, 5, 2),
        RING(7, 5, 2),
        POWER(7, 5, 2),
        COPIES(7, 5, 2),
        READS(9, 4, 0),
        LATE_VOTES(9, 4, 0),
        PLAIN_WRITES(7, 2, 3),
        RIVAL_WRITES(10, 1, 6),
        WRITES_AT_ONE(7, 4, 3),
        WRONG_CLOCKS(7, 4, 2);

        private final int calls;
        private final int appendsOfTen;
        private final int setsOfTen;

        Menu(int calls, int appendsOfTen, int setsOfTen) {
            this.calls = calls;
            this.appendsOfTen = appendsOfTen;
            this.setsOfTen = setsOfTen;
        }

        /** All events, each as often as it is likely. */
        private List<Event> deck() {
            List<Event> deck = new ArrayList<>();
            for (Event event : Event.values()) {
                deck.addAll(Collections.nCopies(isFrequent(event) ? 3 * event.weight + 15 : event.weight, event));
            }
            return deck;
        }

        private boolean isFrequent(Event event) {
            return switch (this) {
                case MIXED, WRITES_AT_ONE -> false;
                case RIVAL_WRITES -> event == Event.CALL || event == Event.CLOCK || event == Event.HINT;
                case WRONG_CLOCKS -> event == Event.HOUR || event == Event.CRASH;
                case RING, READS, PLAIN_WRITES -> event == Event.RING;
                case POWER -> event == Event.CATCH_UP || event == Event.POWER_LOSS || event == Event.RESTORE;
                case COPIES -> event == Event.COMPARE || event == Event.HINT;
                case LATE_VOTES -> event == Event.RING || event == Event.HINT || event == Event.CLOCK;
            };
        }
    }

    /**
     * What came of a run.
     *
     * @param ended whether all calls ended after the faults did
     * @param order an order of the calls that explains what they returned, or the longest beginning of one
     */
    record Result(boolean ended, Linearization<Call> order) {
        boolean isRight() {
            return ended && order.verdict() == Verdict.LINEARIZABLE;
        }
    }

    /** A call and what it returned; null if that is unknown. */
    record Call(Kind kind, String letter, @Nullable String result) {}

    /** What calls do to the value, one after the other. Stateless. */
    private static final class Value implements SequentialModel<String, Call> {
        @Override
        public String initial() {
            return "";
        }

        @Override
        public List<String> step(String state, Call call) {
            String next = switch (call.kind()) {
                case APPEND -> state + call.letter();
                case SET, SET_AT_ONE -> call.letter();
                case GET, SETTLE -> state;
            };
            boolean fits = call.kind() == Kind.SET || call.result() == null || next.equals(call.result());
            return fits ? List.of(next) : List.of();
        }
    }

    private final SplittableRandom random;
    private final Menu menu;
    private final List<Event> deck;
    private final Mesh mesh;
    private final RingChange ringChange;
    private final Transfers transfers;
    private final List<Operation> calls = new ArrayList<>();

    private RegisterModel(long seed, @Nullable Menu menu, Set<Rule> leftOut, @Nullable List<String> story) {
        this.random = new SplittableRandom(seed);
        this.menu = menu == null ? Menu.values()[random.nextInt(Menu.values().length)] : menu;
        this.deck = this.menu.deck();
        this.mesh = new Mesh(random, leftOut, story);
        this.ringChange = new RingChange(mesh);
        this.transfers = new Transfers(mesh);
    }

    /**
     * Makes a run.
     *
     * @param menu null for the one that the seed chooses
     * @param story takes what happens, a line each; null if nobody reads it
     */
    static Result run(long seed, @Nullable Menu menu, Set<Rule> leftOut, @Nullable List<String> story) {
        RegisterModel model = new RegisterModel(seed, menu, leftOut, story);
        boolean ended = model.play();
        return new Result(ended, model.judge());
    }

    /** Plays the faults and then the end. Returns whether all calls ended that were made. */
    private boolean play() {
        mesh.tell("faults: %s", menu);
        setClocks();
        for (int step = 0; step < FAULTY_STEPS_MAX && (calls.size() < menu.calls || callsRun()); step++) {
            mesh.passTime(random.nextInt(3));
            happen(mesh.any(deck));
        }
        endFaults();
        int lastCalls = 0;
        for (int step = 0; step < QUIET_STEPS_MAX; step++) {
            if (mesh.operations().isEmpty() && mesh.replicas().stream().allMatch(Replica::isServing)) {
                if (lastCalls == LAST_CALLS) {
                    return true;
                }
                lastCalls++;
                call(lastCalls == 2 ? Kind.APPEND : Kind.GET, mesh.any(mesh.replicas()));
            }
            mesh.passTime(random.nextInt(3));
            happenQuietly(mesh.any(deck));
        }
        return false;
    }

    private boolean callsRun() {
        return mesh.operations().stream().anyMatch(operation -> operation.kind() != Kind.SETTLE);
    }

    private void happen(Event event) {
        Replica member = mesh.any(mesh.replicas());
        switch (event) {
            case CALL -> {
                if (calls.size() < menu.calls && mesh.operations().size() < CALLS_AT_A_TIME && member.isUp()) {
                    call(nextKind(), member);
                }
            }
            case CUT -> cut();
            case CRASH, POWER_LOSS, RESTORE -> stop(member, event);
            case CLOCK ->
                member.clock().setError(mesh.oneIn(3) ? random.nextInt(400) - 300 : random.nextInt(CLOCK_ERROR));
            case HOUR -> setClocksAnHourOff();
            case DELIVER -> mesh.deliver(true);
            default -> happenQuietly(event);
        }
    }

    /** What happens without faults, too. */
    private void happenQuietly(Event event) {
        Replica member = mesh.any(mesh.replicas());
        switch (event) {
            case DELIVER -> mesh.deliver(false);
            case SILENCE -> {
                if (!mesh.operations().isEmpty()) {
                    Operation operation = mesh.any(mesh.operations());
                    if (mesh.oneIn(40)) {
                        operation.giveUp();
                    } else {
                        operation.onSilence();
                    }
                }
            }
            case CATCH_UP -> mesh.replicas().forEach(transfers::catchUp);
            case RING -> {
                ringChange.agree();
                ringChange.learn(member);
                ringChange.fetch();
            }
            case COMPARE -> transfers.compare();
            case HINT -> transfers.deliverHint();
            case SYNC -> member.sync();
            case FORGET -> member.forget();
            case BACKUP -> {
                if (member.isServing()) {
                    member.takeBackup();
                }
            }
            case RESTART -> {
                if (!member.isUp()) {
                    restart(member);
                }
            }
            default -> {}
        }
    }

    /** Sets some clocks an hour ahead, or right again. */
    private void setClocksAnHourOff() {
        boolean ahead = mesh.oneIn(2);
        for (Replica member : mesh.replicas()) {
            if (!mesh.oneIn(3)) {
                if (ahead) {
                    member.clock().setAnHourAhead();
                } else {
                    member.clock().setRight();
                }
                mesh.tell("the clock of %s is %s", member, ahead ? "an hour ahead" : "right");
            }
        }
    }

    /** Heals the network, or cuts one member off, or two. */
    private void cut() {
        int one = 1 << random.nextInt(Ring.MEMBERS);
        int other = mesh.oneIn(4) ? 1 << random.nextInt(Ring.MEMBERS) : 0;
        mesh.cut(mesh.oneIn(3) ? 0 : one | other);
    }

    private Kind nextKind() {
        int drawn = random.nextInt(10);
        if (drawn < menu.appendsOfTen) {
            return Kind.APPEND;
        }
        Kind set = menu == Menu.WRITES_AT_ONE ? Kind.SET_AT_ONE : Kind.SET;
        return drawn < menu.appendsOfTen + menu.setsOfTen ? set : Kind.GET;
    }

    private void call(Kind kind, Replica member) {
        calls.add(mesh.start(kind, member, returned -> {}));
    }

    /** Stops a member. Only one at a time may have lost what it acknowledged. */
    private void stop(Replica member, Event how) {
        boolean allServe = mesh.replicas().stream().allMatch(Replica::isServing);
        boolean mayStop = allServe || (how == Event.CRASH && mesh.oneIn(6));
        // A backup of D may be older than what D has fetched since.
        boolean hasBackup = how != Event.RESTORE || member.id() != Ring.D;
        if (!member.isServing() || !mayStop || !hasBackup) {
            return;
        }
        mesh.tell("%s: %s", member, how);
        member.crash();
        mesh.endOperationsOf(member);
        switch (how) {
            case POWER_LOSS -> member.losePower();
            case RESTORE -> member.restoreBackup();
            default -> {
                if (mesh.oneIn(2)) {
                    restart(member);
                }
            }
        }
    }

    private void restart(Replica member) {
        member.restart();
        mesh.tell("%s starts again with %s", member, member.cell());
    }

    private void setClocks() {
        mesh.replicas().forEach(member -> member.clock().setError(random.nextInt(CLOCK_ERROR)));
    }

    private void endFaults() {
        mesh.tell("the faults end");
        mesh.cut(0);
        mesh.replicas().forEach(member -> member.clock().setRight());
        setClocks();
        mesh.replicas().stream().filter(member -> !member.isUp()).forEach(this::restart);
    }

    private Linearization<Call> judge() {
        List<TimedCall<Call>> timed = new ArrayList<>();
        for (Operation call : calls) {
            String line = call.toString();
            if (call.kind() == Kind.SET_AT_ONE) {
                // Whatever it returned: each of its stamps is a write that may take effect at any time, or never.
                Call write = new Call(call.kind(), call.letter(), null);
                call.stampedAt().forEach(moment -> timed.add(TimedCall.ofUnknownOutcome(write, moment, line)));
            } else if (call.outcome() == Outcome.RETURNED) {
                Call made = new Call(call.kind(), call.letter(), call.kind() == Kind.SET ? null : call.result());
                timed.add(TimedCall.returned(made, call.begin(), call.end(), line));
            } else if (call.outcome() == Outcome.UNKNOWN) {
                timed.add(TimedCall.ofUnknownOutcome(new Call(call.kind(), call.letter(), null), call.begin(), line));
            }
        }
        return LinearizabilitySearch.run(new Value(), timed, STATES_MAX);
    }
}
