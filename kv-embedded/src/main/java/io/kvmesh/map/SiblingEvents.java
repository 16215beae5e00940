package io.kvmesh.map;

import io.kvmesh.api.CodecException;
import io.kvmesh.api.EntryEvent;
import io.kvmesh.api.EntryListener;
import io.kvmesh.api.Siblings;
import io.kvmesh.model.Cell;
import io.kvmesh.model.Key;
import io.kvmesh.model.SiblingState;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Decodes the events of a sibling map, whose contexts depend on their keys. Immutable. */
record SiblingEvents<K, V>(SiblingAccess<K, ?, V> access, EntryListener<K, Siblings<V>> listener)
        implements EntryListener<Key, Cell> {
    private static final Logger LOG = LoggerFactory.getLogger(SiblingEvents.class);

    SiblingEvents {
        Objects.requireNonNull(listener, "listener");
    }

    @Override
    public void onEvent(EntryEvent<Key, Cell> event) {
        Key key = event.key();
        Siblings<V> value = decodeIfPossible(key, event.value());
        if (value != null || event.value() == null) {
            listener.onEvent(new EntryEvent<>(
                    event.kind(),
                    access.state().decodeKey(key),
                    value,
                    decodeIfPossible(key, event.previous()),
                    event.version(),
                    event.expiry()));
        }
    }

    private @Nullable Siblings<V> decodeIfPossible(Key key, @Nullable Cell cell) {
        try {
            return cell == null ? null : access.siblingsOf(key, SiblingState.decode(cell.value()));
        } catch (CodecException e) {
            LOG.warn(
                    "A watch of map '{}' passes over siblings that cannot be decoded",
                    access.state().name(),
                    e);
            return null;
        }
    }

    @Override
    public void onProgress(String token) {
        listener.onProgress(token);
    }

    @Override
    public void onReset() {
        listener.onReset();
    }

    @Override
    public void onEnd(RuntimeException cause) {
        listener.onEnd(cause);
    }
}
