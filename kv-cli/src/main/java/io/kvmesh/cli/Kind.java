package io.kvmesh.cli;

import java.util.Locale;

/** The kinds of map, as the HTTP API names them. */
enum Kind {
    ORDINARY,
    SIBLINGS,
    COUNTER,
    SET,
    FIELDS;

    /** @param types as the member tells them. An older member tells no kind, and has only ordinary maps */
    static Kind of(Tree types) {
        String label = types.text("kind");
        return label.isEmpty() ? ORDINARY : valueOf(label.toUpperCase(Locale.ROOT));
    }

    /** The field of an entry, and the column of a file, that has what is stored under a key. */
    String valueField() {
        return this == SIBLINGS || this == SET ? "values" : "value";
    }

    boolean mergesByItself() {
        return this != ORDINARY && this != SIBLINGS;
    }

    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT);
    }
}
