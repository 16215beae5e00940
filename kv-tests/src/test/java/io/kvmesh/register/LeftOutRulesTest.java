package io.kvmesh.register;

import static org.assertj.core.api.Assertions.assertThat;

import io.kvmesh.register.RegisterModel.Menu;
import java.util.EnumSet;
import java.util.OptionalInt;
import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Without one of its rules the consensus breaks a promise, and the model finds that. Each row names the faults under
 * which it does so, and the first seed that shows it. After a change of the model the test searches on from there.
 *
 * <p>Four rules have no row, since 200,000 runs or more keep their promises without them: {@link
 * Rule#REPLACED_VOTES_ARE_REFUSED}, {@link Rule#SOURCE_HORIZON_IS_FLOOR}, {@link Rule#NEW_BALLOT_FOR_NEW_STATE} and
 * {@link Rule#OVERTAKEN_ONLY_BY_PLAIN_WRITES}. They stand for the arguments that they give.
 */
class LeftOutRulesTest {
    @ParameterizedTest
    @CsvSource({
        "PROMISES, MIXED, 12",
        "GATE, MIXED, 12",
        "PLAIN_WRITES_ASK_THE_GATE, PLAIN_WRITES, 237",
        "LOOK_BEFORE_TRYING_AGAIN, READS, 13",
        "CATCH_UP, POWER, 5",
        "WRITE_BACK, RING, 8",
        "COPY_RULE, COPIES, 282",
        "PRESENT_STATE, READS, 412",
        "HORIZON_IS_FLOOR, COPIES, 915",
        "ONLY_CLOCKS_ARE_LIMITED, WRONG_CLOCKS, 1",
        "STAMP_AGAIN_ONLY_IF_DEAD, RIVAL_WRITES, 46",
        "OVERTAKEN_ONLY_FROM_ABOVE, RIVAL_WRITES, 673",
        "FORGOTTEN_IS_UNKNOWN, COPIES, 436",
        "READ_BOTH_RINGS, READS, 3515",
        "STAMPS_ABOVE_HORIZON, WRONG_CLOCKS, 17882",
        "UNKNOWN_ACROSS_STATES, MIXED, 32481",
        "FENCE_BEFORE_LIST, POWER, 54949",
        "LOOK_FROM_ABOVE, WRONG_CLOCKS, 69206",
        "SETTLE_BEFORE_READY, LATE_VOTES, 153441"
    })
    void aRuleIsMissed(Rule rule, Menu menu, int first) {
        OptionalInt broken = IntStream.range(first, 2 * first + 10)
                .filter(seed ->
                        !RegisterModel.run(seed, menu, EnumSet.of(rule), null).isRight())
                .findFirst();

        assertThat(broken).as("a seed that breaks a promise without %s", rule).isPresent();
        assertThat(RegisterModel.run(broken.getAsInt(), menu, EnumSet.noneOf(Rule.class), null)
                        .isRight())
                .as("the same seed with all rules")
                .isTrue();
    }
}
