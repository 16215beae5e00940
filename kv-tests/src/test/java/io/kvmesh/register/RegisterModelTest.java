package io.kvmesh.register;

import static org.assertj.core.api.Assertions.assertThat;

import io.kvmesh.Effort;
import io.kvmesh.register.RegisterModel.Result;
import io.kvmesh.testkit.history.Linearization.Verdict;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** With all its rules the consensus keeps its promises, whatever happens. */
class RegisterModelTest {
    private static final int RUNS = Effort.times(1_500);
    private static final Set<Rule> NONE_LEFT_OUT = EnumSet.noneOf(Rule.class);

    /**
     * Nearly all runs end, too: callers that settle a key can hinder each other for long, since the model has no turns.
     * Up to one run in 200,000 does not, so among fresh seeds there may be one or two.
     */
    @Test
    @Tag("campaign")
    void allCallsHaveAnOrderThatExplainsThem() {
        int endless = 0;
        for (long seed = Effort.seed(); seed < Effort.seed() + RUNS; seed++) {
            Result result = RegisterModel.run(seed, null, NONE_LEFT_OUT, null);
            endless += result.ended() ? 0 : 1;
            if (result.order().verdict() != Verdict.LINEARIZABLE) {
                List<String> story = new ArrayList<>();
                RegisterModel.run(seed, null, NONE_LEFT_OUT, story);
                story.addAll(result.order().lines());
                throw new AssertionError("seed " + seed + "\n" + String.join("\n", story));
            }
        }
        assertThat(endless).as("runs without an end").isLessThanOrEqualTo(2 + RUNS / 10_000);
    }

    @Test
    void theSameSeedIsTheSameRun() {
        List<String> first = new ArrayList<>();
        List<String> second = new ArrayList<>();
        RegisterModel.run(17, null, NONE_LEFT_OUT, first);
        RegisterModel.run(17, null, NONE_LEFT_OUT, second);
        assertThat(first).hasSizeGreaterThan(100).isEqualTo(second);
    }
}
