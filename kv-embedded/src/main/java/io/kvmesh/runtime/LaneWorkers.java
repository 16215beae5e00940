package io.kvmesh.runtime;

import io.kvmesh.runtime.Blocking.StoreThread;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One lane's queue and its threads. Guarded by its own monitor, which is never held while a task runs.
 *
 * <p>A thread is started when a task arrives, none is idle, and the lane may have another one. So a lane that is never
 * used has no thread, and a lane that one thread can keep up with has one. More are added by {@link #relieve} where all
 * threads wait for something that a task behind them may bring.
 *
 * <p>No error ends a thread. A monitor guards the state because entering one and waiting in it takes no memory, which a
 * lock under contention and its conditions do.
 */
final class LaneWorkers {
    private static final Logger LOG = LoggerFactory.getLogger(LaneWorkers.class);

    private final String threadName;
    private final int threadsMax;
    private final int relievedMax;
    private final int tasksMax;
    private final long idleMillisMax;
    private final boolean outlivesClosing;

    private final ArrayDeque<Runnable> queue = new ArrayDeque<>();
    /** Has room for all, so that none runs without being in it. */
    private final List<Thread> threads;

    private int startedThreads;
    private int idleThreads;
    private boolean closed;
    private long taken;
    private long takenBefore;

    /**
     * A lane that has no thread yet.
     *
     * @param threadsMax how many tasks run at once, but for those that wait
     * @param relievedMax how many threads there may be when all wait
     * @param idleMillisMax how long a thread waits for a task before it ends; 0 if it does not end
     * @param outlivesClosing whether all tasks run, also those that wait at the end or come after it
     */
    LaneWorkers(
            String threadName,
            int threadsMax,
            int relievedMax,
            int tasksMax,
            long idleMillisMax,
            boolean outlivesClosing) {
        this.threadName = threadName;
        this.threadsMax = threadsMax;
        this.relievedMax = relievedMax;
        this.tasksMax = tasksMax;
        this.idleMillisMax = idleMillisMax;
        this.outlivesClosing = outlivesClosing;
        this.threads = new ArrayList<>(relievedMax);
    }

    /** Takes a task and returns true, or refuses it and returns false, or throws and forgets it. */
    synchronized boolean offer(Runnable task) {
        if (closed ? !outlivesClosing : queue.size() >= tasksMax) {
            return false;
        }
        // A thread that was notified counts as idle until it wakes, but its task is still in the queue then.
        boolean idleThreadIsLeft = idleThreads > queue.size();
        queue.addLast(task);
        if (idleThreadIsLeft) {
            notify();
        } else if (threads.size() < (closed ? relievedMax : threadsMax)) {
            startThreadForNewest();
        }
        return true;
    }

    private void startThreadForNewest() {
        try {
            startThread();
        } catch (Throwable failure) {
            if (threads.isEmpty()) {
                queue.removeLast();
                throw failure;
            }
            // Those that run take the task later.
            report(LOG, threadName, failure);
        }
    }

    /** Whether tasks wait for one that ends. */
    synchronized boolean isBusy() {
        return threads.size() >= threadsMax && idleThreads < queue.size();
    }

    /**
     * Starts further threads if tasks wait and all threads do, too, and have for a while: nobody knows for what.
     *
     * @return whether to look again soon
     */
    synchronized boolean relieve() {
        boolean stands = taken == takenBefore;
        takenBefore = taken;
        if (queue.isEmpty() || threads.size() == relievedMax) {
            return false;
        }
        if (stands && threads.stream().noneMatch(thread -> thread.getState() == Thread.State.RUNNABLE)) {
            startThreads(threads.size());
        }
        return true;
    }

    private void startThreads(int more) {
        for (int i = 0; i < Math.min(more, queue.size()) && threads.size() < relievedMax; i++) {
            startThread();
        }
    }

    /** Lets the threads end, once they have run what waits if that is to run, and else at once. Idempotent. */
    synchronized void shutDown() {
        if (!outlivesClosing) {
            queue.clear();
        } else if (!closed && threads.size() >= threadsMax) {
            // Nobody relieves them later.
            startThreads(relievedMax);
        }
        closed = true;
        notifyAll();
    }

    /** The threads that have not ended. */
    synchronized List<Thread> threads() {
        return List.copyOf(threads);
    }

    private void startThread() {
        String name = threadsMax == 1 ? threadName : threadName + "-" + (startedThreads + 1);
        Thread thread = newThread(name, this::runTasks);
        thread.start();
        startedThreads++;
        threads.add(thread);
    }

    private void runTasks() {
        Runnable task = take();
        while (task != null) {
            run(task);
            task = take();
        }
    }

    /** The next task, which this thread has to run; null if it has to end. */
    private synchronized @Nullable Runnable take() {
        boolean mayWait = true;
        while (queue.isEmpty() && !closed && mayWait) {
            idleThreads++;
            try {
                wait(idleMillisMax);
                // Whoever ends too early is replaced by the next task.
                mayWait = idleMillisMax == 0;
            } catch (InterruptedException | Error e) {
                // Neither an interrupt nor a lack of memory for its exception ends a lane: look again.
            } finally {
                idleThreads--;
            }
        }
        Runnable task = queue.pollFirst();
        taken++;
        if (task == null) {
            threads.remove(Thread.currentThread());
        }
        return task;
    }

    private void run(Runnable task) {
        try {
            task.run();
        } catch (Throwable failure) {
            report(LOG, threadName, failure);
        } finally {
            // An interrupt meant for this task must not end a wait of the next one.
            Thread.interrupted();
        }
    }

    /**
     * Logs a failure. When that fails as well, as without memory, the thread that calls goes on all the same. The text
     * is no argument, since even a literal takes memory where it is used first.
     */
    static void report(Logger log, String thread, Throwable failure) {
        try {
            log.error("Something failed on {}, which goes on", thread, failure);
        } catch (Throwable unreported) {
            // There is no other place to tell it.
        }
    }

    /**
     * A named thread that does not keep the JVM alive. It inherits no thread locals: it may be started by any thread of
     * the application, and must not keep alive what happens to be bound there.
     */
    static Thread newThread(String name, Runnable body) {
        return new DaemonThread(name, body);
    }

    private static final class DaemonThread extends Thread implements StoreThread {
        DaemonThread(String name, Runnable body) {
            super(null, body, name, 0, false);
            setDaemon(true);
        }
    }
}
