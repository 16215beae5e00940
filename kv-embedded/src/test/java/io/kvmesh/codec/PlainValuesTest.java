package io.kvmesh.codec;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.kvmesh.api.CodecException;
import io.kvmesh.http.Json;
import java.lang.reflect.Type;
import java.time.DayOfWeek;
import java.time.LocalDate;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PlainValuesTest {
    sealed interface Shape {}

    record Circle(double radius) implements Shape {}

    record Drawing(
            List<Shape> shapes,
            Map<LocalDate, Set<DayOfWeek>> days,
            Map<Circle, Integer> counts,
            Object anything,
            Optional<String> note) {}

    private final Json json = new Json();
    private final PlainValues values = new Codecs(
                    Stream.concat(GoldenValues.REGISTERED.stream(), Stream.of(Shape.class, Drawing.class))
                            .toList())
            .plain();

    private String textOf(Object value, Type type) {
        return json.text(values.toPlain(value, type));
    }

    private Object valueOf(String text, Type type) {
        return values.fromPlain(json.parse(text.replace('\'', '"')), type, "value");
    }

    @Test
    void everyScalarComesBackAsItWas() {
        for (Object value : GoldenValues.scalars()) {
            Class<?> type = GoldenValues.typeOf(value);
            assertThat(values.fromPlain(json.parse(textOf(value, type)), type, "value"))
                    .as(type.getName())
                    .isEqualTo(value);
        }
    }

    @Test
    void everyObjectComesBackAsTheSameData() {
        for (Object value : GoldenValues.objects()) {
            Class<?> type = GoldenValues.typeOf(value);
            String text = textOf(value, type);
            assertThat(json.parse(textOf(values.fromPlain(json.parse(text), type, "value"), type)))
                    .isEqualTo(json.parse(text));
        }
    }

    @Test
    void whatADeclarationDoesNotTellIsNamed() {
        Drawing drawing = new Drawing(
                List.of(new Circle(Double.NaN)),
                Map.of(LocalDate.of(2026, 1, 2), Set.of(DayOfWeek.MONDAY)),
                Map.of(new Circle(-0.0), 3),
                List.of(1, 2L, "3", Set.of(4.5), Map.of("@type", "x")),
                Optional.empty());
        String text = textOf(drawing, Drawing.class).replace('"', '\'');

        assertThat(text)
                .isEqualTo("{'shapes':[{'@type':'" + Circle.class.getName()
                        + "','radius':'NaN'}],'days':{'2026-01-02':['MONDAY']},"
                        + "'counts':[[{'radius':-0.0},3]],'anything':[{'@type':'int','@value':1},2,'3',{'@type':'set','@value':[4.5]},"
                        + "{'@type':'map','@value':[['@type','x']]}],'note':null}");
        assertThat(valueOf(text, Drawing.class)).isEqualTo(drawing);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
            {'anything':{'@type':'java.lang.ProcessBuilder'}} | value.anything: "@type" is 'java.lang.ProcessBuilder', which is no
            {'shapes':[{'radius':1}]} | value.shapes[0]: must be an object with "@type"
            {'shapes':[{'@type':'int','@value':1}]} | not a java.lang.Integer
            {'counts':[[{},1]]} | radius: must be a double, not null
            {'counts':[[{'radius':1e999},1]]} | must be a Double
            {'counts':[[{'radius':1},2147483648]]} | must be a whole number in the range of int
            {'counts':[[{'radius':1},1e999999999]]} | must be a whole number in the range of int
            {'counts':[[{'radius':1},1.5]]} | must be a whole number in the range of int
            {'days':{'2.1.2026':[]}} | must be a LocalDate as ISO 8601 writes it, not '2.1.2026'
            {'days':{'2026-01-02':['Monday']}} | must be one of [MONDAY,
            {'nots':'x'} | there is no field 'nots'
            """)
    void whatDoesNotFitIsNamedWithItsPlace(String text, String reason) {
        assertThatThrownBy(() -> valueOf(text, Drawing.class))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining(reason);
    }

    @Test
    void aValueThatContainsItselfIsRefused() {
        List<Object> cyclic = new ArrayList<>();
        cyclic.add(cyclic);
        assertThatThrownBy(() -> textOf(cyclic, List.class))
                .isInstanceOf(CodecException.class)
                .hasMessageContaining("refers to itself");
    }
}
