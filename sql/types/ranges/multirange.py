"""Multiranges: a tuple of ranges in order, none empty, with gaps between.

Source: PostgreSQL docs, "Range Types".
"""

import re
import struct
from collections.abc import Callable, Iterable
from functools import cmp_to_key
from typing import Any, Final

from sql.errors import InvalidTextRepresentation
from sql.types.base import Datum, SqlType
from sql.types.binary import bad_format, too_short
from sql.types.catalog import NUMERIC
from sql.types.ranges.range import (
    BOUND,
    IS_EMPTY,
    RangeValue,
    UserRangeType,
    cuts,
    order_bounds,
    range_in,
    range_out,
    range_recv,
    range_send,
    span,
)

MultirangeValue = tuple[RangeValue, ...]
_PART: Final = re.compile(
    rf"\s*((?i:empty)|[\[(]{BOUND}(?:,{BOUND})*[\])])\s*", re.DOTALL | re.ASCII
)
_START: Final = re.compile(r"\s*(?:[\[(]|(?i:empty))", re.ASCII)
_LENGTH: Final = struct.Struct("!i")


def bound_key(range_type: SqlType) -> Callable[[Datum], Any] | None:
    """Return the order of a range type's bounds, None where it is Python's."""
    if isinstance(range_type, UserRangeType):
        return range_type.bound_key
    return cmp_to_key(order_bounds) if range_type.subtype is NUMERIC else None


def merged(ranges: Iterable[RangeValue], to_key: Callable[[Datum], Any] | None) -> MultirangeValue:
    """Put ranges in order and join those without a gap between them."""
    found = [each for each in ranges if not each[2] & IS_EMPTY]
    found.sort(key=lambda each: cuts(each, to_key))
    result: list[RangeValue] = []
    for each in found:
        if result and cuts(each, to_key)[0] <= cuts(result[-1], to_key)[1]:
            result[-1] = span(result[-1], each, to_key)
        else:
            result.append(each)
    return tuple(result)


def multirange_in(
    text: str, member: SqlType, read_bound: Callable[[str, int], Datum]
) -> MultirangeValue:
    """Read ``{[1,3),[5,6)}``. Raises 22P02 and the subtype's errors."""
    stripped = text.lstrip()
    if stripped[:1] != "{":
        raise _malformed(text, "Missing left brace.")
    at = 1
    ranges: list[RangeValue] = []
    rest = stripped[at:].lstrip()
    if rest[:1] == "}":
        at = len(stripped) - len(rest)
    else:
        while True:
            match = _PART.match(stripped, at)
            if match is None:
                is_cut = not stripped[at:].strip() or _START.match(stripped, at)
                raise _malformed(text, _END if is_cut else "Expected range start.")
            ranges.append(range_in(match[1], member, read_bound))
            at = match.end()
            if stripped[at : at + 1] != ",":
                break
            at += 1
    if stripped[at : at + 1] != "}":
        is_whole = at < len(stripped)
        raise _malformed(text, _END if not is_whole else "Expected comma or end of multirange.")
    if stripped[at + 1 :].strip():
        raise _malformed(text, "Junk after closing right brace.")
    return merged(ranges, bound_key(member))


_END: Final = "Unexpected end of input."


def _malformed(text: str, detail: str) -> InvalidTextRepresentation:
    return InvalidTextRepresentation(f'malformed multirange literal: "{text}"', detail=detail)


def multirange_out(value: MultirangeValue, write_bound: Callable[[Datum], str]) -> str:
    """Write a multirange."""
    return "{" + ",".join([range_out(each, write_bound) for each in value]) + "}"


def multirange_send(value: MultirangeValue, write_bound: Callable[[Datum], bytes]) -> bytes:
    """Write how many ranges there are, then each behind its length."""
    parts = [_LENGTH.pack(len(value))]
    for each in value:
        data = range_send(each, write_bound)
        parts += (_LENGTH.pack(len(data)), data)
    return b"".join(parts)


def multirange_recv(
    data: bytes, member: SqlType, read_bound: Callable[[bytes], Datum]
) -> MultirangeValue:
    """Read ``multirange_send``'s form."""
    if len(data) < 4:
        raise too_short()
    ranges = []
    at = 4
    for _ in range(_LENGTH.unpack_from(data)[0]):
        if len(data) < at + 4:
            raise too_short()
        end = at + 4 + max(_LENGTH.unpack_from(data, at)[0], 0)
        if len(data) < end:
            raise too_short()
        ranges.append(range_recv(data[at + 4 : end], member, read_bound))
        at = end
    if at != len(data):
        raise bad_format()
    return merged(ranges, bound_key(member))
