r"""COPY data in its text and CSV formats, without I/O: chunks to rows of ``str | None``.

A decoder is fed chunks cut anywhere; ``feed`` returns the rows completed, ``finish`` the last row
if it lacked its newline. ``\.`` alone on a line ends the data; what follows is dropped. The first
line end seen (LF, CR LF or CR) is the only one allowed. A row is a list, one field per column.

What is wrong with the data is not raised, since rows before it may be at fault in other ways: the
rows returned are those before it, and ``fault`` is the error.

Speed: a chunk in which each line is a row is split as a whole, mostly into columns
(``ColumnRows``); only one with something unusual is looked at line by line.

Invariants: ``line_number`` counts as PostgreSQL's error context does (records in text, lines in
CSV). After a fault a decoder must not be fed again. Not done here: conversion to column types; the
binary format, see ``copy_binary``; the way out, see ``copy_writing``.

Source: PostgreSQL docs, "COPY" (File Formats).
"""

import abc
import dataclasses
import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from nodedb.session.statements.copy.copy_columns import ColumnRows
from sql.errors import BadCopyFileFormat, CharacterNotInRepertoire, ProgramLimitExceeded, SqlError
from sql.types.encodings.encoding import Encoding
from sql.types.scalar_text import decode_utf8

TextRow = list[str | None]
LINE_BYTES_MAX: Final = 256 * 1024 * 1024
_CONTEXT_BYTES_MAX: Final = 100
END_MARKER: Final = "\\."
DEFAULT_FIELD: Final = "\0default"
"""Stands for a field that asks for its column's default; no text has its first character."""


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class CopyOptions:
    r"""How the data is written. ``null`` is ``\N`` in text and empty in CSV unless it is given.

    ``column_names`` are those of the data, in order. ``force_*`` are sets of their 0-based indexes.
    ``relation`` is named in error contexts. ``header`` MATCH also compares the names. ``encoding``
    is that of the data, None for UTF-8.
    """

    column_names: Sequence[str]
    relation: str = ""
    delimiter: str = "\t"
    null: str = "\\N"
    header: bool = False
    header_match: bool = False
    quote: str = '"'
    escape: str = '"'
    force_quote: frozenset[int] = frozenset()
    force_not_null: frozenset[int] = frozenset()
    force_null: frozenset[int] = frozenset()
    line_bytes_max: int = LINE_BYTES_MAX
    encoding: Encoding | None = None
    default: str | None = None
    ignores_errors: bool = False
    """With it a decoder also returns rows that lack fields: one of the others may be at fault."""
    reject_limit: int = 0
    log_verbosity: str = "default"
    is_marker_alone: bool = False
    """The end marker needs a line of its own, and CSV has none (``Change.COPY_MARKER_ALONE``)."""

    @property
    def is_lenient(self) -> bool:
        """Whether its rows are for ``copy_lenient``."""
        return self.ignores_errors or self.default is not None


class RowFault(NamedTuple):
    """What is wrong with a row: the error, the row's line number and how it stands there.

    ``column`` is the index of the column whose field is at fault, if it is a field.
    """

    error: SqlError
    number: int
    text: str = ""
    column: int | None = None
    is_bad_value: bool = False
    """Whether the error only says that the field is no value of the column's type."""


class _UnusualField(Exception):
    """A chunk has to be read line by line."""


def shortened(text: str) -> str:
    """Return a value as error contexts show it: no more than its first 100 bytes."""
    raw = text[: _CONTEXT_BYTES_MAX + 1].encode()
    if len(raw) <= _CONTEXT_BYTES_MAX:
        return text
    return raw[:_CONTEXT_BYTES_MAX].decode(errors="ignore") + "..."


def _occurs(part: str, text: str) -> bool:
    """Tell whether a long text has a part. The search for one character is many times faster."""
    return part[:1] in text and part in text


class LineDecoder(abc.ABC):
    """What text and CSV share: line ends, the end marker, the header, the count of fields."""

    # How an unexpected carriage return or newline is named, and what to write instead.
    _stray_kind: str
    _stray_hint: str
    # The character whose absence makes a chunk plain.
    _special: str
    # How often it stands in the null string, where it means nothing.
    _null_specials = 0

    def __init__(self, options: CopyOptions) -> None:
        self.options = options
        self._to_text = decode_utf8 if options.encoding is None else options.encoding.decode
        self.line_number = 0
        self._record_number = 0
        self.row_lines: Sequence[int] = ()
        """The line numbers of the rows that the last call returned."""
        self.row_texts: Sequence[str] = ()
        """The same rows as they stood in the data, without line ends."""
        self.fault: RowFault | None = None
        """What is wrong with the data behind the last row."""
        self.short_row: TextRow = []
        """If the fault is a row that lacks fields: those that it has, which may be at fault too."""
        self._pending: list[bytes] = []
        self._pending_bytes = 0
        self._line_end = ""  # "" until the first one is seen
        self._is_ended = False
        self._is_line_end_missing = False
        self._is_header_due = options.header or options.header_match
        self._frame = f"{options.delimiter * (len(options.column_names) - 1)}\n".encode()
        """What is left of a plain line without ``_contents``, all other bytes."""
        self._contents = bytes(range(256)).translate(None, f"{options.delimiter}\n".encode())

    def feed(self, chunk: bytes) -> list[TextRow] | ColumnRows:
        """Return the rows completed by the chunk, up to the first fault.

        Faults: 22P04, 22021, 22P05, and 54000 for a line over ``line_bytes_max``.
        """
        if self._is_ended:
            return []
        if not self._line_end and not self._detect_line_end(chunk):
            return []
        last = chunk.rfind(b"\r" if self._line_end == "\r" else b"\n") + 1
        if last == 0:
            self._keep(chunk)
            return []
        data = b"".join((*self._pending, chunk[:last]))
        self._pending.clear()
        self._pending_bytes = 0
        text, fault = self._decode_bytes(data)
        rows = self._decode_columns(text) or self._decode(text)
        self._note_bytes(fault)
        if self.fault is None:
            self._keep(chunk[last:])
        return rows

    def finish(self) -> list[TextRow]:
        """Return the last row if its line was not ended."""
        data = b"" if self._is_ended else b"".join(self._pending)
        self._pending.clear()
        self._line_end = self._line_end or ("\r" if data.endswith(b"\r") else "\n")
        text, fault = self._decode_bytes(data)
        if fault is None and self._lacks_line_end(text):
            self._is_line_end_missing = True
            text = self._with_line_end(text)
        rows = self._decode(text)
        if fault is None and self.fault is None:
            self._take_unfinished(rows)
        self._note_bytes(fault)
        return rows

    def _lacks_line_end(self, rest: str) -> bool:
        """Tell whether the data ends amid a line; ``rest`` is what has not been decoded yet."""
        return bool(rest) and not rest.endswith(self._line_end)

    def _with_line_end(self, rest: str) -> str:
        """Return the rest of the data with the line end that it lacks."""
        return rest + self._line_end

    def _take_unfinished(self, rows: list[TextRow]) -> None:
        """Deal with what is still due when all lines have been taken."""
        if self._is_header_due and self.options.header_match:
            self.line_number += 1
            self._take_last("", rows)

    def _take_last(self, record: str, rows: list[TextRow]) -> None:
        self.row_lines, self.row_texts = list(self.row_lines), list(self.row_texts)
        try:
            self._take_record(record, rows)
        except SqlError as error:
            self.fault = RowFault(error, self.line_number, record)

    def _decode_bytes(self, data: bytes) -> tuple[str, SqlError | None]:
        """Return the text; up to the first line with bytes that are none, and their error."""
        try:
            return self._to_text(data), None
        except SqlError as error:
            fault = error
        line_end = b"\r" if self._line_end == "\r" else b"\n"
        good: list[str] = []
        offset = 0
        while True:
            following = data.find(line_end, offset) + 1
            try:
                good.append(self._to_text(data[offset : following or len(data)]))
            except SqlError:
                return "".join(good), fault
            offset = following

    def _note_bytes(self, fault: SqlError | None) -> None:
        """Take the error of bytes that are no text, unless the data ended or failed before."""
        if fault is None or self.fault is not None or self._is_ended:
            return
        self.line_number += not self._is_amid_record
        fault.where = self._where()
        self.fault = RowFault(fault, self.line_number)

    def _keep(self, data: bytes) -> None:
        if not data:
            return
        self._pending.append(data)
        self._pending_bytes += len(data)
        if self._pending_bytes > self.options.line_bytes_max:
            number = self.line_number + 1
            error = ProgramLimitExceeded(
                f"COPY line exceeds the limit of {self.options.line_bytes_max} bytes",
                where=f"COPY {self.options.relation}, line {number}",
            )
            self.fault = RowFault(error, number)

    def _detect_line_end(self, chunk: bytes) -> bool:
        """Learn the line end from all data so far; on False the chunk is kept for later."""
        data = self._without_literals(b"".join((*self._pending, chunk)))
        newline, carriage = data.find(b"\n"), data.find(b"\r")
        if newline >= 0 and (carriage < 0 or newline < carriage):
            self._line_end = "\n"
        elif carriage >= 0 and newline == carriage + 1:
            self._line_end = "\r\n"
        elif 0 <= carriage < len(data) - 1:
            self._line_end = "\r"
        else:
            self._keep(chunk)
            return False
        return True

    @abc.abstractmethod
    def _without_literals(self, data: bytes) -> bytes:
        """Return the data without line ends that are meant literally."""

    def _decode_columns(self, text: str) -> ColumnRows | None:
        """Split whole lines into columns; None, and nothing is done, unless all is plain."""
        options, count = self.options, len(self.options.column_names)
        if self._is_header_due or self._is_amid_record or options.force_not_null or not count:
            return None
        if (
            self._line_end != "\n"
            or "\r" in text
            or _occurs(END_MARKER, text)
            or options.default is not None
        ):
            return None
        lines = text.split("\n")
        lines.pop()
        if self._special in text:
            text = self._with_bare_delimiters(text)
        if not lines or text.encode().translate(None, self._contents) != self._frame * len(lines):
            return None
        fields: TextRow = text.replace("\n", options.delimiter).split(options.delimiter)  # type: ignore[assignment]
        fields.pop()
        null_count = fields.count(options.null) if _occurs(options.null, text) else 0
        if null_count:
            fields = [None if field == options.null else field for field in fields]
        columns = [fields[at::count] for at in range(count)]
        if self._special in text and text.count(self._special) != null_count * self._null_specials:
            special, read = self._special, self._special_field
            try:
                for column in columns:
                    if special in "".join(filter(None, column)):
                        column[:] = [read(f) if f and special in f else f for f in column]
            except (_UnusualField, SqlError):
                return None
        self.row_lines = range(self.line_number + 1, self.line_number + len(lines) + 1)
        self.row_texts = lines
        self.line_number += len(lines)
        self._record_number += len(lines)
        return ColumnRows(columns)

    @abc.abstractmethod
    def _with_bare_delimiters(self, text: str) -> str:
        """Return lines in which each delimiter and newline ends a field; "" if that cannot be."""

    @abc.abstractmethod
    def _special_field(self, field: str) -> str:
        """Read a field of such lines that has the special character. Raises _UnusualField."""

    def _decode(self, text: str) -> list[TextRow]:
        """Decode whole lines."""
        rows: list[TextRow] = []
        self.row_lines, self.row_texts = [], []
        if not text:
            return rows
        try:
            if self._is_plain(text):
                return self._decode_plain(text)
            for line in text.split("\r" if self._line_end == "\r" else "\n")[:-1]:
                record = self._take_line(line)
                if record is not None:
                    self._take_record(record, rows)
                if self._is_ended or self.fault is not None:
                    break
        except SqlError as error:
            self.fault = RowFault(error, self.line_number)
        return rows

    def _decode_plain(self, text: str) -> list[TextRow]:
        lines = text.split(self._line_end)
        lines.pop()
        if self._is_header_due:
            self.line_number += 1
            header = lines.pop(0)
            self._take_header(self._split_plain([header])[0], header)
        rows = self._split_plain(lines)
        # A set of lengths costs a tenth of a test per row; a bad row is looked for if there is one.
        count = len(self.options.column_names)
        if rows and set(map(len, rows)) != {count}:
            good = next(number for number, row in enumerate(rows) if len(row) != count)
            bad, line = rows[good], lines[good]
            del rows[good:], lines[good:]
            self._refuse_count(bad, line, self.line_number + good + 1)
        self.row_lines = range(self.line_number + 1, self.line_number + len(lines) + 1)
        self.row_texts = lines
        self.line_number += len(lines)
        return rows

    def _take_record(self, record: str, rows: list[TextRow]) -> None:
        """Add the record's row to the others. Raises what is wrong with it."""
        if self._is_header_due and not self.options.header_match:
            self._is_header_due = False
            return
        try:
            row = self._fields(record)
        except CharacterNotInRepertoire as error:
            error.where = self._where(record)
            raise
        if self._is_header_due:
            self._take_header(row, record)
            return
        if not self.options.column_names and not record:
            row = []
        excess = len(row) - len(self.options.column_names)
        if excess > 0 or (excess and not self.options.ignores_errors):
            self._refuse_count(row, record, self.line_number)
            return
        self.row_lines.append(self.line_number)  # type: ignore[attr-defined]  # a list here
        self.row_texts.append(record)  # type: ignore[attr-defined]  # a list here
        rows.append(row)

    def _is_plain(self, text: str) -> bool:
        if self._special in text or END_MARKER in text or self._is_amid_record:
            return False
        if not self.options.column_names or self.options.is_lenient:
            return False
        carriages = text.count("\r")
        if self._line_end == "\n":
            return carriages == 0
        newlines = text.count("\n")
        if self._line_end == "\r":
            return newlines == 0
        return newlines == carriages == text.count("\r\n")

    @property
    @abc.abstractmethod
    def _is_amid_record(self) -> bool: ...

    @abc.abstractmethod
    def _split_plain(self, lines: list[str]) -> list[TextRow]:
        """Split lines that hold nothing special."""

    @abc.abstractmethod
    def _take_line(self, line: str) -> str | None:
        """Take one line cut at LF or CR; return the record it completes, without line end."""

    @abc.abstractmethod
    def _fields(self, record: str) -> TextRow:
        """Split a record."""

    def _strip_line_end(self, line: str) -> str:
        """Check the end of a line outside quotes; return it without its carriage return."""
        stray_newline = False
        if self._line_end == "\r\n":
            stray_newline = not line.endswith("\r")
            line = line.removesuffix("\r")
        if stray_newline or "\n" in line:
            raise self._stray("newline", "\\n")
        if "\r" in line:
            raise self._stray("carriage return", "\\r")
        return line

    def _stray(self, what: str, escape: str) -> BadCopyFileFormat:
        return self._error(
            f"{self._stray_kind} {what} found in data",
            hint=self._stray_hint.format(what=what, escape=escape),
        )

    def _take_header(self, names: TextRow, line: str) -> None:
        self._is_header_due = False
        if not self.options.header_match:
            return
        expected = self.options.column_names
        if len(names) != len(expected):
            raise self._error(
                f"wrong number of fields in header line: got {len(names)},"
                f" expected {len(expected)}",
                line,
            )
        for index, (got, name) in enumerate(zip(names, expected, strict=True), 1):
            if got != name:
                shown = f'null value ("{self.options.null}")' if got is None else f'"{got}"'
                raise self._error(
                    f"column name mismatch in header line field {index}:"
                    f' got {shown}, expected "{name}"',
                    line,
                )

    def _refuse_count(self, row: TextRow, line: str, number: int) -> None:
        """Note that a row has more or fewer fields than there are columns."""
        names = self.options.column_names
        where = self._where(line, number)
        if len(row) > len(names):
            message = "extra data after last expected column"
        else:
            message = f'missing data for column "{names[len(row)]}"'
            self.short_row = row
        self.fault = RowFault(BadCopyFileFormat(message, where=where), number, line)

    def _error(self, message: str, line: str | None = None, *, hint: str = "") -> BadCopyFileFormat:
        return BadCopyFileFormat(message, hint=hint, where=self._where(line))

    def _where(self, line: str | None = None, number: int = 0) -> str:
        where = f"COPY {self.options.relation}, line {number or self.line_number}"
        return where if line is None else f'{where}: "{shortened(line)}"'


BACKSLASH_LETTERS: Final = {
    "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v"
}  # fmt: skip
_ESCAPED_PAIR: Final = re.compile(rb"\\.", re.DOTALL)
_ESCAPED_TEXT_PAIR: Final = re.compile(r"\\.", re.DOTALL)
_ESCAPE: Final = re.compile(rb"\\(?:x([0-9A-Fa-f]{1,2})|([0-7]{1,3})|(.))", re.DOTALL)
_LETTER_BYTES: Final = {name.encode(): text.encode() for name, text in BACKSLASH_LETTERS.items()}


def _unescape_match(match: re.Match[bytes]) -> bytes:
    if match[1] is not None:
        return bytes((int(match[1], 16),))
    if match[2] is not None:
        return bytes((int(match[2], 8) & 0xFF,))
    return _LETTER_BYTES.get(match[3], match[3])


def _unescape(field: str) -> str:
    # In bytes, because octal and hex escapes may spell the bytes of one character.
    return decode_utf8(_ESCAPE.sub(_unescape_match, field.encode()))


def _ends_escaped(text: str) -> bool:
    """Tell whether the text ends in a backslash that escapes what comes next."""
    return (len(text) - len(text.rstrip("\\"))) % 2 == 1


def _take_nulls(rows: list[TextRow], null: str) -> None:
    """Put None where the null string stands."""
    for row in rows:
        if null in row:
            row[:] = [None if field == null else field for field in row]


class TextCopyDecoder(LineDecoder):
    r"""Decodes the text format: fields between delimiters, ``\`` escapes, ``\N`` for NULL."""

    _stray_kind = "literal"
    _stray_hint = 'Use "{escape}" to represent {what}.'
    _special = "\\"

    def __init__(self, options: CopyOptions) -> None:
        super().__init__(options)
        self._record = ""
        self._null_specials = int(options.null == "\\N")

    @property
    def _is_amid_record(self) -> bool:
        return bool(self._record)

    def _split_plain(self, lines: list[str]) -> list[TextRow]:
        delimiter, null = self.options.delimiter, self.options.null
        rows: list[TextRow] = [line.split(delimiter) for line in lines]  # type: ignore[misc]
        if "\\" not in null:
            _take_nulls(rows, null)
        return rows

    def _without_literals(self, data: bytes) -> bytes:
        # Something stays in an escape's place, or a CR before it would meet what comes behind.
        return _ESCAPED_PAIR.sub(b"_", data)

    def _with_bare_delimiters(self, text: str) -> str:
        return "" if "\\\n" in text or f"\\{self.options.delimiter}" in text else text

    def _special_field(self, field: str) -> str:
        return _unescape(field)

    def _take_line(self, line: str) -> str | None:
        if not self._record:
            self.line_number += 1
        if _ends_escaped(line):
            # The newline itself is escaped: it is data.
            self._record += line + self._line_end[-1]
            return None
        record, self._record = self._record + line, ""
        if END_MARKER in record:
            before = self._before_end_marker(record)
            if before is not None:
                self._is_ended = True
                return before or None
        return self._strip_line_end(record)

    def _before_end_marker(self, record: str) -> str | None:
        position = record.find(END_MARKER)
        while position >= 0 and _ends_escaped(record[:position]):
            position = record.find(END_MARKER, position + 1)
        if position < 0:
            return None
        rest = record[position + len(END_MARKER) :]
        is_followed = rest not in {"", "\r"} or self._is_line_end_missing
        if self.options.is_marker_alone and (position or is_followed):
            raise self._error("end-of-copy marker is not alone on its line")
        if is_followed:
            raise self._error("end-of-copy marker corrupt")
        if rest != self._line_end[:-1]:
            raise self._error("end-of-copy marker does not match previous newline style")
        return record[:position]

    def _strip_line_end(self, line: str) -> str:
        if "\r" not in line and "\n" not in line and self._line_end != "\r\n":
            return line
        if "\\" not in line:
            return super()._strip_line_end(line)
        # Escaped line ends are data: only the others are checked.
        super()._strip_line_end(_ESCAPED_TEXT_PAIR.sub("", line))
        return line.removesuffix("\r") if self._line_end == "\r\n" else line

    def _fields(self, record: str) -> TextRow:
        options = self.options
        fields: TextRow = []
        held = ""
        for part in record.split(options.delimiter):
            if _ends_escaped(part):
                held += part + options.delimiter
                continue
            raw, held = held + part, ""
            if raw == options.null:
                fields.append(None)
            elif raw == options.default and not self._is_header_due:
                fields.append(DEFAULT_FIELD)
            else:
                fields.append(_unescape(raw) if "\\" in raw else raw)
        return fields

    def _lacks_line_end(self, rest: str) -> bool:
        if not rest:
            return self._is_amid_record
        # An escaped line end is data, at the very end too.
        return super()._lacks_line_end(rest) or _ends_escaped(rest[:-1])

    def _with_line_end(self, rest: str) -> str:
        # PostgreSQL drops a last backslash that has nothing to escape.
        return (rest[:-1] if _ends_escaped(rest) else rest) + self._line_end


class CsvCopyDecoder(LineDecoder):
    """Decodes CSV: quotes may begin and end anywhere in a field, and hold newlines."""

    _stray_kind = "unquoted"
    _stray_hint = "Use quoted CSV field to represent {what}."

    def __init__(self, options: CopyOptions) -> None:
        super().__init__(options)
        self._special = options.quote
        self._record: list[str] = []
        self._is_quoted = False
        quote, escape = re.escape(options.quote), re.escape(options.escape)
        self._token = re.compile(f"{escape}.|{quote}" if quote != escape else quote, re.DOTALL)
        # Inside quotes: text, escaped quote or escape, or the closing quote.
        self._inside = re.compile(f"{escape}([{quote}{escape}])|({quote})", re.DOTALL)
        self._outside = re.compile(f"{quote}|{re.escape(options.delimiter)}")

    @property
    def _is_amid_record(self) -> bool:
        return self._is_quoted

    def _without_literals(self, data: bytes) -> bytes:
        """Leave out what is inside quotes, which may still be open at the end."""
        quote, escape = self.options.quote.encode(), self.options.escape.encode()
        if quote == escape:
            return b"".join(data.split(quote)[::2])
        # An escape and a quote end inside quotes, whether they began there or outside.
        first, *others = data.replace(escape * 2, b"\0").split(escape + quote)
        outside = [b"".join(part.split(quote)[1::2]) for part in others]
        return b"".join((*first.split(quote)[::2], *outside))

    def _with_bare_delimiters(self, text: str) -> str:
        """Put a zero, which no text has, for each delimiter inside quotes."""
        options, quote = self.options, self.options.quote
        parts = text.split(quote)
        quoted = quote.join(parts[1::2])
        if "\n" in quoted or quote != options.escape or options.force_null:
            return ""
        parts[1::2] = quoted.replace(options.delimiter, "\0").split(quote)
        return quote.join(parts)

    def _special_field(self, field: str) -> str:
        quote, inner = self.options.quote, field[1:-1]
        if not field[0] == field[-1] == quote or quote in inner.replace(quote * 2, ""):
            raise _UnusualField
        return inner.replace(quote * 2, quote).replace("\0", self.options.delimiter)

    def _split_plain(self, lines: list[str]) -> list[TextRow]:
        delimiter, null = self.options.delimiter, self.options.null
        self._record_number += len(lines)
        rows: list[TextRow] = [line.split(delimiter) for line in lines]  # type: ignore[misc]
        _take_nulls(rows, null)
        if self.options.force_not_null:
            for row in rows:
                self._force(row, quoted=frozenset())
        return rows

    def _take_line(self, line: str) -> str | None:
        if not self._record:
            self.line_number += 1
            self._record_number += 1
            if line.removesuffix("\r") == END_MARKER and not self.options.is_marker_alone:
                self._is_ended = True
                return None
        self._is_quoted = self._quoted_after(line)
        if self._is_quoted:
            self._record.append(line)
            # As PostgreSQL counts: in its first record it does not yet know what a line end is.
            self.line_number += self._record_number > 1
            return None
        # Of the line's end only what follows the last quote is outside; the test looks there.
        quoted, quote, tail = line.rpartition(self.options.quote)
        stripped = quoted + quote + self._strip_line_end(tail)
        record = self._line_end[-1].join((*self._record, stripped))
        self._record.clear()
        return record

    def _quoted_after(self, line: str) -> bool:
        """Tell whether a quote is open behind the line, ``_is_quoted`` being so before it."""
        is_quoted = self._is_quoted
        if self.options.quote == self.options.escape:
            return is_quoted ^ (line.count(self.options.quote) % 2 == 1)
        for token in self._token.finditer(line):
            if token[0] == self.options.quote:
                is_quoted = not is_quoted
            elif not is_quoted and token[0][1:] == self.options.quote:
                is_quoted = True  # an escape character means nothing outside quotes
        return is_quoted

    def _fields(self, record: str) -> TextRow:
        options = self.options
        quoted: set[int] = set()
        first_quote = record.find(options.quote)
        plain = len(record)  # As far as fields are no more than what is between delimiters.
        if first_quote >= 0:
            plain = record.rfind(options.delimiter, 0, first_quote)
        fields: TextRow = []
        if plain >= 0:
            fields += record[:plain].split(options.delimiter)
            _take_nulls([fields], options.null)
        if first_quote < 0:
            self._force(fields, quoted)
            return fields
        parts: list[str] = []
        offset = plain + 1
        while True:
            found = self._outside.search(record, offset)
            parts.append(record[offset : found.start() if found else len(record)])
            if found is not None and found[0] == options.quote:
                quoted.add(len(fields))
                offset = self._take_quoted(record, found.end(), parts)
                continue
            text = "".join(parts)
            is_null = text == options.null and len(fields) not in quoted
            fields.append(None if is_null else text)
            if found is None:
                break
            parts.clear()
            offset = found.end()
        self._force(fields, quoted)
        return fields

    def _take_quoted(self, record: str, offset: int, parts: list[str]) -> int:
        """Append the quoted text that begins at ``offset``; return the offset behind its quote."""
        while True:
            found = self._inside.search(record, offset)
            if found is None:
                raise self._error("unterminated CSV quoted field", record)
            parts.append(record[offset : found.start()])
            offset = found.end()
            if found[1] is None:
                return offset
            parts.append(found[1])

    def _force(self, fields: TextRow, quoted: "set[int] | frozenset[int]") -> None:
        options = self.options
        if options.default is not None and not self._is_header_due:
            for index, field in enumerate(fields):
                if field == options.default and index not in quoted:
                    fields[index] = DEFAULT_FIELD
        for index in options.force_not_null:
            if index < len(fields) and fields[index] is None:
                fields[index] = options.null
        for index in options.force_null:
            if index in quoted and index < len(fields) and fields[index] == options.null:
                fields[index] = None

    def _take_unfinished(self, rows: list[TextRow]) -> None:
        if not self._is_quoted:
            super()._take_unfinished(rows)
            return
        # A quote is still open: splitting its record raises the error.
        record = "\n".join(self._record) + ("" if self._is_line_end_missing else "\n")
        self._take_last(record, rows)
