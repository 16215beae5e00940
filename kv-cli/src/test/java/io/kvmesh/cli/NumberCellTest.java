package io.kvmesh.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class NumberCellTest {
    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
            1,234.25 | number | UNKNOWN | 1234.25
            1.234,25 | number | UNKNOWN | 1234.25
            -1.234,25 | number | COMMA | -1234.25
            1 234,567 | number | UNKNOWN | 1234.567
            1\u202f234\u202f567 | integer | UNKNOWN | 1234567
            1'234.25 | number | UNKNOWN | 1234.25
            12,34,567.5 | number | UNKNOWN | 1234567.5
            1,234,567 | integer | UNKNOWN | 1234567
            1.234.567,00 | integer | COMMA | 1234567
            1,234 | integer | POINT | 1234
            1.234 | number | COMMA | 1234
            1,234 | number | COMMA | 1.234
            1.234 | number | LIKELY_POINT | 1.234
            0,125 | number | UNKNOWN | 0.125
            1234,567 | number | UNKNOWN | 1234.567
            \u22121,5E3 | number | UNKNOWN | -1.5E3
            """)
    void aNumberWithOneReadingIsRead(String cell, String kind, NumberCell.Mark mark, String number) {
        assertThat(NumberCell.read(cell, kind, mark)).hasToString(number);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            1,234 | number | UNKNOWN | may be a fraction or thousands; name the decimal mark with --decimal
            1.234 | number | UNKNOWN | may be a fraction or thousands
            1.234 | integer | LIKELY_POINT | may be a fraction or thousands
            1,25 | number | LIKELY_POINT | --decimal , reads it
            1,234.25 | number | COMMA | --decimal . reads it
            1.234.567 | integer | POINT | --decimal , reads it
            1.234,25 | number | LIKELY_POINT | --decimal , reads it
            """)
    void aNumberWithTwoReadingsNamesTheOption(String cell, String kind, NumberCell.Mark mark, String reason) {
        assertThatThrownBy(() -> NumberCell.read(cell, kind, mark)).hasMessageContaining(reason);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            1,23.5
            1.2.2026
            192.168.100.20
            1,234.567,8
            """)
    void whatOnlyResemblesANumberIsLeftForTheMemberToRefuse(String cell) {
        assertThat(NumberCell.read(cell, "number", NumberCell.Mark.UNKNOWN)).isEqualTo(cell);
    }
}
