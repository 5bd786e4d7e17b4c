"""Reads CSV and other delimited text with the ``csv`` module, after finding its dialect."""

from __future__ import annotations

import csv
import itertools
import re
from collections import Counter
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TextIO

from nodedb.cli.importer.findings import Grade, ImportStopped, SourcePlace
from nodedb.cli.importer.tables.grid import BARE_NULL, CellGrid, GridBlock, GridRow, cell_text
from nodedb.cli.importer.tables.notations import readings_of

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from nodedb.cli.importer.findings import ImportFindings
    from nodedb.cli.importer.table_options import TableOptions
    from nodedb.cli.importer.tables.grid import GridCell

_DELIMITERS: Final = "\t;,|"
_NO_DELIMITER: Final = "\udfff"
"""A character that decoded text cannot contain."""
_QUOTES: Final = {"double": '"', "backslash": '"', "single": "'", "none": ""}
_DECLARATION: Final = re.compile(r'(?i)"?sep=(.)"?\1*[\r\n]+')
_ESCAPES: Final = ("\\t", "\\n", "\\\\")
_SAMPLE_ROWS: Final = 200
_BLOCK_CHARACTERS: Final = 1 << 16
_FIELD_CHARACTERS_MAX: Final = 1 << 26
"""Keeps a quote that is never closed from drawing the rest of a large file into memory."""


@dataclass(frozen=True)
class DelimitedFile:
    """A text file, and one way to split it into fields."""

    path: Path
    name: str
    encoding: str
    delimiter: str = ""
    quoting: str = "double"
    skips_spaces: bool = False

    def lines(self) -> Iterator[str]:
        """Yield the lines with their endings, without a byte order mark or DOS's end mark."""
        with self._open() as file:
            yield file.readline().lstrip("\ufeff")
            while lines := _next_lines(file):
                yield from lines

    def contains(self, text: str) -> bool:
        """Tell whether a line of the file contains a text."""
        with self._open() as file:
            chunks = iter(lambda: file.read(_BLOCK_CHARACTERS) + file.readline(), "")
            return any(text in chunk for chunk in chunks)

    def blocks(self, *, is_strict: bool = True) -> Iterator[GridBlock]:
        """Yield the rows. As in COPY, an empty field is NULL unless it is quoted."""
        with self._open() as file:
            lines, first = [file.readline().lstrip("\ufeff")], 1
            while lines:
                if first > 1 or not _DECLARATION.fullmatch(lines[0]):
                    yield from self._split(lines, first, file, is_strict=is_strict)
                first += len(lines)
                lines = _next_lines(file)

    def sample(self) -> list[GridRow]:
        """Return the first rows that are not empty."""
        blocks = self.blocks(is_strict=False)
        rows = (row for block in blocks for row in block.rows() if any(row.cells))
        return list(itertools.islice(rows, _SAMPLE_ROWS))

    def is_well_formed(self) -> bool:
        """Tell whether all quotes in the file are closed where they should be."""
        try:
            return all(self.blocks())
        except ImportStopped:
            return False

    def _open(self) -> TextIO:
        return self.path.open(encoding=self.encoding, newline="")

    def _split(
        self, lines: list[str], first: int, file: TextIO, *, is_strict: bool
    ) -> Iterator[GridBlock]:
        """Yield the rows that begin in some lines. The last may add lines of the file to them."""

        def further() -> Iterator[str]:
            for text in file:
                lines.append(text)
                yield text

        texts: Iterator[str] = itertools.chain(lines, further())
        if self.quoting == "backslash":
            texts = map(_with_doubled_quotes, texts)
        reader = csv.reader(texts, strict=is_strict, **self._dialect())
        numbers, rows = block = GridBlock([], [])
        start, count = 0, len(lines)
        has_marks = BARE_NULL in "".join(lines)
        try:
            for fields in reader:
                end = reader.line_num
                numbers.append(first + start)
                rows.append(fields if all(fields) else self._with_nulls(fields, lines[start:end]))
                if (has_marks or end > count) and BARE_NULL in fields:
                    rows[-1] = self._with_bare_nulls(rows[-1], lines[start:end])
                if (start := end) >= count:
                    break
        except csv.Error:
            yield block  # The table may end above the fault.
            column = self._faulty_column(lines[start : reader.line_num])
            raise ImportStopped(
                f"{self.name}:{first + start}: column {column}: its quotes are not closed where "
                "the field ends. If the file is not cut, --quoting none takes all its quotes for "
                "ordinary characters"
            ) from None
        yield block

    def _dialect(self) -> dict[str, Any]:
        return {
            "delimiter": self.delimiter or _NO_DELIMITER,
            "quotechar": _QUOTES[self.quoting] or None,
            "quoting": csv.QUOTE_NONE if self.quoting == "none" else csv.QUOTE_MINIMAL,
            "skipinitialspace": self.skips_spaces,
        }

    def _written_fields(self, lines: list[str]) -> Iterator[str]:
        """Yield a row's fields with their quotes, up to the first malformed one."""
        quote, delimiter = _QUOTES[self.quoting], re.escape(self.delimiter or _NO_DELIMITER)
        pattern = re.compile(
            rf"{' *+' * self.skips_spaces}((?>{quote}[^{quote}]*+{quote})++"
            rf"|(?!{quote})[^{delimiter}]*+){delimiter}"
        )
        text = "".join(lines).rstrip("\r\n") + (self.delimiter or _NO_DELIMITER)
        text = _with_doubled_quotes(text) if self.quoting == "backslash" else text
        position = 0
        while found := pattern.match(text, position):
            yield found[1]
            position = found.end()

    def _with_nulls(self, fields: list[str], lines: list[str]) -> Sequence[GridCell]:
        quote, text = _QUOTES[self.quoting], "".join(lines)
        if not quote or quote + quote not in text:
            return [field or None for field in fields]
        enclosed = self.delimiter + text.rstrip("\r\n") + self.delimiter
        if 2 * self.delimiter not in enclosed and not self.skips_spaces:
            return fields
        written = self._written_fields(lines)
        return [field if next(written, "") or field else None for field in fields]

    def _with_bare_nulls(self, cells: Sequence[GridCell], lines: list[str]) -> list[GridCell]:
        quote = _QUOTES[self.quoting]
        has_quoted = quote and BARE_NULL + quote in "".join(lines)
        written = self._written_fields(lines) if has_quoted else iter(cells)
        return [BARE_NULL if next(written, None) == BARE_NULL else cell for cell in cells]

    def _faulty_column(self, lines: list[str]) -> int:
        return 1 if self.quoting == "none" else 1 + len(list(self._written_fields(lines)))


def _next_lines(file: TextIO) -> list[str]:
    lines = file.readlines(_BLOCK_CHARACTERS)
    return lines[:-1] if lines[-1:] == ["\x1a"] else lines


def _with_doubled_quotes(text: str) -> str:
    r"""Rewrite ``\"`` and ``\\``. The csv module would also drop every other backslash."""
    return re.sub(r'\\(["\\])', lambda found: found[1].replace('"', '""'), text)


def delimited_grid(
    file: DelimitedFile, options: TableOptions, findings: ImportFindings
) -> CellGrid:
    """Find what the options leave open of a file's dialect. Raises ImportStopped."""
    csv.field_size_limit(_FIELD_CHARACTERS_MAX)
    file = replace(file, quoting=options.quoting or "double")
    delimiter = _find_delimiter(file) if options.delimiter is None else options.delimiter
    file = replace(file, delimiter=delimiter)
    if delimiter == " " or _has_spaces_after_delimiters(file):
        file = replace(file, skips_spaces=True)
        reason = "those that follow a delimiter are dropped"
        findings.add(Grade.CHANGED, SourcePlace(file.name), "spaces", reason)
    if not options.quoting and (quoting := _find_quoting(file)) != file.quoting:
        file = replace(file, quoting=quoting)
        reason = f"the file is read as with --quoting {quoting}"
        findings.add(Grade.CHANGED, SourcePlace(file.name), "quotes", reason)
    if delimiter == "\t" and file.contains(BARE_NULL) and any(map(file.contains, _ESCAPES)):
        reason = (
            "they are kept as written; if \\t, \\n and \\\\ are escapes, load the file with COPY"
        )
        findings.add(Grade.CHANGED, SourcePlace(file.name), "backslashes", reason)
    return CellGrid(file.name, file.blocks, options.is_ragged)


def _find_delimiter(file: DelimitedFile) -> str:
    if declared := _DECLARATION.fullmatch(next(file.lines())):
        return declared[1]
    samples = {each: replace(file, delimiter=each).sample() for each in _DELIMITERS}
    scores = {each: _score(rows) for each, rows in samples.items()}
    best, second = sorted(scores, key=scores.__getitem__, reverse=True)[:2]
    rows, share = samples[best], scores[best][0]
    if not share:
        return ""
    if len(rows[0].cells) == 1:
        # This is either a title above a table, or the name of the only column.
        split = next(row for row in rows if len(row.cells) > 1)
        values = [row.cells[0] for row in file.sample()[1:]]
        if all(readings_of(cell_text(value)) for value in values):
            return ""
        if any(len(row.cells) == 1 for row in rows[rows.index(split) : -1]) or share < 0.5:
            raise _delimiter_question(file, split.line, best, "")
    if scores[best] == scores[second] and best != "\t":
        raise _delimiter_question(file, rows[0].line, best, second)
    return best


def _score(rows: list[GridRow]) -> tuple[float, int, float]:
    """Rate a split: rows should be equally long, leave no quotes behind and give typed values."""
    lengths = Counter(len(row.cells) for row in rows if len(row.cells) > 1)
    if not lengths:
        return 0, 0, 0
    cells = [cell_text(cell) for row in rows[:20] for cell in row.cells]
    return (
        (max(lengths.values()) + lengths.total()) / (2 * len(rows)),
        -sum('"' in cell or "\t" in cell for cell in cells),
        sum(len(cell) for cell in cells if readings_of(cell)),
    )


def _delimiter_question(file: DelimitedFile, line: int, *delimiters: str) -> ImportStopped:
    names = [{"\t": "tab", "": "none"}.get(each, repr(each)) for each in delimiters]
    answers = " or ".join(f"--delimiter {name}" for name in names)
    return ImportStopped(f"{file.name}:{line}: what separates the fields? Give {answers}")


def _has_spaces_after_delimiters(file: DelimitedFile) -> bool:
    """Tell whether a space follows every delimiter outside quotes, in the header too."""
    head = re.sub(r'"[^"]*"', '"', "".join(itertools.islice(file.lines(), _SAMPLE_ROWS)))
    following = set(re.findall(re.escape(file.delimiter) + "(?=(.))", head))
    return bool(file.delimiter) and following - {file.delimiter, "\r", '"'} == {" "}


def _find_quoting(file: DelimitedFile) -> str:
    candidates = ["double"]
    cells = [cell_text(cell) for row in file.sample()[:1] for cell in row.cells]
    if cells and all(re.fullmatch("'.*'", cell) for cell in cells):
        candidates.insert(0, "single")
    if file.contains('\\"'):
        candidates.append("backslash")
    if file.delimiter == "\t" and file.contains('"'):
        candidates.append("none")
    if len(candidates) == 1:
        return "double"
    fitting = (each for each in candidates if replace(file, quoting=each).is_well_formed())
    return next(fitting, "double")
