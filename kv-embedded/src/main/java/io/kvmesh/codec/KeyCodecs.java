package io.kvmesh.codec;

import io.kvmesh.api.CodecException;
import io.kvmesh.codec.OrderedForms.OrderedForm;
import java.lang.invoke.MethodType;
import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** Finds the key codec of a type. Stateless. */
final class KeyCodecs {
    /** Records within records, counted from the key itself. */
    static final int RECORD_DEPTH_MAX = 16;

    private static final String SUPPORTED =
            "keys may be String, byte[], Boolean, Byte, Short, Character, Integer, Long,"
                    + " Float, Double, BigInteger, UUID, Instant, Duration, LocalDate, LocalTime, LocalDateTime,"
                    + " and records of these";

    private KeyCodecs() {}

    /** @throws CodecException if the type has no ordered form */
    static <K> KeyCodec<K> of(Class<K> type) {
        Class<?> boxed = boxed(type);
        OrderedForm<Object> form = boxed.isRecord() ? OrderedRecord.of(boxed) : builtIn(boxed, "key type");
        return new OrderedKeyCodec<>(boxed, form);
    }

    @SuppressWarnings("unchecked") // The table pairs each class with its own form.
    static OrderedForm<Object> builtIn(Class<?> type, String what) {
        OrderedForm<?> form = OrderedForms.of(type);
        if (form == null) {
            throw new CodecException(what + " " + type.getName() + " has no ordered encoding: " + advice(type));
        }
        return (OrderedForm<Object>) form;
    }

    static Class<?> boxed(Class<?> type) {
        return MethodType.methodType(type).wrap().returnType();
    }

    private static String advice(Class<?> type) {
        if (type.isEnum()) {
            return "the order of an enum changes when a constant is inserted; use its name() as a String";
        }
        if (type == BigDecimal.class) {
            return "2.0 and 2.00 are different but compare as equal; use a BigInteger of the smallest unit";
        }
        return SUPPORTED;
    }

    /** The key codec of one ordered form. Immutable. */
    private static final class OrderedKeyCodec<K> implements KeyCodec<K> {
        private static final int CAPACITY_BYTES = 32;

        private final Class<?> type;
        private final OrderedForm<Object> form;

        OrderedKeyCodec(Class<?> type, OrderedForm<Object> form) {
            this.type = type;
            this.form = form;
        }

        @Override
        public String name() {
            return form.name();
        }

        @Override
        public byte[] encode(K key) {
            if (!type.isInstance(key)) {
                throw new CodecException(
                        "key " + key + " is a " + key.getClass().getName() + ", not a " + type.getName());
            }
            ByteWriter out = new ByteWriter(CAPACITY_BYTES);
            try {
                form.write(out, key);
            } catch (RuntimeException e) {
                throw new CodecException("cannot encode a key of type " + type.getName() + ": " + e.getMessage(), e);
            }
            return out.toBytes();
        }

        @Override
        @SuppressWarnings("unchecked") // The form was chosen by the class of K.
        public K decode(byte[] bytes, int offset, int length) {
            try {
                ByteReader in = new ByteReader(bytes, offset, length);
                Object key = form.read(in);
                if (in.remaining() != 0) {
                    throw new MalformedBytesException(in.remaining() + " bytes are left over");
                }
                return (K) key;
            } catch (RuntimeException e) {
                throw new CodecException("cannot decode a key of type " + type.getName() + ": " + e.getMessage(), e);
            }
        }
    }

    /** Records, component by component: each but the last in its delimited form. Immutable. */
    private static final class OrderedRecord extends OrderedForm<Object> {
        private final RecordShape shape;
        private final List<OrderedForm<Object>> components;

        private OrderedRecord(RecordShape shape, List<OrderedForm<Object>> components) {
            super(components.stream().map(OrderedForm::name).collect(Collectors.joining(",", "record.1(", ")")));
            this.shape = shape;
            this.components = components;
        }

        /** @throws CodecException naming the component that has no ordered form */
        static OrderedRecord of(Class<?> type) {
            return of(type, TypeNames.inSource(type), 1);
        }

        private static OrderedRecord of(Class<?> type, String path, int depth) {
            if (depth > KeyCodecs.RECORD_DEPTH_MAX) {
                throw new CodecException(
                        "key record " + path + " is nested deeper than " + KeyCodecs.RECORD_DEPTH_MAX + " levels");
            }
            RecordShape shape = RecordShape.of(type);
            if (shape.size() == 0) {
                throw new CodecException("key record " + path + " has no component: all its instances are one key");
            }
            List<OrderedForm<Object>> components = new ArrayList<>();
            for (int i = 0; i < shape.size(); i++) {
                Class<?> component = KeyCodecs.boxed(shape.component(i).getType());
                String componentPath = path + "." + shape.component(i).getName();
                components.add(
                        component.isRecord()
                                ? of(component, componentPath, depth + 1)
                                : KeyCodecs.builtIn(component, "component " + componentPath));
            }
            return new OrderedRecord(shape, components);
        }

        @Override
        void write(ByteWriter out, Object record) {
            int last = components.size() - 1;
            for (int i = 0; i < last; i++) {
                components.get(i).writeDelimited(out, component(record, i));
            }
            components.get(last).write(out, component(record, last));
        }

        @Override
        Object read(ByteReader in) {
            @Nullable Object[] values = new Object[components.size()];
            int last = components.size() - 1;
            for (int i = 0; i < last; i++) {
                values[i] = components.get(i).readDelimited(in);
            }
            values[last] = components.get(last).read(in);
            return shape.create(values);
        }

        @Override
        void writeDelimited(ByteWriter out, Object record) {
            for (int i = 0; i < components.size(); i++) {
                components.get(i).writeDelimited(out, component(record, i));
            }
        }

        @Override
        Object readDelimited(ByteReader in) {
            @Nullable Object[] values = new Object[components.size()];
            for (int i = 0; i < values.length; i++) {
                values[i] = components.get(i).readDelimited(in);
            }
            return shape.create(values);
        }

        private Object component(Object record, int index) {
            Object value = shape.get(record, index);
            if (value == null) {
                throw new MalformedBytesException(
                        "component " + shape.component(index).getName() + " of key " + TypeNames.inSource(shape.type())
                                + " is null");
            }
            return value;
        }
    }
}
