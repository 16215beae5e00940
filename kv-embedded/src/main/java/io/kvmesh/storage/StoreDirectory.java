package io.kvmesh.storage;

import io.kvmesh.runtime.DurableDirectories;
import io.kvmesh.runtime.FileSystem;
import io.kvmesh.storage.log.CommitLog;
import io.kvmesh.storage.log.LogRecovery;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/**
 * A directory of a store that is put together file by file, and counts as one only from its end on. Not safe for
 * several threads.
 *
 * <p>The file CURRENT comes last, when all others are durable, and goes first: a directory without it is unfinished.
 * Files of others, as the {@code lost+found} of a disk, stay where they are.
 */
public final class StoreDirectory {
    /** Holds the secondary indexes, which are a store of their own. */
    public static final String INDEXES = "index";

    static final String LOCK = "LOCK";

    private static final Set<String> NAMES = Set.of(
            ManifestFormat.CURRENT,
            ManifestFormat.CURRENT + ".tmp",
            LOCK,
            "tables",
            "log",
            "snapshots",
            "quarantine",
            INDEXES,
            StoreRestore.MARK);
    /** The databases, and the files that SQLite puts beside them. */
    private static final Pattern DATABASE = Pattern.compile("(node|hints)\\.db(-wal|-shm|-journal)?");

    private final FileSystem files;
    private final Path directory;
    private final Path tables;
    private final Path log;

    public StoreDirectory(FileSystem files, Path directory) {
        this.files = files;
        this.directory = directory;
        this.tables = TableFiles.in(directory).directory();
        this.log = directory.resolve("log");
    }

    Path directory() {
        return directory;
    }

    String name() {
        return String.valueOf(directory.getFileName());
    }

    boolean isBegun() {
        return files.exists(directory);
    }

    boolean isComplete() {
        return files.exists(directory.resolve(ManifestFormat.CURRENT));
    }

    /** Whether it was begun or is being deleted, so that a crash may have left it. */
    boolean isUnfinished() {
        return !isComplete() && (files.exists(tables) || files.exists(log));
    }

    void begin() throws IOException {
        DurableDirectories.create(files, directory);
        files.createDirectories(tables);
        files.createDirectories(log);
    }

    /** Whether an entry of a store's directory has a name that the store gives. */
    static boolean isOwn(Path entry) {
        String name = String.valueOf(entry.getFileName());
        return NAMES.contains(name) || isDatabase(entry) || ManifestFormat.isManifest(entry);
    }

    static boolean isDatabase(Path entry) {
        return DATABASE.matcher(String.valueOf(entry.getFileName())).matches();
    }

    /** Whether nothing of a store is there, be it complete or not. Others may have folders of the same names. */
    public boolean isFree() throws IOException {
        if (!files.exists(directory)) {
            return true;
        }
        for (Path entry : files.list(directory)) {
            if (isOwn(entry) && !entry.equals(tables) && !entry.equals(log)) {
                return false;
            }
        }
        return isFree(tables, StoreDirectory::isTable) && isFree(log, LogRecovery::isSegment);
    }

    private boolean isFree(Path folder, Predicate<Path> isOwn) throws IOException {
        return !files.exists(folder) || files.list(folder).stream().noneMatch(isOwn);
    }

    private static boolean isTable(Path file) {
        return TableFiles.isTemporary(file) || TableFiles.tableIdOf(file) >= 0;
    }

    /** Where a table belongs. Its content must be durable before the end. */
    Path table(long tableId) {
        return TableFiles.in(directory).table(tableId);
    }

    void complete(ManifestState state) throws IOException {
        files.syncDirectory(tables);
        CommitLog.writeEmpty(files, log, state.identity().node());
        Manifest.write(files, directory, state);
    }

    /** Leaves nothing of it, whether it is complete or not. */
    void delete() throws IOException {
        clear("");
        deleteIfEmpty(directory);
        Path parent = directory.getParent();
        if (parent != null) {
            files.syncDirectory(parent);
        }
    }

    /** Leaves nothing of a store in the directory but the file of this name, if there is one. */
    public void clear(String kept) throws IOException {
        if (isComplete()) {
            files.delete(directory.resolve(ManifestFormat.CURRENT));
            files.syncDirectory(directory);
        }
        clear(tables, StoreDirectory::isTable);
        clear(log, LogRecovery::isSegment);
        clear(
                directory,
                entry -> isOwn(entry)
                        && !entry.equals(tables)
                        && !entry.equals(log)
                        && !String.valueOf(entry.getFileName()).equals(kept));
        deleteIfEmpty(tables);
        deleteIfEmpty(log);
    }

    private void clear(Path cleared, Predicate<Path> isOwn) throws IOException {
        if (files.exists(cleared)) {
            for (Path entry : files.list(cleared)) {
                if (isOwn.test(entry)) {
                    files.delete(entry);
                }
            }
        }
    }

    private void deleteIfEmpty(Path emptied) throws IOException {
        if (files.exists(emptied) && files.list(emptied).isEmpty()) {
            files.delete(emptied);
        }
    }
}
