package io.kvmesh.examples.programs;

import io.kvmesh.KvStore;
import io.kvmesh.api.Field;
import io.kvmesh.api.KeyRange;
import io.kvmesh.api.KvIndex;
import io.kvmesh.api.KvMap;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.stream.IntStream;

/** The best score of each player, in the order of the scores. Safe for any thread, on any member. */
public final class Leaderboard {
    private final KvMap<String, Long> scores;
    private final KvIndex<String, Long, Long> byScore;

    public Leaderboard(KvStore store) {
        scores = store.map("scores", String.class, Long.class);
        byScore = scores.index(Field.value());
    }

    /** Keeps the score if it is the player's best. The call may be repeated after a failure. */
    public void submit(String player, long score) {
        scores.merge(player, score, Math::max);
    }

    /** The best players with their scores, the best first. */
    public List<Map.Entry<String, Long>> top(int count) {
        return byScore.in(KeyRange.all()).reversed().limit(count).stream().toList();
    }

    /** One more than the number of better players, so equal scores share a rank. Its cost grows with the rank. */
    public OptionalLong rank(String player) {
        Long score = scores.get(player);
        if (score == null) {
            return OptionalLong.empty();
        }
        long better = score == Long.MAX_VALUE
                ? 0
                : byScore.in(KeyRange.from(score + 1)).count();
        return OptionalLong.of(1 + better);
    }

    public static void main(String[] args) {
        try (KvStore store = KvStore.open(Path.of("target/programs/leaderboard"))) {
            Leaderboard board = new Leaderboard(store);
            IntStream.range(0, 5_000).parallel().forEach(i -> board.submit("player " + i % 1_000, i * 7_919L % 10_007));
            System.out.println("the best are " + board.top(3));
            System.out.println("player 7 has rank " + board.rank("player 7").orElseThrow());
        }
    }
}
