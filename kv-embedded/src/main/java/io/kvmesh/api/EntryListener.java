package io.kvmesh.api;

/**
 * Gets the events of a {@linkplain KvMap#watch watch}.
 *
 * <p>The calls of one watch come one after the other, on threads that the store keeps for code of the application. A
 * listener may take any time and may call the map. What it throws is logged, and the watch goes on with the next event.
 */
@FunctionalInterface
public interface EntryListener<K, V> {
    /** A key has a new state. */
    void onEvent(EntryEvent<K, V> event);

    /**
     * All writes that were acknowledged before some recent moment have been delivered. Called about once a second, and
     * for the first time when the present entries are complete, if they were asked for.
     *
     * @param token names that moment for {@link WatchOptions#after}
     */
    default void onProgress(String token) {}

    /**
     * All earlier events are void: forget them. The present entries follow, and {@link #onProgress} comes when they are
     * complete. Called after a large map was cleared, when this member's ring has merged into another one, and when
     * the watch has fallen behind by more than {@code gcGrace}.
     */
    default void onReset() {}

    /**
     * The watch has ended, and this is the last call. Not called after {@link KvWatch#close}.
     *
     * @param cause a {@link StoreClosedException}, or an {@link IllegalStateException} if the map was dropped
     */
    default void onEnd(RuntimeException cause) {}
}
