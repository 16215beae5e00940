package io.kvmesh.fuzz;

import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Every target takes changed samples under a seed. {@code -Dkvmesh.seed} repeats a run. */
@Tag("campaign")
class DecodersTest {
    private static final int[] NUMBERS = {
        0, 1, 2, -1, 127, 128, 255, 65_535, 1 << 26, Integer.MAX_VALUE, Integer.MIN_VALUE
    };
    private static final Map<String, Integer> INPUTS = Map.of("files", 60, "http", 3_000, "messages", 30_000);

    static List<String> names() {
        return Fuzz.NAMES;
    }

    @ParameterizedTest
    @MethodSource("names")
    @Tag("slow")
    void anyBytesAreReadOrRefusedWithoutTakingTheMemoryThatTheyAnnounce(String name, @TempDir Path directory)
            throws Exception {
        long seed = Long.getLong("kvmesh.seed", 1);
        SplittableRandom random = new SplittableRandom(seed);
        try (FuzzTarget target = Fuzz.target(name, directory)) {
            List<byte[]> samples = target.samples();
            for (byte[] sample : samples) {
                target.take(sample);
            }
            for (int i = 0; i < INPUTS.getOrDefault(name, 5_000) * Integer.getInteger("kvmesh.effort", 1); i++) {
                byte[] input = samples.get(random.nextInt(samples.size()));
                for (int changes = 1 + random.nextInt(6); changes > 0; changes--) {
                    input = changed(input, random);
                }
                try {
                    Fuzz.take(target, input);
                } catch (Exception | AssertionError e) {
                    throw new AssertionError(
                            "seed " + seed + ", input " + HexFormat.of().formatHex(input), e);
                }
            }
        }
    }

    private static byte[] changed(byte[] before, SplittableRandom random) {
        if (before.length < 8) {
            return Arrays.copyOf(before, 8);
        }
        byte[] bytes = before.clone();
        int at = random.nextInt(bytes.length - 4);
        int number = NUMBERS[random.nextInt(NUMBERS.length)];
        switch (random.nextInt(8)) {
            case 0 -> bytes[at] = (byte) (bytes[at] ^ 1 << random.nextInt(8));
            case 1 -> bytes[at] = (byte) random.nextInt();
            case 2, 3 -> bytes[at] = (byte) number;
            case 4 -> ByteBuffer.wrap(bytes).putInt(at, number);
            case 5 -> System.arraycopy(new byte[] {-1, -1, -1, -1, 7}, 0, bytes, at, 5);
            case 6 -> System.arraycopy(before, at, bytes, at / 2, bytes.length - at);
            default -> bytes = Arrays.copyOf(bytes, random.nextInt(bytes.length + 8));
        }
        return bytes;
    }
}
