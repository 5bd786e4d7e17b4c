"""Rows for programs: CSV as psql writes it, and JSON with numbers, booleans and arrays."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING, Final

from sql.types.catalog import type_by_oid

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from nodedb.cli.sql_client import ColumnHeading

_BOOLEAN: Final = 16
_JSON: Final = frozenset({114, 3802})
_NUMBERS: Final = frozenset({20, 21, 23, 26, 28, 29, 700, 701, 1700, 5069})
"""int8, int2, int4, oid, xid, cid, float4, float8, numeric, xid8."""
_NUMBER: Final = re.compile(r"-?(0|[1-9][0-9]*)(\.[0-9]+)?(e[+-]?[0-9]+)?", re.ASCII)
_NOT_ASCII: Final = re.compile("[^ -~]")
_ARRAY_PIECE: Final = re.compile(r'[{}]|"(?:[^"\\]|\\.)*"|(?:[^{},"\\]|\\.)+', re.DOTALL)
_QUOTED_IN_CSV: Final = re.compile('[,"\r\n]')


def as_csv(names: Sequence[str], rows: Iterable[Sequence[str | None]]) -> str:
    """Return a line with the names, then one per row; NULL is written like an empty text."""
    lines = []
    for row in (names, *rows):
        line = ",".join(_csv_field(value or "") for value in row)
        # An empty line would be no row to most readers.
        lines.append(line or ('""' if row else ""))
    return "".join(f"{line}\n" for line in lines)


def _csv_field(text: str) -> str:
    if text == "\\." or _QUOTED_IN_CSV.search(text):
        return '"' + text.replace('"', '""') + '"'
    return text


def as_json(columns: Sequence[ColumnHeading], rows: Iterable[Sequence[str | None]]) -> str:
    """Return an array of objects in ASCII; a name that comes again gets a number."""
    names = [json.dumps(name) for name in distinct([column.name for column in columns])]
    types = [column.type_oid for column in columns]
    objects = []
    for row in rows:
        values = map(_json_value, row, types)
        members = ", ".join(f"{name}: {value}" for name, value in zip(names, values, strict=True))
        objects.append(f"{{{members}}}")
    return f"[{', '.join(objects)}]"


def distinct(names: Sequence[str]) -> list[str]:
    """Return the names, the second ``a`` as ``a_2``, and so on."""
    taken = set(names)
    seen: set[str] = set()
    found = []
    for name in names:
        free, number = name, 2
        while free in seen or (free != name and free in taken):
            free, number = f"{name}_{number}", number + 1
        seen.add(free)
        found.append(free)
    return found


def _json_value(text: str | None, type_oid: int) -> str:
    """Return a value as to_json would: digits as they are, however many; NaN is a text."""
    if text is None:
        return "null"
    if type_oid == _BOOLEAN:
        return "true" if text == "t" else "false"
    if type_oid in _NUMBERS and _NUMBER.fullmatch(text):
        return text
    if type_oid in _JSON:
        # Line breaks can only stand between its parts, others only within its texts.
        return _NOT_ASCII.sub(lambda found: _escaped(found[0]), text)
    kind = type_by_oid(type_oid)
    if kind is not None and kind.element is not None and text.startswith(("{", "[")):
        return _json_array(text, kind.element.oid)
    return json.dumps(text)


def _escaped(character: str) -> str:
    return " " if character in "\t\n\r" else json.dumps(character)[1:-1]


def _json_array(text: str, element: int) -> str:
    _, _, body = text.partition("=") if text.startswith("[") else ("", "", text)
    return "".join(_array_parts(_ARRAY_PIECE.findall(body), element))


def _array_parts(pieces: list[str], element: int) -> Iterator[str]:
    before = "{"
    for piece in pieces:
        if piece != "}" and before != "{":
            yield ", "
        before = piece
        if piece in {"{", "}"}:
            yield "[" if piece == "{" else "]"
        elif piece == "NULL":
            yield "null"
        else:
            plain = piece[1:-1] if piece.startswith('"') else piece
            yield _json_value(re.sub(r"\\(.)", r"\1", plain, flags=re.DOTALL), element)
