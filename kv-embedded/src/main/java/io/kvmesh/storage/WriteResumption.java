package io.kvmesh.storage;

import io.kvmesh.api.StoreClosedException;
import io.kvmesh.runtime.Job;
import io.kvmesh.runtime.Lane;
import io.kvmesh.runtime.Scheduler;
import java.io.IOException;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Lets an engine write again when its disk has room, and works, after a failure. Confined to its job.
 *
 * <p>Nothing is trusted that was open when the disk failed: after a failed sync the next one may succeed without the
 * bytes. So all is written anew from memory.
 *
 * <ol>
 *   <li>The manifest begins a new file.
 *   <li>All memtables are flushed, so that no record needs the old log.
 *   <li>The log begins a new segment, as after an opening, and syncs it. The old segments are dropped.
 * </ol>
 */
final class WriteResumption {
    private static final Logger LOG = LoggerFactory.getLogger(WriteResumption.class);
    private static final long PAUSE_NANOS = TimeUnit.SECONDS.toNanos(2);

    private final StorageConfig config;
    private final StorageOpening opening;

    private WriteResumption(StorageConfig config, StorageOpening opening) {
        this.config = config;
        this.opening = opening;
    }

    /** From now on each failure of the disk is followed by attempts to write again. */
    static void watch(StorageConfig config, StorageOpening opening, Scheduler scheduler) {
        Job job =
                scheduler.job(Lane.FLUSH, "writing again", PAUSE_NANOS, new WriteResumption(config, opening)::attempt);
        opening.latch.whenClosed(() -> job.runAfter(PAUSE_NANOS));
    }

    private long attempt() {
        if (!opening.latch.mayOpen()) {
            return Job.WHEN_ASKED;
        }
        try {
            // With less the next flush or segment would fail again.
            long neededBytes = opening.budget.totalBytes() + 2L * config.logSegmentBytes();
            if (opening.files.usableBytes(config.directory()) < neededBytes) {
                return PAUSE_NANOS;
            }
            opening.flusher.writeAllAnew();
        } catch (IOException e) {
            opening.latch.close("writing again", e);
            LOG.debug("The disk of {} still fails", config.directory(), e);
            return PAUSE_NANOS;
        } catch (StoreClosedException e) {
            return Job.WHEN_ASKED;
        }
        opening.latch.open();
        opening.compactor.schedule();
        LOG.info("The store in {} takes writes again", config.directory());
        return Job.WHEN_ASKED;
    }
}
