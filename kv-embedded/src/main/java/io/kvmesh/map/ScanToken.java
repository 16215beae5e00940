package io.kvmesh.map;

import io.kvmesh.api.CodecException;
import io.kvmesh.codec.ByteReader;
import io.kvmesh.codec.ByteWriter;
import io.kvmesh.codec.MalformedBytesException;
import io.kvmesh.model.Key;
import io.kvmesh.model.KeyOrder;
import java.util.Base64;

/** A place in a map as a text, which docs/formats/scan-token.md describes. Stateless. */
final class ScanToken {
    private static final int VERSION = 1;
    private static final int HEAD_BYTES = 1 + 8;
    private static final int CHECKSUM_BYTES = 4;

    private ScanToken() {}

    static String of(MapState<?, ?> state, Key key) {
        byte[] userKey = key.userKey();
        ByteWriter token = new ByteWriter(HEAD_BYTES + userKey.length + CHECKSUM_BYTES);
        token.putByte(VERSION).putLong(state.id().value()).putBytes(userKey);
        token.putInt(ByteReader.checksum(token.toBytes(), 0, HEAD_BYTES + userKey.length));
        return Base64.getUrlEncoder().withoutPadding().encodeToString(token.toBytes());
    }

    /** @throws IllegalArgumentException if the text is no place in this map */
    static Key read(MapState<?, ?> state, String token) {
        try {
            byte[] bytes = Base64.getUrlDecoder().decode(token);
            int keyBytes = bytes.length - HEAD_BYTES - CHECKSUM_BYTES;
            ByteReader reader = new ByteReader(bytes);
            if (keyBytes < 0 || reader.readUnsignedByte() != VERSION) {
                throw new MalformedBytesException("its first byte or its length is wrong");
            }
            long map = reader.readLong();
            byte[] userKey = reader.readBytes(keyBytes);
            if (reader.readInt() != ByteReader.checksum(bytes, 0, HEAD_BYTES + keyBytes)) {
                throw new MalformedBytesException("its checksum is wrong");
            }
            if (map != state.id().value()) {
                throw new MalformedBytesException("it belongs to another map");
            }
            Key key = KeyOrder.bound(userKey);
            state.decodeKey(key);
            return key;
        } catch (MalformedBytesException | CodecException | IllegalArgumentException e) {
            throw new IllegalArgumentException(
                    "'" + token + "' is no place in map '" + state.name() + "' that KvPage.next() told: "
                            + e.getMessage(),
                    e);
        }
    }
}
