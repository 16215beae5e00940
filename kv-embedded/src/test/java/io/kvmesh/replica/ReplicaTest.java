package io.kvmesh.replica;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.kvmesh.api.Durability;
import io.kvmesh.api.KvException;
import io.kvmesh.api.OverloadedException;
import io.kvmesh.codec.ByteReader;
import io.kvmesh.codec.ByteWriter;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.KeySpan;
import io.kvmesh.model.MapDescriptor;
import io.kvmesh.model.Mutation;
import io.kvmesh.model.NodeId;
import io.kvmesh.model.RingEpoch;
import io.kvmesh.model.Version;
import io.kvmesh.replica.Promise.Remembered;
import io.kvmesh.runtime.Clock;
import io.kvmesh.runtime.DiskFileSystem;
import io.kvmesh.runtime.RandomSource;
import io.kvmesh.runtime.SystemClock;
import io.kvmesh.storage.Clearings;
import io.kvmesh.storage.ManualScheduler;
import io.kvmesh.storage.StorageConfig;
import io.kvmesh.storage.StorageEngine;
import io.kvmesh.storage.WriteCallback;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What a replica promises, and what it votes for then. */
class ReplicaTest {
    private static final MapDescriptor MAP = MapDescriptor.of("m", "string/1", "string/1");
    private static final Key KEY = Key.of(3, new byte[] {1});
    private static final long SECOND = TimeUnit.SECONDS.toMicros(1);
    private static final long BEGIN = 1_000 * SECOND;

    /** A clock that stands still. */
    private static final class Standing implements Clock {
        private long micros = BEGIN;
        private long nanos;

        @Override
        public long wallMicros() {
            return micros;
        }

        @Override
        public long monotonicNanos() {
            return nanos;
        }
    }

    private static final WriteCallback IGNORED = new WriteCallback() {
        @Override
        public void onWritten(@Nullable Version newer) {}

        @Override
        public void onFailed(KvException reason) {
            throw reason;
        }
    };

    private final Standing clock = new Standing();

    @TempDir
    private Path directory;

    private StorageEngine engine;
    private Replica replica;

    @BeforeEach
    void open() {
        StorageConfig config =
                new StorageConfig(directory, 16, Durability.PERIODIC, 1_000_000, 1 << 20, 1 << 20, 512, 1 << 20);
        engine = StorageEngine.open(
                config, new DiskFileSystem(), new SystemClock(), new ManualScheduler(), RandomSource.seeded(1));
        engine.createMap(MAP);
        replica = new Replica(engine, new RingFence(), clock);
    }

    @AfterEach
    void close() {
        engine.close();
    }

    private static Version at(long micros) {
        return new Version(micros, new NodeId(7));
    }

    private Promise prepare(Version ballot) {
        return prepare(KEY, ballot, Vote.NOTHING);
    }

    private Promise prepare(Key key, Version ballot, Version doubted) {
        return Objects.requireNonNull(replica.promise(MAP.id(), key, ballot, doubted, true));
    }

    /** What the replica says to a cell with this version. */
    private String vote(Version version, Vote vote) {
        return vote(KEY, version, vote);
    }

    private String vote(Key key, Version version, Vote vote) {
        return vote(new Mutation(MAP.id(), key, Cell.of(new byte[] {1}, version)), vote);
    }

    private String vote(Mutation mutation, Vote vote) {
        StringBuilder answer = new StringBuilder();
        replica.vote(RingEpoch.NONE, mutation, vote, new Replica.VoteCallback() {
            @Override
            public void onWritten(@Nullable Version newer) {
                answer.append(newer == null ? "yes" : "has " + newer);
            }

            @Override
            public void onForbidden(Version greatest) {
                answer.append("no, for ").append(greatest);
            }

            @Override
            public void onNotAdmitted(RingFence.Verdict verdict) {
                answer.append(verdict);
            }

            @Override
            public void onFailed(KvException reason) {
                answer.append(reason);
            }
        });
        return answer.toString();
    }

    private static Mutation clearing(Version until) {
        Key key = Clearings.key(MAP.id(), KEY.partition());
        return new Mutation(Clearings.MAP.id(), key, Cell.of(Clearings.value(until), until));
    }

    @Test
    void nothingIsStoredBelowAPromise() {
        assertThat(prepare(at(BEGIN + 5)).given()).isTrue();
        assertThat(vote(at(BEGIN + 4), Vote.PLAIN)).isEqualTo("no, for " + at(BEGIN + 5));
        assertThat(vote(at(BEGIN + 3), Vote.LATE)).isEqualTo("no, for " + at(BEGIN + 5));
        assertThat(engine.read(MAP.id(), KEY)).isNull();
        assertThat(vote(at(BEGIN + 5), Vote.computedFrom(null, List.of()))).isEqualTo("yes");
        assertThat(vote(at(BEGIN + 5), Vote.computedFrom(null, List.of())))
                .as("once more")
                .isEqualTo("yes");
        assertThat(vote(at(BEGIN + 6), Vote.PLAIN)).isEqualTo("yes");
        assertThat(vote(at(BEGIN + 5), Vote.computedFrom(null, List.of())))
                .as("it was replaced")
                .isEqualTo("no, for " + at(BEGIN + 6));
    }

    @Test
    void noLowerBallotIsPromisedThanTheOneBeforeOrTheCell() {
        vote(at(BEGIN), Vote.PLAIN);
        assertThat(prepare(at(BEGIN - 1)).given()).isFalse();
        Promise first = prepare(at(BEGIN + 9));
        assertThat(first.given()).isTrue();
        assertThat(first.version()).isEqualTo(at(BEGIN));
        Promise lower = prepare(at(BEGIN + 7));
        assertThat(lower.given()).isFalse();
        assertThat(lower.greatest()).isEqualTo(at(BEGIN + 9));
        assertThat(prepare(at(BEGIN + 9)).given()).as("the same once more").isTrue();
    }

    /** A majority has it: whoever promised something higher must know it, too. */
    @Test
    void whatIsDecidedIsTakenWhateverWasPromised() {
        prepare(at(BEGIN + 5));
        assertThat(vote(at(BEGIN + 4), Vote.DECIDED)).isEqualTo("yes");
        assertThat(prepare(at(BEGIN + 7)).version()).isEqualTo(at(BEGIN + 4));
    }

    @Test
    void theAnswerTellsFromWhatVersionsWereComputed() {
        prepare(at(BEGIN + 1));
        vote(at(BEGIN + 1), Vote.computedFrom(null, List.of()));
        vote(at(BEGIN + 3), Vote.computedFrom(at(BEGIN + 1), List.of()));
        vote(at(BEGIN + 4), Vote.PLAIN);
        assertThat(prepare(KEY, at(BEGIN + 5), at(BEGIN + 3)).votes())
                .containsExactly(
                        new Remembered(at(BEGIN + 3), at(BEGIN + 1)),
                        new Remembered(at(BEGIN + 4), Remembered.FORGOTTEN));
        assertThat(prepare(at(BEGIN + 7)).votes()).as("nobody asks").isEmpty();
    }

    @Test
    void whoForgetsAPromiseForbidsAllThatItForbade() {
        prepare(at(BEGIN + 5));
        Key other = Key.of(3, new byte[] {2});
        long later = BEGIN + Ballots.KEPT_MICROS + SECOND;
        prepare(other, at(later), Vote.NOTHING);
        assertThat(vote(at(BEGIN + 4), Vote.LATE)).startsWith("no, for ");
        Promise answer = prepare(KEY, at(later + 1), at(BEGIN + 4));
        assertThat(answer.covers(at(BEGIN + 4))).as("whether it voted for that").isTrue();
        assertThat(answer.version()).isEqualTo(Vote.NOTHING);
    }

    @Test
    void afterARestartOnlyWhatIsNewerThanTheLastLifeIsPromisedOrTaken() {
        replica.forgetUntil(BEGIN);
        assertThat(vote(at(BEGIN + SECOND), Vote.PLAIN)).startsWith("no, for " + (BEGIN + SECOND));
        assertThat(prepare(at(BEGIN + SECOND)).given()).isFalse();
        assertThat(vote(at(BEGIN + 1), Vote.DECIDED)).isEqualTo("yes");
        assertThat(prepare(at(BEGIN + SECOND + 1)).given()).isTrue();
    }

    @Test
    void whoTakesThePlaceOfAReplicaKeepsItsPromises() {
        prepare(at(BEGIN + 5));
        long horizonMicros = replica.horizonMicros(KeySpan.ofPartitions(3, 3));
        assertThat(horizonMicros).isEqualTo(BEGIN + 5);
        assertThat(replica.horizonMicros(KeySpan.ofPartitions(4, 9))).isLessThan(BEGIN);
        Replica next = new Replica(engine, new RingFence(), clock);
        next.inherit(KeySpan.ofPartitions(3, 3), horizonMicros);
        assertThat(Objects.requireNonNull(next.promise(MAP.id(), KEY, at(BEGIN + 5), Vote.NOTHING, true))
                        .given())
                .isFalse();
    }

    /** The only replica that had a version may die after somebody has built on it. */
    @Test
    void whoVotesRemembersFromWhatAllBeforeWasComputed() {
        prepare(at(BEGIN + 1));
        Remembered before = new Remembered(at(BEGIN + 3), at(BEGIN + 2));
        vote(at(BEGIN + 4), Vote.computedFrom(at(BEGIN + 3), List.of(before)));
        assertThat(prepare(at(BEGIN + 5)).lineage())
                .containsExactly(new Remembered(at(BEGIN + 4), at(BEGIN + 3)), before);
    }

    /** A comparison of replicas brings what one of them has, between the answers to a ballot and the votes for it. */
    @Test
    void copiesDoNotComeBetweenAPromiseAndItsVote() {
        prepare(at(BEGIN + 5));
        Key other = Key.of(3, new byte[] {2});
        Cell cell = Cell.of(new byte[] {1}, at(BEGIN + 4));
        List<Mutation> cells = List.of(new Mutation(MAP.id(), KEY, cell), new Mutation(MAP.id(), other, cell));
        assertThatThrownBy(() -> replica.copyAll(cells, IGNORED)).isInstanceOf(OverloadedException.class);
        assertThat(engine.read(MAP.id(), KEY)).isNull();
        // Whoever got that promise has given up by now.
        clock.micros = BEGIN + 30 * SECOND;
        replica.copyAll(cells, IGNORED);
        assertThat(engine.read(MAP.id(), KEY)).isEqualTo(cell);
        assertThat(engine.read(MAP.id(), other)).isEqualTo(cell);
        assertThat(vote(at(BEGIN + 5), Vote.computedFrom(null, List.of()))).startsWith("no");
    }

    /** Else a join would wait until this member's clock has reached the stamp. */
    @Test
    void aPromiseFromTheFutureHoldsCopiesBackNoLongerThanAnother() {
        engine.createMap(Clearings.MAP);
        Version ballot = at(BEGIN + 700 * SECOND);
        prepare(ballot);
        Cell cell = Cell.of(new byte[] {1}, at(BEGIN + 4));
        List<Mutation> cells = List.of(new Mutation(MAP.id(), KEY, cell));
        clock.nanos = 19_000 * SECOND;
        assertThatThrownBy(() -> replica.copyAll(cells, IGNORED)).isInstanceOf(OverloadedException.class);
        clock.nanos = 21_000 * SECOND;
        replica.copyAll(List.of(clearing(at(BEGIN + 2))), IGNORED);
        replica.copyAll(cells, IGNORED);
        assertThat(engine.read(MAP.id(), KEY)).isEqualTo(cell);
        assertThat(vote(ballot, Vote.computedFrom(null, List.of()))).startsWith("no");
    }

    /** Else an increment would begin with what was deleted before it took effect. */
    @Test
    void aPartitionIsNotClearedBelowAPromiseForAKeyThatThisWouldDelete() {
        engine.createMap(Clearings.MAP);
        vote(at(BEGIN), Vote.PLAIN);
        prepare(at(BEGIN + 5));
        assertThat(vote(clearing(at(BEGIN + 4)), Vote.PLAIN)).startsWith("no");
        assertThat(vote(clearing(at(BEGIN + 4)), Vote.LATE)).startsWith("no");
        assertThatThrownBy(() -> replica.copyAll(List.of(clearing(at(BEGIN + 4))), IGNORED))
                .isInstanceOf(OverloadedException.class);
        assertThat(engine.read(MAP.id(), KEY)).isNotNull();
        assertThat(vote(clearing(at(BEGIN - 1)), Vote.LATE))
                .as("the key is newer")
                .isEqualTo("yes");
        assertThat(vote(at(BEGIN + 5), Vote.computedFrom(at(BEGIN), List.of()))).isEqualTo("yes");
        assertThat(vote(clearing(at(BEGIN + 4)), Vote.DECIDED)).isEqualTo("yes");
    }

    @Test
    void whatIsComputedFromAKeyBeforeItsPartitionIsClearedCountsNoMore() {
        engine.createMap(Clearings.MAP);
        vote(at(BEGIN), Vote.PLAIN);
        prepare(at(BEGIN + 5));
        assertThat(vote(clearing(at(BEGIN + 6)), Vote.PLAIN)).isEqualTo("yes");
        assertThat(vote(at(BEGIN + 5), Vote.computedFrom(at(BEGIN), List.of()))).isEqualTo("no, for " + at(BEGIN + 6));
        Promise next = prepare(at(BEGIN + 7));
        assertThat(next.given()).isTrue();
        assertThat(next.cell()).isEqualTo(Cell.tombstone(at(BEGIN + 6)));
    }

    @Test
    void answersSurviveTheWire() {
        Cell cell = Cell.of(new byte[] {9}, at(5));
        List<Remembered> votes = List.of(new Remembered(at(3), at(1)));
        for (Promise promise : List.of(
                new Promise(true, cell, Vote.NOTHING, votes, List.of(), 2),
                new Promise(true, null, Vote.NOTHING, List.of(), votes, 2),
                new Promise(false, null, at(8), votes, List.of(), 2))) {
            ByteWriter writer = new ByteWriter(promise.bytes());
            promise.putTo(writer);
            assertThat(writer.length()).isLessThanOrEqualTo(promise.bytes());
            assertThat(Promise.readFrom(new ByteReader(writer.toBytes()), promise.given()))
                    .isEqualTo(promise);
        }
        for (Vote vote :
                List.of(Vote.PLAIN, Vote.PLAIN_ABOVE, Vote.computedFrom(at(4), votes), Vote.LATE, Vote.DECIDED)) {
            ByteWriter writer = new ByteWriter(Vote.BYTES_MAX);
            vote.putTo(writer);
            assertThat(Vote.readFrom(new ByteReader(writer.toBytes()))).isEqualTo(vote);
        }
    }
}
