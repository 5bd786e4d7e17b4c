"""Two servers' answers to one case: the first thing in which they differ."""

import re
from collections import Counter
from dataclasses import replace
from decimal import Decimal
from typing import Final, NamedTuple

from sql.errors import SqlError
from sql.types.catalog import INTERVAL
from sql.types.io import text_input
from sql.types.times.interval import interval_span
from tests.fuzz.sql_case import Case
from tests.fuzz.sql_session import Answer

_NUMERIC: Final = 1700
_FLOATS: Final = frozenset((700, 701))
# Equal values of these are written in several ways: their order is compared by the other columns.
_MANY_FACES: Final = frozenset((1186, 1266, 3802, 1231, 1187, 2287, 2249))
INTERNAL: Final = "internal error"
NULL_FLAGS: Final = "other rows: only whether arrays say that they have NULLs"
_NULL_FLAG: Final = re.compile(rb"\A(\0\0\0[\1-\6]\0\0\0)[\0\1](?=\0.{11})", re.DOTALL)
"""In the head of an array's binary format, behind its dimensions and before its type."""


class Difference(NamedTuple):
    """Where the answers part."""

    step: int
    # The same for the same cause, more or less.
    kind: str


def difference(case: Case, expected: list[Answer], got: list[Answer]) -> Difference | None:
    """Return the first difference, None if there is none."""
    for step, (one, other) in enumerate(zip(expected, got, strict=True)):
        if kind := _kind(case, one, other):
            return Difference(step, kind)
    return None


def _kind(case: Case, expected: Answer, got: Answer) -> str:
    if got.error and got.error["C"] == "XX000":
        return INTERNAL
    if expected.error or got.error:
        return _of_errors(expected.error, got.error)
    if expected.tag != got.tag:
        return "another tag"
    if expected.columns != got.columns:
        return f"other columns: {_of_columns(expected, got)}"
    if not rows_agree(case, expected, got):
        plain = [replace(a, rows=[_without_flags(r) for r in a.rows]) for a in (expected, got)]
        return NULL_FLAGS if rows_agree(case, *plain) else "other rows"
    return ""


def _without_flags(row: tuple[bytes | None, ...]) -> tuple[bytes | None, ...]:
    return tuple(value and _NULL_FLAG.sub(rb"\1\0", value) for value in row)


def _of_errors(expected: dict[str, str], got: dict[str, str]) -> str:
    if not expected:
        return f"refused: {got['C']} {_plain(got['M'])}"
    if not got:
        return f"accepted: {expected['C']} {_plain(expected['M'])}"
    if expected["C"] != got["C"]:
        return f"SQLSTATE {expected['C']}, not {got['C']}"
    if expected["M"] != got["M"]:
        return f"message {_plain(expected['M'])}, not {_plain(got['M'])}"
    if expected.get("P") != got.get("P"):
        return f"position: {expected['C']} {_plain(expected['M'])}"
    return ""


def _plain(message: str) -> str:
    """Return a message without what it quotes."""
    parts = message.split('"')
    return '"'.join("" if index % 2 else part for index, part in enumerate(parts))[:80]


def _of_columns(expected: Answer, got: Answer) -> str:
    if len(expected.columns) != len(got.columns):
        return "their number"
    for one, other in zip(expected.columns, got.columns, strict=True):
        for name, wanted, found in zip(
            ("name", "type", "size", "modifier"), one, other, strict=True
        ):
            if wanted != found:
                return name if name == "name" else f"{name} {wanted}, not {found}"
    return "none"


def rows_agree(case: Case, expected: Answer, got: Answer) -> bool:
    """Tell whether the rows are the same, as far as SQL determines them."""
    if expected.rows == got.rows:
        return True
    types = [column[1] for column in expected.columns]
    if not types and expected.rows:
        types = [0] * len(expected.rows[0])  # Of an Execute without a Describe.
    if len({len(row) for row in (*expected.rows, *got.rows)}) > 1:
        return False
    one, other = expected.rows, got.rows
    if case.is_loose:
        one, other = ([_equalised(types, row) for row in rows] for rows in (one, other))
    if Counter(one) != Counter(other):
        return False
    return not case.is_ordered or [_sort_key(types, row) for row in one] == [
        _sort_key(types, row) for row in other
    ]


def _equalised(types: list[int | str], row: tuple[bytes | None, ...]) -> tuple[bytes | None, ...]:
    """Return the row with equal values written in one way."""
    return tuple(
        value if value is None else _plain_value(kind, value)
        for kind, value in zip(types, row, strict=True)
    )


def _plain_value(kind: int | str, value: bytes) -> bytes:
    try:
        if kind == _NUMERIC:
            return str(Decimal(value.decode()).normalize() + 0).encode()
        if kind in _FLOATS:
            return f"{float(value) + 0.0:.12g}".encode()
        if kind == INTERVAL.oid:  # A day is 24 hours.
            return str(interval_span(text_input(INTERVAL)(value.decode(), -1))).encode()
    except (ValueError, ArithmeticError, SqlError):
        pass  # binary
    return value


def _sort_key(types: list[int | str], row: tuple[bytes | None, ...]) -> tuple[bytes | None, ...]:
    return tuple(
        None if kind in _MANY_FACES else value
        for kind, value in zip(types, _equalised(types, row), strict=True)
    )
