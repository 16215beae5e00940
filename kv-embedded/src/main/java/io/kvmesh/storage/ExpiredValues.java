package io.kvmesh.storage;

import io.kvmesh.api.CorruptDataException;
import io.kvmesh.storage.sstable.ExpirySample;
import io.kvmesh.storage.sstable.TableReader;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds tables of one map whose expired values are worth a rewrite. Safe for any thread.
 *
 * <p>The rewrite replaces each expired value by a tombstone of its version, which hides the same older cells and has
 * the same Merkle hash. So the rewrite waits neither for gc grace nor for repair, and ignores the other tables.
 */
final class ExpiredValues {
    private static final Logger LOG = LoggerFactory.getLogger(ExpiredValues.class);

    /** The rewrite then writes at most one byte for each byte that it frees. */
    private static final int AT_ONCE_PERCENT = 50;

    /** A smaller share waits for {@link #DELAY_MICROS}, since the rest of the table often expires soon after. */
    private static final int DELAYED_PERCENT = 20;

    private static final long DELAY_MICROS = TimeUnit.MINUTES.toMicros(10);

    /** By table. Tables never change, so each is sampled once, after its first value has expired. */
    private final Map<Long, ExpirySample> samples = new ConcurrentHashMap<>();

    /** Whether a table is worth its rewrite. False until {@link #sampleNext} has sampled the table. */
    boolean isDue(TableReader table, long nowMicros) {
        ExpirySample sample = samples.get(table.tableId());
        return sample != null
                && (sample.expiredPercent(nowMicros) >= AT_ONCE_PERCENT
                        || sample.expiredPercent(nowMicros - DELAY_MICROS) >= DELAYED_PERCENT);
    }

    /** About how many bytes a rewrite of the table writes. */
    long keptBytes(TableReader table, long nowMicros) {
        ExpirySample sample = samples.get(table.tableId());
        return table.sizeBytes() * (100 - (sample == null ? 0 : sample.expiredPercent(nowMicros))) / 100;
    }

    /** Samples one of the map's tables from the disk. False if no table needs a sample. */
    synchronized boolean sampleNext(Collection<TableReader> tables, long nowMicros) {
        List<TableReader> expiring = tables.stream()
                .filter(table -> !table.isDamaged() && table.properties().expiryMicrosMin() <= nowMicros)
                .toList();
        samples.keySet().retainAll(expiring.stream().map(TableReader::tableId).toList());
        for (TableReader table : expiring) {
            if (!samples.containsKey(table.tableId()) && table.acquire()) {
                try {
                    samples.put(table.tableId(), ExpirySample.of(table));
                    return true;
                } catch (CorruptDataException e) {
                    LOG.debug("{} is not sampled, since it cannot be read", table, e);
                } finally {
                    table.release();
                }
            }
        }
        return false;
    }
}
