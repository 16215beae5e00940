package io.kvmesh.repair;

import io.kvmesh.api.StoreException;
import io.kvmesh.codec.ByteReader;
import io.kvmesh.codec.ByteWriter;
import io.kvmesh.codec.MalformedBytesException;
import io.kvmesh.model.NodeId;
import io.kvmesh.replica.PeerCall;
import io.kvmesh.replica.Refusal;
import io.kvmesh.replica.ReplicaMessages.ReplyStatus;
import io.kvmesh.runtime.Signal;
import io.kvmesh.transport.Verb;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A question to another member, for whose answer a job waits. What is told of the answer is written before the signal
 * fires, and read after it.
 */
final class Question implements PeerCall.Asker {
    static final long ANSWER_NANOS = TimeUnit.SECONDS.toNanos(10);
    /** How long a question is repeated: a large partition is read for minutes before its tree can be told. */
    private static final long PATIENCE_NANOS = TimeUnit.MINUTES.toNanos(10);

    private static final long OVERLOAD_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    private final RepairSeams seams;
    private final NodeId peer;
    private final long deadlineNanos;
    private final BooleanSupplier lasts;
    private final Signal over = new Signal();
    private volatile @Nullable ReplyStatus status;
    private byte[] answer = new byte[0];
    private @Nullable Refusal refusal;
    private volatile String obstacle = "is not waited for any more";

    /** Reads an answer. */
    @FunctionalInterface
    interface Reading<T> {
        /**
         * Reads it to its end.
         *
         * @throws MalformedBytesException if it cannot be read
         */
        T read(ReplyStatus status, ByteReader answer);
    }

    /**
     * How a question is repeated.
     *
     * @param firstNanos how long the first answer is waited for; each further one twice as long
     * @param lasts whether the answer is still of use
     * @param whenBusy run before a member that was busy is asked again
     */
    record Patience(long firstNanos, BooleanSupplier lasts, Runnable whenBusy) {
        static final Patience LONG = new Patience(ANSWER_NANOS, () -> true, () -> {});
    }

    private Question(RepairSeams seams, NodeId peer, long answerNanos, BooleanSupplier lasts) {
        this.lasts = lasts;
        this.seams = seams;
        this.peer = peer;
        this.deadlineNanos = seams.clock().monotonicNanos() + answerNanos;
    }

    /**
     * Asks once, and waits for the answer.
     *
     * @param payload writes the question, which takes so many bytes
     * @throws io.kvmesh.api.KvException if there is no answer, or one that cannot be read
     */
    static <T> T ask(
            RepairSeams seams,
            NodeId peer,
            Verb verb,
            int payloadBytes,
            Consumer<ByteWriter> payload,
            Reading<T> reading) {
        Question question = new Question(seams, peer, ANSWER_NANOS, () -> true);
        question.await(verb, payloadBytes, payload, () -> {});
        return question.read(reading);
    }

    /** As {@link #ask}, and runs other work between sending the request and waiting for the reply. */
    static <T> T askWhile(
            RepairSeams seams, NodeId peer, Verb verb, ByteWriter payload, Runnable meanwhile, Reading<T> reading) {
        Question question = new Question(seams, peer, ANSWER_NANOS, () -> true);
        question.await(verb, payload, meanwhile);
        return question.read(reading);
    }

    /**
     * Asks for a part of a comparison, again while the member is busy or silent: these questions may be repeated
     * without harm.
     *
     * @throws io.kvmesh.api.KvException if there is no answer, a refusal, or an answer that cannot be read
     */
    static <T> T compare(RepairSeams seams, NodeId peer, ByteWriter payload, Function<ByteReader, T> reading) {
        return compare(seams, peer, Patience.LONG, payload, reading);
    }

    static <T> T compare(
            RepairSeams seams, NodeId peer, Patience patience, ByteWriter payload, Function<ByteReader, T> reading) {
        long answerNanos = patience.firstNanos();
        long endNanos = seams.clock().monotonicNanos() + PATIENCE_NANOS;
        while (true) {
            Question question = new Question(seams, peer, answerNanos, patience.lasts());
            answerNanos = Math.min(2 * answerNanos, ANSWER_NANOS);
            question.await(Verb.MERKLE, payload, () -> {});
            if (seams.clock().monotonicNanos() - endNanos >= 0
                    || !patience.lasts().getAsBoolean()
                    || !question.isToBeRepeated(patience)) {
                return question.read((status, answer) -> {
                    String reason = MerkleMessages.readRefusal(status, answer);
                    if (reason != null) {
                        throw new StoreException("member " + peer + " refused: " + reason);
                    }
                    return reading.apply(answer);
                });
            }
        }
    }

    /** As {@link #compare}, for what is answered by nothing but that it is done. */
    static void demand(RepairSeams seams, NodeId peer, ByteWriter payload) {
        compare(seams, peer, payload, ByteReader::remaining);
    }

    private boolean isToBeRepeated(Patience patience) {
        if (refusal == Refusal.OVERLOADED) {
            patience.whenBusy().run();
            seams.jobs().pause(OVERLOAD_PAUSE_NANOS);
            return true;
        }
        // One whose session ended earlier is gone.
        return refusal == Refusal.FAILED && seams.clock().monotonicNanos() >= deadlineNanos;
    }

    private void await(Verb verb, ByteWriter payload, Runnable meanwhile) {
        await(verb, payload.length(), to -> to.putBytes(payload.array(), 0, payload.length()), meanwhile);
    }

    private void await(Verb verb, int payloadBytes, Consumer<ByteWriter> payload, Runnable meanwhile) {
        PeerCall call = new PeerCall(seams.messenger(), deadlineNanos, this);
        call.ask(List.of(peer), verb, payloadBytes, payload);
        try {
            meanwhile.run();
            seams.jobs().await(over);
        } finally {
            call.end();
        }
    }

    private <T> T read(Reading<T> reading) {
        ReplyStatus known = status;
        if (known == null) {
            throw new StoreException("member " + peer + " " + obstacle);
        }
        try {
            return reading.read(known, new ByteReader(answer));
        } catch (MalformedBytesException e) {
            throw new StoreException("member " + peer + " answered with what cannot be read: " + e.getMessage(), e);
        }
    }

    @Override
    public void onAnswer(NodeId from, ReplyStatus told, ByteReader payload) {
        answer = payload.readBytes(payload.remaining());
        status = told;
        over.fire();
    }

    @Override
    public void onNone(NodeId from, @Nullable Refusal why, String reason) {
        refusal = why;
        obstacle = reason;
        over.fire();
    }

    @Override
    public void onTick(long nowNanos) {
        if (!lasts.getAsBoolean()) {
            over.fire();
        }
    }
}
