"""Ranges: their value in memory, as text and as binary.

A datum is the tuple (lower, upper, flags): None for a bound that is infinite, and PostgreSQL's
flags, by which an infinite bound is not inclusive. Ranges over int4, int8 and date are kept in
their canonical form, ``[lower,upper)``, so that equal ranges are equal tuples; there is one empty
range.

For everything that compares, a bound is a *cut*: the place between two values where the range
begins or ends, before or behind the bound. Two ranges share values if each begins before the other
ends (``cuts``).

Source: PostgreSQL docs, "Range Types".
"""

import re
import struct
from collections.abc import Callable
from typing import Any, Final

from sql.errors import (
    DataException,
    DatetimeFieldOverflow,
    InvalidTextRepresentation,
    NumericValueOutOfRange,
)
from sql.types.base import DATE_INFINITY, DATE_MINUS_INFINITY, Datum, SqlType
from sql.types.binary import bad_format, too_short
from sql.types.catalog import DATERANGE, INT4RANGE, INT8RANGE
from sql.types.record_literal import unquoted
from sql.types.times.calendar import is_valid_date

RangeValue = tuple[Datum, Datum, int]
Cut = tuple[Any, ...]
IS_EMPTY: Final = 1
LOWER_INCLUSIVE: Final = 2
UPPER_INCLUSIVE: Final = 4
LOWER_INFINITE: Final = 8
UPPER_INFINITE: Final = 16
LOWER_FLAGS: Final = LOWER_INCLUSIVE | LOWER_INFINITE
UPPER_FLAGS: Final = UPPER_INCLUSIVE | UPPER_INFINITE
_FLAGS: Final = 31
EMPTY: Final[RangeValue] = (None, None, IS_EMPTY)

BOUND: Final = r'((?:[^",)\]\\]|\\.|"(?:[^"\\]|\\.|"")*")*)'
_RANGE: Final = re.compile(rf"\s*([\[(]){BOUND},{BOUND}([\])])\s*", re.DOTALL | re.ASCII)
_EMPTY: Final = re.compile(r"\s*empty\s*", re.IGNORECASE | re.ASCII)
_OPENING: Final = re.compile(r"\s*[\[(]", re.ASCII)
_LOWER: Final = re.compile(rf"\s*[\[(]{BOUND}", re.DOTALL | re.ASCII)
_NEEDS_QUOTES: Final = re.compile(r'["\\()\[\],\s]', re.ASCII)
_LENGTH: Final = struct.Struct("!i")


class UserRangeType(SqlType):
    """A range type that a user has made; ``bound_key`` orders its bounds, None: Python does."""

    __slots__ = ("bound_key",)

    def __init__(
        self,
        oid: int,
        name: str,
        display_name: str,
        subtype: SqlType,
        bound_key: Callable[[Datum], Any] | None,
    ) -> None:
        super().__init__(oid, name, -1, "R", display_name=display_name, kind="r", subtype=subtype)
        self.bound_key = bound_key


def _next_int(limit: int, name: str) -> Callable[[int], int]:
    def after(value: int) -> int:
        if value == limit:
            raise NumericValueOutOfRange(f"{name} out of range")
        return value + 1

    return after


def _next_date(value: int) -> int:
    if value in (DATE_INFINITY, DATE_MINUS_INFINITY):
        return value
    if not is_valid_date(value + 1):
        raise DatetimeFieldOverflow("date out of range")
    return value + 1


_NEXT: Final[dict[SqlType, Callable[[int], int]]] = {
    INT4RANGE: _next_int((1 << 31) - 1, "integer"),
    INT8RANGE: _next_int((1 << 63) - 1, "bigint"),
    DATERANGE: _next_date,
}


def order_bounds(left: Datum, right: Datum) -> int:
    """Compare two values of a subtype; of these only numeric has a NaN, which is the greatest."""
    if left == right:
        return 0
    if left != left or right != right:  # noqa: PLR0124 - only NaN differs from itself
        return int(left != left) - int(right != right)  # noqa: PLR0124
    return -1 if left < right else 1


def make_range(
    range_type: SqlType, lower: Datum, upper: Datum, *, lower_inclusive: bool, upper_inclusive: bool
) -> RangeValue:
    """Return the range between two bounds. Raises 22000, and 22003 or 22008 beyond the type."""
    if lower is not None and upper is not None:
        key = range_type.bound_key if isinstance(range_type, UserRangeType) else None
        order = order_bounds(lower, upper) if key is None else order_bounds(key(lower), key(upper))
        if order > 0:
            raise DataException("range lower bound must be less than or equal to range upper bound")
        if order == 0 and not (lower_inclusive and upper_inclusive):
            return EMPTY
    after = _NEXT.get(range_type)
    if after is not None:
        # An infinite date has none after it, and stays as it is written.
        if lower is not None and not lower_inclusive:
            stepped = after(lower)
            lower_inclusive, lower = stepped != lower, stepped
        if upper is not None and upper_inclusive:
            stepped = after(upper)
            upper_inclusive, upper = stepped == upper, stepped
        if lower is not None and lower == upper and not (lower_inclusive and upper_inclusive):
            return EMPTY
    flags = LOWER_INFINITE if lower is None else LOWER_INCLUSIVE * lower_inclusive
    flags |= UPPER_INFINITE if upper is None else UPPER_INCLUSIVE * upper_inclusive
    return lower, upper, flags


def cuts(value: RangeValue, to_key: Callable[[Datum], Any] | None) -> tuple[Cut, Cut]:
    """Return where a range that is not empty begins and ends."""
    lower, upper, flags = value
    begin: Cut = (0,)
    end: Cut = (2,)
    if lower is not None:
        begin = (1, lower if to_key is None else to_key(lower), int(not flags & LOWER_INCLUSIVE))
    if upper is not None:
        end = (1, upper if to_key is None else to_key(upper), int(bool(flags & UPPER_INCLUSIVE)))
    return begin, end


def between(lower: RangeValue, upper: RangeValue) -> RangeValue:
    """Return the range from one's lower bound to another's upper one."""
    return lower[0], upper[1], lower[2] & LOWER_FLAGS | upper[2] & UPPER_FLAGS


def span(a: RangeValue, b: RangeValue, to_key: Callable[[Datum], Any] | None) -> RangeValue:
    """Return the smallest range around two that are not empty."""
    (begin, end), (other, other_end) = cuts(a, to_key), cuts(b, to_key)
    return between(a if begin < other else b, a if end > other_end else b)


def range_in(text: str, range_type: SqlType, read_bound: Callable[[str, int], Datum]) -> RangeValue:
    """Read ``[lower,upper)`` or ``empty``. Raises 22P02 and the subtype's errors."""
    match = _RANGE.fullmatch(text)
    if match is None:
        if _EMPTY.fullmatch(text) is not None:
            return EMPTY
        raise InvalidTextRepresentation(f'malformed range literal: "{text}"', detail=_problem(text))
    opening, lower, upper, closing = match.groups()
    return make_range(
        range_type,
        read_bound(unquoted(lower), -1) if lower else None,
        read_bound(unquoted(upper), -1) if upper else None,
        lower_inclusive=opening == "[",
        upper_inclusive=closing == "]",
    )


def _problem(text: str) -> str:
    if re.match(r"\s*empty", text, re.IGNORECASE):
        return 'Junk after "empty" key word.'
    if _OPENING.match(text) is None:
        return "Missing left parenthesis or bracket."
    lower = _LOWER.match(text)
    assert lower is not None
    rest = text[lower.end() :]
    if rest[:1] != ",":
        return "Missing comma after lower bound." if rest[:1] in ")]" and rest else _END
    upper = re.match(BOUND, rest[1:], re.DOTALL)
    assert upper is not None
    rest = rest[1 + upper.end() :]
    if not rest or rest[0] in '"\\':
        return _END
    return "Too many commas." if rest[0] == "," else "Junk after right parenthesis or bracket."


_END: Final = "Unexpected end of input."


def range_out(value: RangeValue, write_bound: Callable[[Datum], str]) -> str:
    """Write a range."""
    lower, upper, flags = value
    if flags & IS_EMPTY:
        return "empty"
    return (
        ("[" if flags & LOWER_INCLUSIVE else "(")
        + ("" if lower is None else _quoted(write_bound(lower)))
        + ","
        + ("" if upper is None else _quoted(write_bound(upper)))
        + ("]" if flags & UPPER_INCLUSIVE else ")")
    )


def _quoted(text: str) -> str:
    if text and _NEEDS_QUOTES.search(text) is None:
        return text
    return '"' + text.replace("\\", "\\\\").replace('"', '""') + '"'


def with_bound_texts(text: str, change: Callable[[str], str]) -> str:
    """Return the literal of a range or multirange with the text of each finite bound changed."""

    def changed(match: re.Match[str]) -> str:
        opening, *bounds, closing = match.groups()
        inner = ",".join(bound and _quoted(change(unquoted(bound))) for bound in bounds)
        return f"{opening}{inner}{closing}"

    return _RANGE.sub(changed, text)


def range_send(value: RangeValue, write_bound: Callable[[Datum], bytes]) -> bytes:
    """Write the flags, then each finite bound behind its length."""
    parts = [bytes((value[2],))]
    for bound in value[:2]:
        if bound is not None:
            data = write_bound(bound)
            parts += (_LENGTH.pack(len(data)), data)
    return b"".join(parts)


def range_recv(
    data: bytes, range_type: SqlType, read_bound: Callable[[bytes], Datum]
) -> RangeValue:
    """Read ``range_send``'s form. Raises 08P01, 22P03 and the subtype's errors."""
    if not data:
        raise too_short()
    flags = data[0] & _FLAGS
    bounds: list[Datum] = []
    at = 1
    for infinite in (LOWER_INFINITE, UPPER_INFINITE):
        if flags & (IS_EMPTY | infinite):
            bounds.append(None)
            continue
        if len(data) < at + 4:
            raise too_short()
        end = at + 4 + max(_LENGTH.unpack_from(data, at)[0], 0)
        if len(data) < end:
            raise too_short()
        bounds.append(read_bound(data[at + 4 : end]))
        at = end
    if at != len(data):
        raise bad_format()
    if flags & IS_EMPTY:
        return EMPTY
    return make_range(
        range_type,
        *bounds,
        lower_inclusive=bool(flags & LOWER_INCLUSIVE),
        upper_inclusive=bool(flags & UPPER_INCLUSIVE),
    )
