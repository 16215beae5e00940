package io.kvmesh.cli;

import java.io.IOException;
import java.io.Reader;

/**
 * A reader that fails when one row of a file grows too long. Confined to one thread. An open quote makes the rest of a
 * file one cell, which a parser would collect until the heap is full.
 */
final class RowLimit extends Reader {
    private final Reader text;
    private final long charsMax;
    private long chars;

    /** The present row has more characters than the limit. */
    static final class Exceeded extends RuntimeException {
        private static final long serialVersionUID = 1L;
    }

    RowLimit(Reader text, long charsMax) {
        this.text = text;
        this.charsMax = charsMax;
    }

    /** Counts from zero again. What a parser has read ahead, a few thousand characters, is not counted. */
    void startRow() {
        chars = 0;
    }

    @Override
    public int read(char[] buffer, int offset, int length) throws IOException {
        if (chars > charsMax) {
            throw new Exceeded();
        }
        int count = text.read(buffer, offset, length);
        chars += Math.max(0, count);
        return count;
    }

    @Override
    public void close() throws IOException {
        text.close();
    }
}
