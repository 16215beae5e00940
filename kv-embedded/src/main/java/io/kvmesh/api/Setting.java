package io.kvmesh.api;

import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Describes a setting that can be given as text, for {@link KvSettings#properties} and {@link KvSettings#environment}.
 * Immutable. Frameworks and tools generate their metadata from {@link #all()}.
 *
 * @param <T> the type of its values
 */
public final class Setting<T> {
    static final String VARIABLE_PREFIX = "KVMESH_";

    private final String name;
    private final TextForm<T> form;
    private final @Nullable T defaultValue;
    private final @Nullable Rule<T> rule;
    private final String description;

    /**
     * A condition on the value of one setting.
     *
     * @param text completes "must be", given the way to print a value
     */
    record Rule<T>(Predicate<T> holds, Function<Function<T, String>, String> text) {}

    Setting(String name, TextForm<T> form, @Nullable T defaultValue, @Nullable Rule<T> rule, String description) {
        this.name = name;
        this.form = form;
        this.defaultValue = defaultValue;
        this.rule = rule;
        this.description = description;
    }

    /** Returns all settings that have a text form, in the order of the manual. */
    public static List<Setting<?>> all() {
        return Settings.all();
    }

    /** Returns the setting of a name in any spelling that {@link KvSettings#properties} takes, or nothing. */
    public static Optional<Setting<?>> named(String name) {
        return TextSettings.find(name);
    }

    /** Returns the canonical name, such as {@code gc-grace}. */
    public String name() {
        return name;
    }

    /** Returns the name of its environment variable, such as {@code KVMESH_GC_GRACE}. */
    public String variable() {
        return VARIABLE_PREFIX + name.toUpperCase(Locale.ROOT).replace('-', '_');
    }

    /**
     * Returns the class that a framework should bind the value to: {@code String}, {@code Boolean}, {@code Integer},
     * {@code Long}, {@code Double}, {@code Duration}, {@code Path}, an enum, a {@code List} of strings, or a
     * {@code Map} from strings to integers. A {@link #isSize() size} is a number of bytes.
     */
    public Class<?> type() {
        return form.type();
    }

    /** Names the text form in a few words, such as {@code duration} or {@code [host:]port}. */
    public String format() {
        return form.name();
    }

    /** Whether the value is a number of bytes, whose text may have a unit as in {@code 64MiB}. */
    public boolean isSize() {
        return form.name().equals(TextForm.SIZE_NAME);
    }

    /** Whether the value must not be displayed or logged. */
    public boolean isSecret() {
        return form.isSecret();
    }

    /** Returns the default as text, or nothing if there is none or it follows from other settings. */
    public Optional<String> defaultText() {
        return Optional.ofNullable(defaultValue).map(form.print()).filter(text -> !text.isEmpty());
    }

    /** Returns the permitted values, such as {@code between 1 and 16}. Rules that join settings are not included. */
    public Optional<String> rule() {
        return Optional.ofNullable(rule).map(known -> known.text().apply(form.print()));
    }

    /** Returns a short description in plain text. */
    public String description() {
        return description;
    }

    @Override
    public String toString() {
        return name;
    }

    TextForm<T> form() {
        return form;
    }

    @Nullable
    T defaultValue() {
        return defaultValue;
    }

    /** Whether an empty text is a fault. A template that lacks a secret must not leave a port open to all. */
    boolean needsValue() {
        return isSecret() || type() == Path.class;
    }

    /** The name in camel case, as the builder's methods and the faults spell it. */
    String label() {
        StringBuilder label = new StringBuilder();
        for (int i = 0; i < name.length(); i++) {
            if (name.charAt(i) != '-') {
                label.append(
                        i > 0 && name.charAt(i - 1) == '-' ? Character.toUpperCase(name.charAt(i)) : name.charAt(i));
            }
        }
        return label.toString();
    }

    Optional<String> faultOf(T value) {
        if (rule == null || rule.holds().test(value)) {
            return Optional.empty();
        }
        String shown = isSecret() ? "" : value instanceof String ? " '" + value + "'" : " " + value;
        return Optional.of(label() + shown + " must be " + rule.text().apply(String::valueOf));
    }
}
