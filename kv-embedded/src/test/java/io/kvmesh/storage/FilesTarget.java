package io.kvmesh.storage;

import static org.assertj.core.api.Assertions.assertThat;

import io.kvmesh.api.CorruptDataException;
import io.kvmesh.api.StoreException;
import io.kvmesh.fuzz.FuzzTarget;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The files of a store: manifest, table and log. An input is a list of changes, each a file (1), a place (2) and a
 * byte. The store opens and has what was written, or says that it is damaged.
 */
public final class FilesTarget implements FuzzTarget {
    private static final int KEYS = 20;

    private final Path directory;
    private final Map<Path, byte[]> files = new TreeMap<>();

    public FilesTarget(Path parent) throws IOException {
        directory = parent.resolve("store");
        try (StorageEngine engine = new StorageFixture(directory).open()) {
            for (int i = 0; i < KEYS; i++) {
                StorageFixture.write(engine, "key " + i, StorageFixture.cell("value " + i, 10 + i));
                if (i == KEYS / 2) {
                    engine.flush();
                }
            }
        }
        for (Path file : present()) {
            files.put(file, Files.readAllBytes(file));
        }
    }

    private List<Path> present() throws IOException {
        try (Stream<Path> all = Files.walk(directory)) {
            return all.filter(Files::isRegularFile).toList();
        }
    }

    @Override
    public List<byte[]> samples() {
        return IntStream.range(0, 2 * files.size())
                .mapToObj(i -> new byte[] {(byte) i, 0, (byte) (20 * i), 1, (byte) i, 1, 0, 1})
                .toList();
    }

    @Override
    public void take(byte[] input) throws IOException {
        for (Path file : present()) {
            Files.delete(file);
        }
        int number = 0;
        for (Map.Entry<Path, byte[]> file : files.entrySet()) {
            byte[] bytes = file.getValue().clone();
            for (int at = 0; at + 4 <= input.length && bytes.length > 0; at += 4) {
                if ((input[at] & 0xFF) % files.size() == number) {
                    // Behind that a segment of the log is empty.
                    bytes[ByteBuffer.wrap(input).getChar(at + 1) % Math.min(bytes.length, 1_024)] = input[at + 3];
                }
            }
            Files.write(file.getKey(), bytes);
            number++;
        }
        try (StorageEngine engine = new StorageFixture(directory).open()) {
            for (int i = 0; i < KEYS; i++) {
                assertThat(StorageFixture.text(engine, "key " + i)).isEqualTo("value " + i);
            }
        } catch (CorruptDataException | StoreException e) {
            assertThat(e.getCause())
                    .as(e.getMessage())
                    .matches(cause ->
                            !(cause instanceof IndexOutOfBoundsException || cause instanceof NullPointerException));
        }
    }
}
