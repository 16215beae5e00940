package io.kvmesh.coordinator;

import io.kvmesh.api.KvException;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Version;
import io.kvmesh.replica.Vote;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * What callers of this member make of a key, one after the other, to be proposed as one change. Confined to one thread
 * at a time: each hands it to the next.
 */
final class SharedChange {
    /** So many callers take part. Those behind them wait for the next ballot. */
    static final int CALLERS_MAX = 64;

    private final PromiseRound promises;
    private final @Nullable Cell present;
    private final boolean buries;
    private @Nullable Cell next;
    private boolean writes;
    private @Nullable ConditionalOperation<?> lastWriter;
    /** Whether somebody takes part who began after the replicas were asked. */
    private boolean hasLatecomers;
    /** Whether no caller depends on what the key has, or had since the replicas were asked. */
    private boolean blind = true;

    private final List<ConditionalOperation<?>> callers = new ArrayList<>(1);
    private final List<Runnable> results = new ArrayList<>(1);

    /**
     * @param present what the replicas have
     * @param buries whether a proposal is dead only if this ballot succeeds, also if nothing changes
     */
    SharedChange(PromiseRound promises, @Nullable Cell present, boolean buries) {
        this.buries = buries;
        this.promises = promises;
        this.present = present;
        this.next = present;
    }

    PromiseRound promises() {
        return promises;
    }

    /** What the callers before have made of the key. */
    @Nullable
    Cell current() {
        return next;
    }

    /**
     * Whether an operation can take part. Since the replicas answered, a plain write may have been made that a
     * latecomer must come after. Such a write makes replicas refuse the proposal, and all begin anew. So a latecomer
     * takes part only in what is proposed, and not in plain writes, which may come before others that are newer.
     */
    boolean admits(ConditionalOperation<?> next) {
        return next.mayFollow(promises.operation()) && (!isLate(next) || (!isRead() && !isBlind()));
    }

    private boolean isLate(ConditionalOperation<?> caller) {
        return !promises.isAskedAfter(caller);
    }

    <R> void take(ConditionalOperation<R> caller, Step<R> step) {
        if (step.writes()) {
            next = step.cell(promises.ballot(), context().stamps().nowMicros());
            writes = true;
            lastWriter = caller;
        }
        hasLatecomers |= isLate(caller);
        blind &= caller.isBlind() && !hasLatecomers;
        callers.add(caller);
        results.add(() -> {
            caller.written = caller.equals(lastWriter) ? promises.ballot() : null;
            caller.succeed(step.result());
        });
    }

    /** Whether it makes no difference to the callers if a plain write comes just before this change. */
    boolean isBlind() {
        return blind && writes;
    }

    boolean buries() {
        return buries;
    }

    boolean isFull() {
        return callers.size() >= CALLERS_MAX;
    }

    /** From what the change is computed. */
    Version base() {
        return present == null ? Vote.NOTHING : present.version();
    }

    Vote vote() {
        Version base = base();
        return Vote.computedFrom(base, promises.isAgreed(base) ? List.of() : promises.lineage(base));
    }

    /** Whether there is nothing to propose: nobody changes anything, and a majority has what all callers may see. */
    boolean isRead() {
        return !writes
                && !buries
                && !hasLatecomers
                && promises.isAgreed(base())
                && !context().hasJustEnded(present);
    }

    /** What is to be proposed: if nothing changes, what is there once more, or that it has ended. */
    Cell proposal() {
        Cell cell = next;
        return cell == null || context().hasJustEnded(cell)
                ? Cell.tombstone(promises.ballot())
                : cell.withVersion(promises.ballot());
    }

    private CoordinatorContext context() {
        return promises.operation().context;
    }

    /**
     * It took effect. The one that leads learns it last: it then has all begin anew that took part in what it proposed
     * before, and do not know a result.
     */
    void succeed() {
        int leader = callers.indexOf(promises.operation());
        for (int i = 0; i < results.size(); i++) {
            if (i != leader) {
                results.get(i).run();
            }
        }
        if (leader >= 0) {
            results.get(leader).run();
        }
    }

    /** Nobody can tell whether it took effect. */
    void fail(KvException reason) {
        callers.forEach(caller -> caller.fail(reason));
    }

    /** All who take part and do not know the result yet, but for the one that leads. */
    List<ConditionalOperation<?>> openFollowers() {
        return callers.stream()
                .filter(caller -> !caller.isDone() && !caller.equals(promises.operation()))
                .toList();
    }
}
