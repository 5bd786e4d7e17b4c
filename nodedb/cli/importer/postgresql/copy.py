"""Prepares a script's ``COPY ... FROM stdin`` with options for being loaded in batches.

The server reads the fields. A batch must only end between records, and must not repeat the options
that are about the data as a whole.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer.quoting import quoted_names
from nodedb.cli.importer.words import NotUnderstood, SourceWords
from sql.ast.deparse_names import quote_literal, quoted_name
from sql.ast.utility import Copy
from sql.errors import SqlError
from sql.parser import parse_statements
from sql.parser.rules import Rules

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from nodedb.cli.importer.findings import SourcePlace


_NOT_SENT: Final = ("encoding", "freeze")
"""The client sends UTF-8, and no batch shares a transaction with its table's creation."""


class CopyForm:
    """The options of one COPY, in either syntax. Raises NotUnderstood."""

    def __init__(self, sql: str, place: SourcePlace, *, has_standard_strings: bool) -> None:
        try:
            copy = parse_statements(sql, Rules(conforming=has_standard_strings))[0].statement
        except SqlError as error:
            raise NotUnderstood(error.message) from None
        assert isinstance(copy, Copy)
        given = {option.name: option.value for option in copy.options}
        if len(given) < len(copy.options):
            raise NotUnderstood("conflicting or redundant options")
        if given.get("format") == "binary":
            raise NotUnderstood("a script cannot hold binary rows: write them as text or CSV")
        # The limit would count for each batch, so bad rows are refused as usual.
        if given.pop("reject_limit", None):
            given.pop("on_error", None)
        words = SourceWords(sql, "postgres", place)
        words.until(frozenset({"WHERE"}))
        self._where = words.rest()
        self._given: dict[str, object] = {"format": "text", **given}
        self.encoding = str(given.get("encoding", ""))
        self.has_header = str(given.get("header", "off")).lower() not in ("false", "off", "0")
        self.skips_rows = bool(self._where) or "on_error" in given

    def clauses(self, *, with_header: bool) -> str:
        """Return what follows FROM STDIN."""
        options = [
            f"{quoted_name(name)} {_written(value)}"
            for name, value in self._given.items()
            if name not in _NOT_SENT and (with_header or name != "header")
        ]
        return f" ({', '.join(options)}) {self._where}"

    def records(self, lines: Iterable[tuple[bytes, int]]) -> Iterator[tuple[bytes, int]]:
        """Join the numbered lines that a quoted or escaped line feed holds together."""
        whole, reopening = self._record_syntax()
        held: list[bytes] = []
        first = 0
        for line, number in lines:
            is_whole = whole.fullmatch(reopening + line if held else line)
            first = first if held else number
            held.append(line)
            if is_whole:
                yield b"\n".join(held), first
                held.clear()
        if held:
            yield b"\n".join(held), first

    def _record_syntax(self) -> tuple[re.Pattern[bytes], bytes]:
        """Return the pattern of a line that ends its record, and what a continued one lacks."""
        if self._given["format"] != "csv":
            return re.compile(rb"[^\\]*(?:\\.[^\\]*)*"), b""
        given = str(self._given.get("quote") or '"')
        quote, escape = re.escape(given), re.escape(str(self._given.get("escape") or given))
        inside = f"[^{quote}{escape}]*"
        if escape != quote:
            inside += f"(?:{escape}.{inside})*"
        whole = f"[^{quote}]*(?:{quote}{inside}{quote}[^{quote}]*)*"
        return re.compile(whole.encode()), given.encode()


def _written(value: object) -> str:
    if isinstance(value, tuple):
        return "*" if value == ("*",) else f"({quoted_names(list(value))})"
    if isinstance(value, str):
        return "E" + quote_literal(value.replace("\\", "\\\\"))
    return "" if value is None else str(value)
