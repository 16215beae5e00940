package io.kvmesh.http;

import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.JsonLocation;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.core.StreamReadFeature;
import com.fasterxml.jackson.core.io.JsonEOFException;
import com.fasterxml.jackson.core.json.JsonWriteFeature;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.StringWriter;
import java.io.UncheckedIOException;
import java.lang.reflect.RecordComponent;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Reads JSON into maps, lists, texts, numbers and booleans, and writes those. Immutable, safe for any thread.
 *
 * <p>Records are written as objects with their components in snake case, and constants in small letters.
 */
public final class Json {
    private static final int DEPTH_MAX = 128;

    /** What a small object or list takes of the heap, which is far more than its text. */
    private static final int PART_BYTES = 96;

    private final JsonFactory factory = JsonFactory.builder()
            .enable(StreamReadFeature.STRICT_DUPLICATE_DETECTION)
            .disable(JsonFactory.Feature.INTERN_FIELD_NAMES)
            .build();

    /** An object of name, value, name, value, in this order. */
    public static Map<String, @Nullable Object> object(@Nullable Object... namesAndValues) {
        Map<String, @Nullable Object> object = new LinkedHashMap<>();
        for (int i = 0; i < namesAndValues.length; i += 2) {
            object.put(String.valueOf(namesAndValues[i]), namesAndValues[i + 1]);
        }
        return object;
    }

    /**
     * The plain data of a JSON text.
     *
     * @throws IllegalArgumentException if this is not exactly one value, saying where
     */
    public @Nullable Object parse(String text) {
        return parse(text.getBytes(StandardCharsets.UTF_8), bytes -> {});
    }

    /** @param room is told of the memory that each part will take, and may throw */
    @Nullable
    Object parse(byte[] text, LongConsumer room) {
        try (JsonParser parser = factory.createParser(text)) {
            Object value = read(parser, parser.nextToken(), room, 0);
            if (parser.nextToken() != null) {
                throw new IllegalArgumentException("the JSON goes on behind its end" + where(parser.currentLocation()));
            }
            return value;
        } catch (JsonEOFException e) {
            throw new IllegalArgumentException("the JSON ends before it is complete", e);
        } catch (JsonProcessingException e) {
            String reason = e.getOriginalMessage().replaceFirst("(?s)( ?\\((for|start marker) |: enable `).*", "");
            throw new IllegalArgumentException("malformed JSON" + where(e.getLocation()) + ": " + reason, e);
        } catch (IOException e) {
            throw new IllegalArgumentException("malformed JSON: " + e.getMessage(), e);
        }
    }

    private static String where(@Nullable JsonLocation place) {
        if (place == null) {
            return "";
        }
        return " at " + (place.getLineNr() > 1 ? "line " + place.getLineNr() + ", " : "") + "column "
                + place.getColumnNr();
    }

    private static @Nullable Object read(JsonParser parser, @Nullable JsonToken token, LongConsumer room, int depth)
            throws IOException {
        if (token == null || depth > DEPTH_MAX) {
            throw new IllegalArgumentException(
                    token == null ? "the JSON is empty" : "the JSON has more than " + DEPTH_MAX + " levels");
        }
        room.accept(PART_BYTES);
        switch (token) {
            case START_OBJECT -> {
                Map<String, @Nullable Object> object = new LinkedHashMap<>();
                for (String name = parser.nextFieldName(); name != null; name = parser.nextFieldName()) {
                    object.put(name, read(parser, parser.nextToken(), room, depth + 1));
                }
                return object;
            }
            case START_ARRAY -> {
                List<@Nullable Object> list = new ArrayList<>();
                for (JsonToken next = parser.nextToken(); next != JsonToken.END_ARRAY; next = parser.nextToken()) {
                    list.add(read(parser, next, room, depth + 1));
                }
                return list;
            }
            case VALUE_NUMBER_INT -> {
                BigInteger number = parser.getBigIntegerValue();
                return number.bitLength() < Long.SIZE ? (Object) number.longValue() : number;
            }
            case VALUE_NUMBER_FLOAT -> {
                BigDecimal number = parser.getDecimalValue();
                // Decimals have no negative zero.
                return number.signum() == 0 && parser.getText().startsWith("-") ? (Object) (-0.0) : number;
            }
            case VALUE_TRUE, VALUE_FALSE -> {
                return token == JsonToken.VALUE_TRUE;
            }
            default -> {
                return token == JsonToken.VALUE_NULL ? null : parser.getText();
            }
        }
    }

    /** One line of UTF-8 with its end. */
    byte[] bytes(@Nullable Object value) {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream(256);
        try (JsonGenerator to = factory.createGenerator(bytes)) {
            write(to, value);
            to.writeRaw('\n');
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return bytes.toByteArray();
    }

    /** One line without its end. */
    public String text(@Nullable Object value) {
        return text(value, false);
    }

    /** As {@link #text}, of ASCII only, so that nothing in it can pass for another line of a log. */
    String forLog(@Nullable Object value) {
        return text(value, true);
    }

    private String text(@Nullable Object value, boolean asciiOnly) {
        StringWriter text = new StringWriter();
        try (JsonGenerator to = factory.createGenerator(text)) {
            write(to.configure(JsonWriteFeature.ESCAPE_NON_ASCII.mappedFeature(), asciiOnly), value);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return text.toString();
    }

    private static void write(JsonGenerator to, @Nullable Object value) throws IOException {
        if (value == null) {
            to.writeNull();
        } else if (value instanceof String text) {
            to.writeString(text);
        } else if (value instanceof Map<?, ?> object) {
            to.writeStartObject();
            for (Map.Entry<?, ?> field : object.entrySet()) {
                to.writeFieldName(String.valueOf(field.getKey()));
                write(to, field.getValue());
            }
            to.writeEndObject();
        } else if (value instanceof Collection<?> list) {
            to.writeStartArray();
            for (Object element : list) {
                write(to, element);
            }
            to.writeEndArray();
        } else if (value instanceof Double number && !Double.isFinite(number)) {
            to.writeNull();
        } else if (value instanceof Number number) {
            to.writeNumber(number.toString());
        } else if (value instanceof Boolean flag) {
            to.writeBoolean(flag);
        } else if (value instanceof Optional<?> optional) {
            write(to, optional.orElse(null));
        } else if (value instanceof Record record) {
            write(to, fieldsOf(record));
        } else {
            to.writeString(
                    value instanceof Enum<?> constant ? constant.name().toLowerCase(Locale.ROOT) : value.toString());
        }
    }

    /** The components of a record of this library, by their names in JSON. */
    static Map<String, @Nullable Object> fieldsOf(Record record) {
        Map<String, @Nullable Object> fields = new LinkedHashMap<>();
        for (RecordComponent component : record.getClass().getRecordComponents()) {
            StringBuilder name = new StringBuilder();
            component
                    .getName()
                    .chars()
                    .forEach(c ->
                            name.append(Character.isUpperCase(c) ? "_" : "").append((char) Character.toLowerCase(c)));
            try {
                fields.put(name.toString(), component.getAccessor().invoke(record));
            } catch (ReflectiveOperationException e) {
                throw new IllegalStateException(component + " cannot be read", e);
            }
        }
        return fields;
    }
}
