"""Cuts a dump into statements, rows of INSERT and lines of COPY, and counts its lines.

It works on bytes, for MySQL writes blobs into its strings as they are. Memory holds one statement,
or one row of an INSERT however long that is.
"""

from __future__ import annotations

import functools
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.cli.importer.findings import ImportStopped, SourcePlace, excerpt

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.cli.importer.stream import DumpStream

STATEMENT_BYTES_MAX: Final = 256 << 20
"""As much as a message to the server may have."""
_LOOK_AHEAD_BYTES: Final = 1 << 17
"""Enough for the head of an INSERT that names 1,600 columns."""
IF_COMPLETE: Final = ". If nothing is missing, give --assume-complete"

PLAIN_STRING: Final = rb"'[^']*(?:''[^']*)*'"
ESCAPED_STRING: Final = rb"'[^'\\]*(?:(?:\\.|'')[^'\\]*)*'"
NUMBER: Final = rb"[-+]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][-+]?\d+)?"
_ROW_MARKS: Final = rb"[()\[\],;]"
_NAME: Final = rb"""(?:(?:`[^`]*`)+|(?:"[^"]*")+|[\w$\x80-\xff]+)"""
_INSERT: Final = re.compile(
    rb"(?:INSERT|REPLACE)\s+(?:(?:IGNORE|DELAYED|LOW_PRIORITY|HIGH_PRIORITY)\s+)*(?:INTO\b\s*)?"
    rb"(?P<table>%b(?:\.%b)*)\s*(?:\((?P<columns>\s*%b(?:\s*,\s*%b)*\s*)\)\s*)?"
    rb"(?:OVERRIDING SYSTEM VALUE\s+)?VALUES?(?=\s*\()" % (_NAME, _NAME, _NAME, _NAME),
    re.I,
)


@dataclass(frozen=True)
class ScriptSyntax:
    """The patterns in which dialects differ."""

    blank: bytes
    """One comment between statements."""
    hiding: bytes
    """A whole string, name or comment, in which a semicolon means nothing."""
    opening: bytes
    """What those begin with."""
    constant: bytes = b""
    """A value of INSERT that needs no parser. It has no groups, and matches a text in one way only:
    else a row that fails would be tried in two ways for each such value."""


class ScriptPiece(NamedTuple):
    """The text before a semicolon or delimiter, and that mark's span ahead of the reader."""

    text: bytes
    mark: tuple[int, int]
    is_delimited: bool


@functools.cache
def _marks(syntax: ScriptSyntax, ends: bytes) -> re.Pattern[bytes]:
    return re.compile(rb"(?P<end>%b)|%b|(?P<open>%b)" % (ends, syntax.hiding, syntax.opening), re.S)


@functools.cache
def _row(syntax: ScriptSyntax, width: int) -> re.Pattern[bytes]:
    values = rb",".join([rb"\s*(%b)" % syntax.constant] * width)
    return re.compile(rb"\s*\(%b\s*\)\s*[,;]" % values, re.S)


class ScriptReader:
    """Reads on from where it stands. Raises ImportStopped where the dump ends amid something."""

    def __init__(self, stream: DumpStream, syntax: ScriptSyntax) -> None:
        self.syntax = syntax
        self.delimiter = b";"
        self.line = 1
        self.position = 0
        """How many bytes have been read, ahead of where it stands."""
        self.last_comments = b""
        """What stood between the last statement and here."""
        self._name = stream.name
        self._chunks = stream.chunks()
        self._buffer, self._at = b"", 0
        self._has_ended = False
        self._blank = re.compile(rb"(?:[\s;\x1a]+|\xef\xbb\xbf|%b)*" % syntax.blank, re.S)

    @property
    def place(self) -> SourcePlace:
        """Where it stands."""
        return SourcePlace(self._name, self.line)

    def has_more(self) -> bool:
        """Go to the next statement, if there is one."""
        while True:
            found = self._blank.match(self._buffer, self._at)
            assert found is not None
            if len(self._buffer) - found.end() >= _LOOK_AHEAD_BYTES or not self._fill():
                self.last_comments = self._take(found.end())
                return self._at < len(self._buffer)

    def take_if(self, pattern: re.Pattern[bytes]) -> re.Match[bytes] | None:
        """Take what a pattern matches at the beginning of a statement."""
        found = pattern.match(self._buffer, self._at)
        if found is not None:
            self._take(found.end())
        return found

    def take_insert_head(self) -> re.Match[bytes] | None:
        """Take ``INSERT INTO table (columns) VALUES``; ``rows`` has to be called next."""
        return self.take_if(_INSERT)

    def statement(self, is_whole: Callable[[bytes], bool] | None = None) -> bytes:
        """Take a statement, without its delimiter. ``is_whole``: for bodies with semicolons."""
        for start, end in self._ends(re.escape(self.delimiter)):
            if is_whole is None or is_whole(self._buffer[self._at : self._at + end]):
                return self._take(self._at + end)[:start]
        raise AssertionError("there is always another end")

    def pieces(self) -> Iterator[ScriptPiece]:
        """Look ahead from semicolon to semicolon, or delimiter, without taking anything."""
        passed = 0
        for start, end in self._ends(re.escape(self.delimiter) + b"|;"):
            at, buffer = self._at, self._buffer
            is_delimited = buffer[at + start : at + end] == self.delimiter
            yield ScriptPiece(buffer[at + passed : at + start], (start, end), is_delimited)
            passed = end
            while self._is_blank_from(passed):
                if not self._fill():
                    return

    def _is_blank_from(self, offset: int) -> bool:
        found = self._blank.match(self._buffer, self._at + offset)
        assert found is not None
        return found.end() == len(self._buffer)

    def take_through(self, piece: ScriptPiece) -> bytes:
        """Take all up to the end of one of ``pieces``, and return it without the mark."""
        start, end = piece.mark
        return self._take(self._at + end)[:start]

    def rows(self, width: int) -> Iterator[tuple[tuple[bytes, ...], int, bool]]:
        """Yield each row's values as written, its line, and whether it is ``width`` constants.

        A width of 0 stands for that of the first row.
        If the list of rows is followed by a clause, that comes last, as a row without values, and
        is left to ``statement``.
        """
        match = _row(self.syntax, width or 1).match
        is_constant = re.compile(self.syntax.constant, re.S).fullmatch
        while True:
            if found := match(self._buffer, self._at):
                count = self._buffer.count
                line = self.line + count(b"\n", self._at, found.start(1))
                self.line = line + count(b"\n", found.start(1), found.end())
                self._at = found.end()
                yield found.groups(), line, True
                if self._buffer[self._at - 1] != 44:  # a comma
                    return
                continue
            self._skip_space()
            line, values = self.line, self._values()
            width = width or len(values)
            match = _row(self.syntax, width).match
            yield values, line, len(values) == width and all(map(is_constant, values))
            self._skip_space()
            following = self._buffer[self._at : self._at + 1]
            if following not in (b",", b";"):
                yield (), self.line, False
                return
            if self._take(self._at + 1) == b";":
                return

    def copied_lines(self) -> Iterator[tuple[list[bytes], int]]:
        r"""Yield the lines after ``COPY ... FROM stdin;`` up to ``\.``, and the first's number."""
        begun = self.place
        while (end := self._buffer.find(b"\n", self._at)) < 0:
            self._fill()
        self._at = end  # Stands on the line feed before the next line, so that one search will do.
        while True:
            last = self._buffer.find(b"\n\\.\n", self._at)
            end = last if last >= 0 else self._buffer.rfind(b"\n")
            if end > self._at:
                first = self.line + 1
                yield self._take(end)[1:].split(b"\n"), first
            if last >= 0:
                self._take(last + 3)
                return
            if not self._fill():
                raise ImportStopped(
                    f"{self.place}: the dump is cut: it ends amid the rows that begin "
                    f"at line {begun.line}"
                )

    def _values(self) -> tuple[bytes, ...]:
        """Take a row of any shape."""
        values, depth, begin = [], 0, 1
        for start, end in self._ends(_ROW_MARKS):
            mark = self._buffer[self._at + start : self._at + end]
            if mark == b";" or (depth == 0 and (start, mark) != (0, b"(")):
                text = excerpt(self._buffer[self._at : self._at + end].decode(errors="replace"))
                raise ImportStopped(f"{self.place}: expected a row in parentheses, found: {text}")
            depth += (mark in b"([") - (mark in b")]")
            if depth == 0 or (depth == 1 and mark == b","):
                values.append(self._buffer[self._at + begin : self._at + start].strip())
                begin = end
            if depth == 0:
                self._take(self._at + end)
                break
        return tuple(values)

    def _ends(self, ends: bytes) -> Iterator[tuple[int, int]]:
        """Yield the spans of marks outside strings and comments, counted from where it stands."""
        search, passed = _marks(self.syntax, ends).search, 0
        while True:
            found = search(self._buffer, self._at + passed)
            # What touches the buffer's end may go on behind it: a quote may be the first of two.
            if found is None or found["open"] or found.end() == len(self._buffer):
                if self._fill():
                    continue
                if found is None or found["open"]:
                    text = self._buffer[self._at : self._at + 500].decode(errors="replace")
                    advice = "" if found or ends == _ROW_MARKS else IF_COMPLETE
                    raise ImportStopped(
                        f"{self.place}: the dump is cut, or a quote is not closed: it ends amid "
                        f"what begins here: {excerpt(text)}{advice}"
                    )
            passed = found.end() - self._at
            if found["end"]:
                yield found.start() - self._at, passed

    def _skip_space(self) -> None:
        space = re.compile(rb"(?:\s+|%b)*" % self.syntax.blank, re.S)
        while True:
            found = space.match(self._buffer, self._at)
            assert found is not None
            if len(self._buffer) - found.end() >= _LOOK_AHEAD_BYTES or not self._fill():
                self._take(found.end())
                return

    def _take(self, end: int) -> bytes:
        taken = self._buffer[self._at : end]
        self.line += taken.count(b"\n")
        self._at = end
        return taken

    def _fill(self) -> bool:
        """Read more; at least as much as is held, so that looking again costs a constant share."""
        if self._has_ended:
            return False
        parts = [self._buffer[self._at :]]
        wanted = len(parts[0])
        if wanted > STATEMENT_BYTES_MAX:
            raise ImportStopped(
                f"{self.place}: a quote is not closed, or a statement or row has more than "
                f"{STATEMENT_BYTES_MAX >> 20} MiB"
            )
        while wanted >= 0 and not self._has_ended:
            chunk = next(self._chunks, None)
            self._has_ended = chunk is None
            if chunk is None:
                is_line_ended = b"".join(parts[-2:]).endswith(b"\n")
                chunk = b"" if is_line_ended else b"\n"
            parts.append(chunk)
            wanted -= len(chunk)
            self.position += len(chunk)
        self._buffer, self._at = b"".join(parts), 0
        return True
