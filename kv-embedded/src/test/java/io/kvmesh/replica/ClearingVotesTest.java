package io.kvmesh.replica;

import static org.assertj.core.api.Assertions.assertThat;

import io.kvmesh.model.Cell;
import io.kvmesh.model.MapId;
import io.kvmesh.model.Mutation;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.Version;
import io.kvmesh.storage.Clearings;
import java.util.List;
import org.junit.jupiter.api.Test;

/** What a replica makes of a clearing whose stamp lies below promises that it has forgotten. */
class ClearingVotesTest {
    private static final NodeId ORIGIN = new NodeId(1);
    private static final Version CLEARED = new Version(100, ORIGIN);

    private final Ballots ballots = new Ballots((map, partition) -> CLEARED);

    private boolean admits(Version until) {
        ballots.raiseFloor(500);
        Cell record = Cell.expiring(Clearings.value(until), new Version(901, ORIGIN), Cell.NEVER);
        return ballots.admits(
                new Mutation(Clearings.MAP.id(), Clearings.key(new MapId(7), 0), record),
                Vote.computedFrom(null, List.of()));
    }

    @Test
    void oneThatItHasAlreadyIsVotedForAgain() {
        assertThat(admits(CLEARED)).isTrue();
    }

    @Test
    void oneThatWouldDeleteMoreIsRefused() {
        assertThat(admits(new Version(102, ORIGIN))).isFalse();
    }
}
