package io.kvmesh.register;

import io.kvmesh.register.Exchange.Answer;
import io.kvmesh.register.Exchange.Request;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The four members, the messages under way between them, and the operations that run. Nothing moves by itself:
 * {@link RegisterModel} says what happens next. Confined to one thread.
 */
final class Mesh {
    private final Set<Rule> leftOut;
    private final @Nullable List<String> story;
    private final SplittableRandom random;
    private final Ring ring = new Ring();
    private final List<Replica> replicas = new ArrayList<>();
    private final List<Message> messages = new ArrayList<>();
    private final List<Operation> operations = new ArrayList<>();
    private final List<Cell> proposals = new ArrayList<>();
    /** Stands for the last bit of a stamp, by which the library tells them. */
    private final Set<Version> plainVersions = new HashSet<>();

    private int callsStarted;
    private long time = 100;

    /** Those of the members that a cut divides from the others, each with its bit. */
    private int cutOff;

    /** A request on its way to a replica, or the answer on its way back. */
    private record Message(
            Exchange exchange, int replica, @Nullable Answer answer) {
        @Override
        public String toString() {
            return exchange.asking() + (answer == null ? " -> " : " <- ") + Replica.name(replica) + ": "
                    + exchange.request() + (answer == null ? "" : ": " + answer);
        }
    }

    /** @param story takes what happens, a line each; null if nobody reads it */
    Mesh(SplittableRandom random, Set<Rule> leftOut, @Nullable List<String> story) {
        this.random = random;
        this.leftOut = leftOut;
        this.story = story;
        for (int id = 0; id < Ring.MEMBERS; id++) {
            replicas.add(new Replica(id, this));
        }
    }

    boolean keeps(Rule rule) {
        return !leftOut.contains(rule);
    }

    /** Tells a line of the story. */
    void tell(String format, Object... arguments) {
        if (story != null) {
            story.add(time + " " + String.format(Locale.ROOT, format, arguments));
        }
    }

    SplittableRandom random() {
        return random;
    }

    /** True once in so many times. */
    boolean oneIn(int times) {
        return random.nextInt(times) == 0;
    }

    <T> T any(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    Ring ring() {
        return ring;
    }

    List<Replica> replicas() {
        return replicas;
    }

    Replica replica(int id) {
        return replicas.get(id);
    }

    long time() {
        return time;
    }

    void passTime(long ticks) {
        time += ticks;
    }

    /** A moment that belongs to one event alone, so that calls have an order where one began after another ended. */
    long nextMoment() {
        return ++time;
    }

    /** All proposals that were made so far: a hint may bring each of them once more. */
    List<Cell> proposals() {
        return proposals;
    }

    /** Whether a version is that of a plain write. */
    boolean isPlain(Version version) {
        return plainVersions.contains(version);
    }

    /** Asks these replicas. The listener hears of each answer. */
    Exchange ask(Replica asking, List<Integer> targets, Request request, Consumer<Exchange> listener) {
        Exchange exchange = new Exchange(asking, request, ring.phase(request.ringState()), listener);
        if (request.kind() == Exchange.Kind.VOTE) {
            proposals.add(request.cell().withoutBase());
            if (request.cell().base().equals(Cell.PLAIN)) {
                plainVersions.add(request.version());
            }
        }
        for (int target : targets) {
            messages.add(new Message(exchange, target, null));
        }
        return exchange;
    }

    /** Sends the request once more to those that are silent. */
    void askAgain(Exchange exchange) {
        exchange.repeat();
        for (int target : ring.phase(exchange.request().ringState()).replicas()) {
            if (exchange.answerOf(target) == null) {
                messages.add(new Message(exchange, target, null));
            }
        }
    }

    /** Delivers one of the messages under way. With faults it may be lost, or stay to be delivered once more. */
    void deliver(boolean withFaults) {
        if (messages.isEmpty()) {
            return;
        }
        int index = random.nextInt(messages.size());
        Message message = messages.get(index);
        if (isCutOff(message.replica()) != isCutOff(message.exchange().asking().id())) {
            return;
        }
        int fault = withFaults ? random.nextInt(60) : -1;
        // A connection repeats no vote by itself; whoever asks again knows that.
        boolean isVote =
                message.answer() == null && message.exchange().request().kind() == Exchange.Kind.VOTE;
        if (fault != 0 || isVote) {
            messages.set(index, messages.get(messages.size() - 1));
            messages.remove(messages.size() - 1);
        }
        if (fault == 1 || fault == 2) {
            tell("lost: %s", message);
            return;
        }
        tell("%s", message);
        Answer answer = message.answer();
        if (answer != null) {
            message.exchange().take(message.replica(), answer);
            return;
        }
        answer = replica(message.replica()).answer(message.exchange().request());
        if (answer != null) {
            messages.add(new Message(message.exchange(), message.replica(), answer));
        }
    }

    /** Divides these members from the others, each given by its bit. */
    void cut(int members) {
        if (members != cutOff) {
            cutOff = members;
            tell("cut off: members %s", Integer.toBinaryString(members));
        }
    }

    private boolean isCutOff(int member) {
        return (cutOff & (1 << member)) != 0;
    }

    /** Starts an operation at a member. The follower is told if it returns. */
    Operation start(Operation.Kind kind, Replica coordinator, Consumer<Operation> follower) {
        char letter = kind == Operation.Kind.SETTLE ? '-' : (char) ('a' + callsStarted++);
        Operation operation = new Operation(this, String.valueOf(letter), kind, coordinator, follower);
        operations.add(operation);
        operation.start();
        return operation;
    }

    /** The operations that run. */
    List<Operation> operations() {
        return operations;
    }

    void ended(Operation operation) {
        operations.remove(operation);
    }

    /** Ends the operations of a member whose process ends. */
    void endOperationsOf(Replica member) {
        for (Operation operation : List.copyOf(operations)) {
            if (operation.coordinator() == member) {
                operation.giveUp();
            }
        }
    }
}
