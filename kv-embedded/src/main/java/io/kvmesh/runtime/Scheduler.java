package io.kvmesh.runtime;

import java.util.ArrayList;
import java.util.List;

/**
 * Runs tasks on the lanes of one member, now or later. Safe for any thread.
 *
 * <p>A task that throws is reported as an error to the log and does not end its lane. After {@link #close()} no task
 * starts any more, but for those of {@link Lane#CALLBACK}: somebody may wait for each of them.
 */
public interface Scheduler extends AutoCloseable {

    /**
     * Offers a task to a lane.
     *
     * @return false when the lane's queue is full or the scheduler is closed; the task will then never run
     */
    boolean offer(Lane lane, Runnable task);

    /**
     * Offers a task to a lane after a delay. If the lane is full at that moment the offer is repeated shortly after, so
     * a delayed task is late rather than lost.
     *
     * @param delayNanos at least 0
     */
    Cancellable schedule(Lane lane, long delayNanos, Runnable task);

    /**
     * Makes a timer for a task that is to run again and again, as long as the scheduler is open. Make few: a scheduler
     * may keep them until it is closed.
     */
    default Timer timer(Lane lane, Runnable task) {
        return delayNanos -> schedule(lane, delayNanos, task);
    }

    /**
     * Makes a job that runs on a lane when it is asked to. Make few, as of timers.
     *
     * @param what goes before "fails" in the health of the member: "merging tables"
     * @param restartNanos the pause after a run that has thrown
     */
    default Job job(Lane lane, String what, long restartNanos, Job.Work work) {
        return new Job(this, lane, what, restartNanos, work);
    }

    /** The jobs that were made here, if this scheduler is that of a whole member. */
    default List<Job> jobs() {
        return List.of();
    }

    /**
     * Stops all lanes. Waiting tasks are dropped, but for callbacks. Those and running tasks are waited for within a
     * bound; callbacks that take longer run on. Idempotent.
     */
    @Override
    void close();

    /** The jobs of the member that fail again and again, on whichever lane: a sentence for each. */
    default List<String> jobProblems() {
        List<String> problems = new ArrayList<>(0);
        for (Job job : jobs()) {
            job.problem().ifPresent(problems::add);
        }
        return problems;
    }

    /**
     * Has all the memory that its task needs to come to its lane, so that work which goes on by its timer does not end
     * when memory is short.
     */
    @FunctionalInterface
    interface Timer {
        /**
         * Offers the task to its lane after a delay, as {@link Scheduler#schedule} does. Started again before the task
         * has begun, a timer goes by the new delay; the task may run after the former one as well.
         *
         * @param delayNanos at least 0
         */
        void start(long delayNanos);
    }

    /** A handle on a delayed task. */
    @FunctionalInterface
    interface Cancellable {
        /** Prevents the task from starting if it has not started yet. Idempotent, safe for any thread. */
        void cancel();
    }
}
