package io.kvmesh.storage.backup;

import io.kvmesh.model.Murmur3.Hash128;
import java.nio.file.Path;
import java.util.Locale;
import java.util.regex.Pattern;

/**
 * A table in a repository. Immutable.
 *
 * @param crc CRC32C of the whole file
 * @param identity tells it from other tables of the same member and number, as a restored member may write
 */
public record BackupTable(long tableId, long sizeBytes, int crc, Hash128 identity) {
    private static final Pattern FILE_NAME = Pattern.compile("[0-9]{10,}-[0-9a-f]+\\.sst");

    /** Whether a file has the name of a table in a repository. */
    static boolean isTable(Path file) {
        return FILE_NAME.matcher(String.valueOf(file.getFileName())).matches();
    }

    String fileName() {
        return fileName(tableId, identity);
    }

    static String fileName(long tableId, Hash128 identity) {
        return String.format(Locale.ROOT, "%010d-%016x%016x.sst", tableId, identity.high(), identity.low());
    }
}
