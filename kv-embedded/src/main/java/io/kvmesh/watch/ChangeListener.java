package io.kvmesh.watch;

/** An {@link io.kvmesh.api.EntryListener} for events that are not decoded yet. Its calls never overlap. */
public interface ChangeListener {
    void onChange(Change change);

    void onProgress(String token);

    void onReset();

    void onEnd(RuntimeException cause);
}
