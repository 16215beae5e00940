package io.kvmesh.cli;

import io.kvmesh.http.Json;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.commons.csv.CSVFormat;
import org.apache.commons.csv.CSVParser;
import org.apache.commons.csv.CSVRecord;
import org.apache.commons.csv.QuoteMode;
import org.jspecify.annotations.Nullable;

/**
 * Reads the entries of a file of JSON Lines or CSV, as people and spreadsheets save it. Immutable.
 *
 * <p>The encoding is told by its mark, by the zeros of UTF-16, or by whether it is UTF-8; else it is Windows-1252. The
 * header is the first row that has a cell {@code key} beside another one, and it tells the separator. Empty rows are
 * skipped. Anything else that does not fit ends the reading, with its line.
 */
final class EntryFile {
    private static final List<Character> SEPARATORS = List.of(',', ';', '\t', '|');
    private static final int TITLE_LINES_MAX = 50;
    private static final int HEAD_BYTES = 4_096;

    private final Path file;
    private final String name;
    private final Charset charset;
    private final Json json = new Json();

    /** Takes one entry: key, value and ttl. */
    interface Reading {
        void accept(long line, Map<String, @Nullable Object> entry);
    }

    /** @param name how messages call the file */
    EntryFile(Path file, String name, @Nullable Charset given) throws IOException {
        this.file = file;
        this.name = name;
        this.charset = given == null ? charsetOf() : given;
    }

    Charset charset() {
        return charset;
    }

    private Charset charsetOf() throws IOException {
        String head;
        try (InputStream bytes = Files.newInputStream(file)) {
            head = new String(bytes.readNBytes(HEAD_BYTES), StandardCharsets.ISO_8859_1);
        }
        if (head.startsWith("PK\3\4") || head.startsWith("\u00d0\u00cf\u0011") || head.startsWith("\u001f\u008b")) {
            throw new Failure(Failure.USAGE, name + " is a workbook or an archive; save it as CSV, or unpack it");
        }
        if (head.startsWith("\u00ff\u00fe") || head.matches("(?s)[^\0]\0[^\0]\0.*")) {
            return StandardCharsets.UTF_16LE;
        }
        if (head.startsWith("\u00fe\u00ff") || head.matches("(?s)\0[^\0]\0[^\0].*")) {
            return StandardCharsets.UTF_16BE;
        }
        return isUtf8() ? StandardCharsets.UTF_8 : Charset.forName("windows-1252");
    }

    /** A file that has both UTF-8 and something else would be garbled by either reading. */
    private boolean isUtf8() throws IOException {
        long firstOther = 0;
        boolean hasUtf8 = false;
        try (BufferedReader lines = Files.newBufferedReader(file, StandardCharsets.ISO_8859_1)) {
            long number = 1;
            for (String line = lines.readLine(); line != null; line = lines.readLine(), number++) {
                if (line.chars().anyMatch(c -> c > 0x7F)) {
                    byte[] bytes = line.getBytes(StandardCharsets.ISO_8859_1);
                    boolean isValid = Arrays.equals(
                            new String(bytes, StandardCharsets.UTF_8).getBytes(StandardCharsets.UTF_8), bytes);
                    hasUtf8 |= isValid;
                    firstOther = isValid || firstOther > 0 ? firstOther : number;
                }
            }
        }
        if (hasUtf8 && firstOther > 0) {
            throw wrong(firstOther, "it is not UTF-8, and other lines are; mend it, or name the --encoding");
        }
        return firstOther == 0;
    }

    private BufferedReader open() throws IOException {
        BufferedReader text = Files.newBufferedReader(file, charset);
        text.mark(1);
        if (text.read() != '\uFEFF') {
            text.reset();
        }
        return text;
    }

    /** Whether the first thing in it begins an object or a list. */
    boolean looksLikeJson() throws IOException {
        try (BufferedReader text = open()) {
            return text.lines()
                    .filter(line -> !line.isBlank())
                    .findFirst()
                    .orElse("{")
                    .matches("(?s)\\s*(\\{|\\[\\s*(\\{|$)).*");
        }
    }

    void readJsonLines(Reading reading) throws IOException {
        try (BufferedReader text = open()) {
            long number = 1;
            for (String line = text.readLine(); line != null; line = text.readLine(), number++) {
                // Files that were joined have a mark in their middle.
                String bare = line.replaceFirst("^\uFEFF", "").strip();
                if (!bare.isEmpty()) {
                    reading.accept(number, entryOf(number, bare));
                }
            }
        }
    }

    private Map<String, @Nullable Object> entryOf(long number, String line) {
        Tree entry;
        try {
            entry = new Tree(json.parse(line));
        } catch (IllegalArgumentException e) {
            throw wrong(number, e.getMessage() + "; each line must be one object, as {\"key\": ..., \"value\": ...}");
        }
        // What scan --json prints can be read, too.
        List<String> known = List.of(Columns.KEY, Columns.VALUE, Columns.TTL, "ttl_remaining", "version", "timestamp");
        if (entry.fields().isEmpty() || !known.containsAll(entry.fields().keySet())) {
            throw wrong(
                    number,
                    "it must be an object of key, value and perhaps ttl, and has "
                            + entry.fields().keySet());
        }
        Tree ttl = entry.at(entry.at(Columns.TTL).isMissing() ? "ttl_remaining" : Columns.TTL);
        return Json.object(
                Columns.KEY,
                entry.at(Columns.KEY).plain(),
                Columns.VALUE,
                entry.at(Columns.VALUE).plain(),
                Columns.TTL,
                ttl.plain());
    }

    /** @param names null where a column has no name */
    private record Header(long line, CSVFormat format, List<@Nullable String> names) {}

    /** @param decimalMark 0 if the user has not said it */
    void readCsv(Columns columns, char decimalMark, Reading reading) throws IOException {
        try (BufferedReader text = open()) {
            Header header = readHeader(text, columns);
            char mark = decimalMark == 0 && header.format.getDelimiterString().equals(",") ? '.' : decimalMark;
            CSVParser rows = header.format.parse(text);
            Iterator<CSVRecord> records = rows.iterator();
            long line = header.line + 1;
            while (hasNext(records, line)) {
                List<@Nullable String> cells = Arrays.asList(records.next().values());
                if (!isEmpty(cells)) {
                    Map<String, @Nullable Object> entry;
                    try {
                        entry = columns.entryOf(cellsByName(cells, header, columns), mark);
                    } catch (IllegalArgumentException e) {
                        throw wrong(line, String.valueOf(e.getMessage()));
                    }
                    reading.accept(line, entry);
                }
                line = header.line + rows.getCurrentLineNumber() + 1;
            }
        }
    }

    private boolean hasNext(Iterator<CSVRecord> records, long line) {
        try {
            return records.hasNext();
        } catch (UncheckedIOException e) {
            throw wrong(
                    line,
                    e.getCause() instanceof CharacterCodingException
                            ? "from about here on it is not " + charset + "; name the --encoding"
                            : "a quote is not closed, or text follows it; a quote within quotes is written twice");
        }
    }

    /** A spreadsheet saves an empty row as separators, and DOS ends a file with Ctrl-Z. */
    private static boolean isEmpty(List<@Nullable String> cells) {
        return cells.stream()
                .allMatch(cell -> cell == null || cell.replace('\u001a', ' ').isBlank());
    }

    private static Map<String, @Nullable String> cellsByName(
            List<@Nullable String> cells, Header header, Columns columns) {
        Map<String, @Nullable String> named = new HashMap<>();
        int repeated = 0;
        for (int i = 0; i < Math.max(cells.size(), header.names.size()); i++) {
            String column = i < header.names.size() ? header.names.get(i) : null;
            String cell = i < cells.size() ? cells.get(i) : null;
            if (column == null && cell != null && !cell.isBlank()) {
                throw new IllegalArgumentException(
                        "cell " + (i + 1) + ", '" + cell + "', has no column; put a text with the separator in quotes");
            }
            if (column != null && i >= cells.size() && !column.equals(Columns.TTL)) {
                throw new IllegalArgumentException("it ends before column '" + column + "'");
            }
            if (column != null) {
                named.put(column, cell);
                repeated += cell != null && column.equals(columns.named(cell)) ? 1 : 0;
            }
        }
        if (repeated == named.size() && named.size() > 1) {
            throw new IllegalArgumentException("it repeats the header");
        }
        return named;
    }

    private Header readHeader(BufferedReader text, Columns columns) throws IOException {
        String line = text.readLine();
        for (long number = 1; line != null && number <= TITLE_LINES_MAX; number++, line = text.readLine()) {
            for (char separator : SEPARATORS) {
                List<String> cells = Stream.of(line.split(Pattern.quote(String.valueOf(separator)), -1))
                        .map(cell -> cell.replace("\"", ""))
                        .toList();
                if (cells.stream().filter(cell -> !cell.isBlank()).count() > 1
                        && cells.stream().anyMatch(cell -> Columns.KEY.equals(columns.named(cell)))) {
                    // Who types "key, value" means no blank before each value.
                    boolean isPadded = cells.stream().skip(1).allMatch(cell -> cell.startsWith(" "));
                    CSVFormat format = CSVFormat.RFC4180
                            .builder()
                            .setDelimiter(separator)
                            .setQuoteMode(QuoteMode.ALL_NON_NULL)
                            .setIgnoreSurroundingSpaces(isPadded)
                            .get();
                    return new Header(number, format, namesOf(cells, columns, number));
                }
            }
        }
        throw new Failure(
                Failure.USAGE,
                name + " has no header in its first " + TITLE_LINES_MAX + " lines; put this one above the rows: "
                        + String.join(",", columns.names()));
    }

    private List<@Nullable String> namesOf(List<String> cells, Columns columns, long line) {
        List<@Nullable String> names = new ArrayList<>();
        for (String cell : cells) {
            String column = columns.named(cell);
            if (column == null ? !cell.isBlank() : names.contains(column)) {
                throw wrong(
                        line,
                        "the column '" + cell.strip() + "' is " + (column == null ? "not known" : "there twice")
                                + "; the columns of this map are " + columns.names());
            }
            names.add(column);
        }
        List<String> missing = columns.names().stream()
                .filter(column -> !column.equals(Columns.TTL) && !names.contains(column))
                .toList();
        if (!missing.isEmpty()) {
            throw wrong(
                    line,
                    "the header lacks " + missing + "; an entry is replaced as a whole, so add them, empty if need be");
        }
        return names;
    }

    Failure wrong(long line, String reason) {
        return new Failure(Failure.USAGE, name + ", line " + line + ": " + reason);
    }
}
