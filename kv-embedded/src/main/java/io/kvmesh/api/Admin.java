package io.kvmesh.api;

import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/** What an operator asks of a member. Safe for any thread; answers are this member's view at one moment. */
public interface Admin {

    /** The identity of this member: sixteen hexadecimal digits. */
    String nodeId();

    /**
     * All members that this one knows, itself included, ordered by identity: also those without a place in the ring,
     * {@link MemberStanding#NONE}, and dead ones of these for three days.
     */
    List<MemberInfo> members();

    /**
     * The identities of the members that hold the partition of a key, first replica first.
     *
     * @throws IllegalArgumentException if the map was not opened on this member
     */
    List<String> replicasOf(String map, Object key);

    /** The ring, and how many replicas of its partitions are alive. */
    RingInfo ring();

    /** Who fetches partitions at the moment, this member included, ordered by identity. */
    List<StreamInfo> streams();

    /** What is wrong at the moment. */
    Health health();

    /**
     * Tells a listener the health now, and again whenever it changes, which is looked for once in every gossip
     * interval. It is called on a thread of the store that is there for the application's code, for one change after
     * the other; what it throws is logged. When the store is closed it is told nothing more.
     *
     * @throws OverloadedException if 64 listeners are told already
     */
    Watch watchHealth(Consumer<Health> listener);

    /**
     * Reports the members that join, leave, fail and return. The first events are {@code JOINED} for each present
     * member of the ring, this one included, and {@code FAILED} for those that are down.
     *
     * <p>Events arrive one at a time, in the order in which this member saw the changes, on a thread that is there for
     * the application's code; exceptions of the listener are logged. For each member {@code FAILED} and
     * {@code RETURNED} alternate between {@code JOINED} and {@code LEFT}, and a restart gives both. A listener that
     * falls 128 events behind misses changes that were undone meanwhile, but never the last state of a member.
     *
     * <p>Failures are this member's opinion: on each side of a network partition the other side has failed. So these
     * events cannot elect a leader; use a {@link KvLock}.
     *
     * @throws OverloadedException if 64 such watches are open
     * @throws StoreClosedException if the store is closed
     */
    default Watch watchMembers(Consumer<MemberEvent> listener) {
        throw new UnsupportedOperationException("this store does not report its members");
    }

    /**
     * Whether this member may be closed without a key becoming unavailable at QUORUM: all ring members are alive,
     * count and reach each other, none joins, leaves or is being closed, and the others can go on without this one.
     * They can if they are a quorum of each key by themselves, which takes three copies, or if the ring is two members
     * that both hold everything.
     * Replicas whose clocks are off do not count for that, since they may refuse the writes of others;
     * {@link #health()} names them. Of a crash of one of two it says nothing: see {@link KvSettings#goOnAloneAfter}.
     *
     * <p>It is false while any member has trouble of its own: a disk that takes no writes, damaged tables, reads that
     * it holds back, a job that keeps failing. Members tell each other by gossip, so that is known a moment after it
     * began. A broken link between two members takes a few seconds to be noticed.
     */
    boolean isSafe();

    /**
     * Gives up this member's part of the ring: the others fetch what it holds, and take over its hints, while reads and
     * writes go on. Returns at once; when this member's standing in its own {@link #members()} is
     * {@link MemberStanding#NONE}, nothing depends on it any more, and it can be closed. Until then closing it takes
     * the wish back, unless it has the last living replica of a partition.
     * A store that is opened again in the directory afterwards joins as any new member does.
     *
     * <p>Its maps can still be called when it has left. Then it stands in for no replica, and is
     * {@link MemberStanding#LEAVING} again while it has a hint that no other member has taken.
     *
     * <p>The last member of a ring does not leave, also if all are told to at once. It logs a warning and stays the
     * only {@link MemberStanding#MEMBER}, with all keys.
     *
     * @throws StoreException if the store is alone, so that there is no ring to leave
     */
    void leave();

    /**
     * Lets {@code close} keep this member in the ring, even if it has the last living replica of a partition. Without
     * this call such a member first moves its keys to the members that stay. Call it on each member before you close a
     * whole ring that will be started again on the same directories: then no data moves.
     *
     * <p>It holds until the store is closed, and has no effect on a store that is alone.
     */
    default void keepPlaceOnClose() {
        throw new UnsupportedOperationException("this store has no place in a ring");
    }

    /**
     * Takes a member out of the ring that will not come back; others take its place and fetch what it held from the
     * replicas that are left. What only members had that are taken out is lost. Returns at once; that it is out shows
     * in {@link #members()}. Its vote is not needed for this, nor does it hear of it: should it come back, it joins
     * anew. Safe to repeat. The wish is kept in this member's memory, until it is done, this store is closed, or the
     * member turns out to be alive.
     *
     * <p>When more than half of the members are gone, take all of them out from one and the same member, and from no
     * other: two members that hold each other for gone would make two rings. It takes all that are left then, and
     * waits for those that are away.
     *
     * @param nodeId sixteen hexadecimal digits
     * @throws IllegalArgumentException if no other member of the ring has this identity, or it is alive
     * @throws StoreException if the store is alone, or has no vote in the ring and does not go on alone
     */
    void removeMember(String nodeId);

    /**
     * The identities of the members that hold keys and count for no quorum, in their order: the others went on without
     * them, and they have not got what they missed yet.
     */
    default List<String> away() {
        return List.of();
    }

    /**
     * Lets this member serve all that it holds by itself, atomic maps included, until it meets a member that counts.
     * That holds from when this returns, also after a restart. No effect if nobody else counts.
     *
     * <p>The caller vouches that no other member serves. What only the others have is not seen until they are back;
     * then the newer value of each key stands. A lock may have two holders, and a counter may lose increments, if
     * another member runs or has gone on without this one.
     *
     * @throws StoreException if this member hears one that counts, counted for longer than itself, or goes on alone;
     *     if it holds no keys of a ring; or if its disk fails
     */
    default void goOnAlone() {
        throw new UnsupportedOperationException("this store has no other members");
    }

    StorageInfo storage();

    /**
     * Up to 32 keys that this member's callers have used most of late, the hottest first. A key needs some 64 calls to
     * be listed. Writes count, and reads of single keys. Under a heavy, even load the estimates of all keys are too
     * high.
     */
    default List<HotKey> hotKeys() {
        return List.of();
    }

    /**
     * The metrics of this member and of the mesh as it sees it, at most half a second old. Empty unless
     * {@link KvSettings#metrics} or {@link KvSettings#http(int)} is set.
     */
    default List<Metric> metrics() {
        return List.of();
    }

    /**
     * The limits that are exceeded, which is looked at every two seconds. They are among the problems of
     * {@link #health()}, and have no part in {@link #isSafe()}. Empty if {@link #metrics()} is.
     */
    default List<Alert> alerts() {
        return List.of();
    }

    /**
     * Asks every replica of a key what it has, and says what a read would answer. Waits for the operation timeout at
     * most. A replica that does not answer is named in the result.
     *
     * @throws IllegalArgumentException if the map was not opened on this member
     */
    default KeyInfo explain(String map, Object key) {
        throw new UnsupportedOperationException("this store does not explain keys");
    }

    /** What this member waits for from others. */
    TrafficInfo traffic();

    /** What this member keeps for members that are down or missed a write, until these can take it. */
    HintsInfo hints();

    /** How far the comparison of this member's keys with those of the other replicas is. */
    RepairInfo repair();

    /**
     * Compares all that this member holds with the other replicas now, and evens out the differences: as
     * {@link #startRepair(String)}, of all maps of all members that are alive.
     */
    CompletableFuture<RepairResult> startRepair();

    /**
     * Compares all partitions of a map that this member holds with their other replicas, in the background and one
     * after the other, and evens out the differences. At the end all replicas of a partition hold the newest of every
     * key that any of them held when its comparison began. Reads and writes go on; {@link #repair()} tells how far it
     * is. To repair a whole mesh, ask enough members for every partition to be held by one of them.
     *
     * @return completes on a thread of the store that is there for the application's code, with an error only if the
     *     store is closed before, or if no member that is alive has such a map; partitions that could not be repaired
     *     are named in the result
     * @throws OverloadedException if too many repairs wait
     * @throws StoreException if this store is alone
     */
    CompletableFuture<RepairResult> startRepair(String map);

    /**
     * As {@link #startRepair(String)}, of one partition.
     *
     * @throws IllegalArgumentException if there is no such partition, or this member does not hold it
     */
    CompletableFuture<RepairResult> startRepair(String map, int partition);

    /**
     * Gives up what this member cannot read of damaged tables and no other member has: the only copy of each key was
     * here, or the other replicas were taken out of the ring. Until then reads of these keys fail, and members that are
     * to take them over wait. From then on reads find what is left, which may be an older value or none. The damaged
     * files stay in the directory {@code quarantine}. What other replicas can repair is left to them. A backup is the
     * better way where there is one.
     *
     * @return of how many tables something was given up; less than {@link StorageInfo} counts if some are being merged
     *     or repaired: then this may be called again
     * @throws StoreException if the disk fails
     * @throws StoreReadOnlyException if the store takes no more writes
     */
    int giveUpDamaged();

    /** Writes all memtables to SSTables and returns when that is done. */
    void flush();

    /**
     * Merges all that this member stores of a map, and returns when that is done. The space of values that were
     * replaced, deleted or have expired comes back. A small record of each deletion stays until gc grace is over and
     * all replicas were compared. Runs in the calling thread at full speed, while reads and writes go on. Other members
     * are not asked.
     *
     * @throws IllegalArgumentException if this member stores no such map
     * @throws StoreException if the disk has no room for the map's tables once more, or fails; nothing is lost then
     */
    default void compact(String map) {
        throw new UnsupportedOperationException("this store does not merge tables on request");
    }

    /**
     * Takes a snapshot of this member: a directory of its own in {@code snapshots} of the store's directory, with all
     * that this member had acknowledged before the call, and of what is written meanwhile all up to some moment. Tables
     * are links to the files of the store where the disk knows such, so a snapshot takes no more time than a flush, and
     * space only for what the store drops later. Reads, writes and merges go on. When this returns, the snapshot
     * survives a loss of power; one that was interrupted is deleted when the store is opened again.
     *
     * @param name 1 to 64 letters, digits, '.', '_' and '-', the first of which is no '.'
     * @return the snapshot's directory, which can be copied to another place and opened there
     * @throws IllegalArgumentException if the name cannot be that of a snapshot
     * @throws StoreException if there is one of that name, or the disk fails; the store goes on then
     * @throws StoreReadOnlyException if the store takes no more writes, since it cannot be flushed then
     */
    Path snapshot(String name);

    /** The names of all snapshots of this member, in their order. */
    List<String> snapshots();

    /**
     * Deletes a snapshot.
     *
     * @throws StoreException if there is none of that name, or the disk fails
     */
    void deleteSnapshot(String name);

    /**
     * Backs this member up: all that it had acknowledged before the call. Only tables that no earlier backup of it in
     * the repository has are copied, and every copy is checked. Members may share a repository and use it at the same
     * time. When this returns, the backup survives a loss of power of the repository's disk; one that was interrupted
     * is not listed, harms no other one, and is cleared away by the next.
     *
     * <p>A backup of a mesh is one of each member. These are not of one moment: see docs/operating.md.
     *
     * @param repository a directory for backups, which is created if it is missing
     * @throws IllegalArgumentException if the repository lies in the store's own directory
     * @throws CorruptDataException if a table is damaged; then there is no backup
     * @throws StoreException if a disk fails, or another backup of this member goes on; the store goes on then
     * @throws StoreReadOnlyException if the store takes no more writes, since it cannot be flushed then
     */
    BackupInfo backup(Path repository);

    /** All backups of a repository, of all members, in the order of time. */
    List<BackupInfo> backups(Path repository);

    /**
     * Deletes a backup, of whatever member, and the tables that no other one needs.
     *
     * @throws IllegalArgumentException if this cannot be the name of a backup
     * @throws StoreException if there is none of that name, or a disk fails
     */
    void deleteBackup(Path repository, String id);
}
