package io.kvmesh.replica;

import io.kvmesh.codec.ByteReader;
import io.kvmesh.codec.ByteWriter;
import io.kvmesh.model.Key;
import io.kvmesh.replica.ReplicaMessages.ReplyStatus;
import io.kvmesh.replica.ScanPage.Want;
import io.kvmesh.storage.SkippingCursor;
import java.util.Comparator;
import org.jspecify.annotations.Nullable;

/**
 * Asks a replica for a {@link ScanPage}. Immutable.
 *
 * <p>A replica ends a page early, perhaps without any key, when it has passed many dead cells. So the time of a page is
 * bounded however many keys were deleted or have expired.
 */
public interface ScanRequest extends BulkRead<ScanPage> {
    /** The dead cells after which a page of all partitions may end, in units of {@link SkippingCursor#deadCost}. */
    int DEAD_COST_MAX = 1 << 16;

    /** The maximum of a count that only dead cells can end early. */
    int COUNT_BOUNDED = Integer.MAX_VALUE - 1;

    /** The maximum of a count that must not end early: coordinators of protocol version 5 would not notice. */
    int COUNT_UNBOUNDED = Integer.MAX_VALUE;

    /** The order of the keys in a page. */
    Comparator<Key> order();

    /** The first key behind a page of this request; null if none is behind it that was asked for. */
    @Nullable
    Key endOf(ScanPage page);

    /**
     * Asks for something else of the same keys.
     *
     * @param end the first key that is not asked for any more; null if all are
     * @param want keys are listed up to a size, and counted in any number
     */
    ScanRequest before(@Nullable Key end, Want want);

    @Override
    default ReplyStatus replyStatus() {
        return ReplyStatus.SCANNED;
    }

    @Override
    default int replyBytes(ScanPage page) {
        return page.bytes();
    }

    @Override
    default void putReply(ByteWriter to, ScanPage page) {
        page.putTo(to);
    }

    @Override
    default ScanPage readReply(ByteReader from) {
        return ScanPage.readFrom(from);
    }
}
