package io.kvmesh.fuzz;

import java.io.IOException;
import java.util.List;

/** Gives bytes from outside to a decoder. A refusal by the declared error is swallowed; anything else is a bug. */
public interface FuzzTarget extends AutoCloseable {
    /** Inputs that are sound, from which others are made. */
    List<byte[]> samples();

    void take(byte[] input) throws Exception;

    @Override
    default void close() throws IOException {}
}
