"""Subscripts, from 0: the numbers of a point or line, and the two points of a box or segment.

Source: PostgreSQL docs, "Geometric Functions and Operators", the notes at the end.
"""

from collections.abc import Sequence
from functools import partial
from typing import Final

from sql.errors import ArraySubscriptError, NullValueNotAllowed
from sql.functions.registry import Function
from sql.types.base import Datum, SqlType
from sql.types.catalog import BOX, FLOAT8, INT4, LINE, LSEG, POINT

PART_TYPES: Final = {POINT: FLOAT8, LINE: FLOAT8, BOX: POINT, LSEG: POINT}


def _parts(shape: tuple[float, ...], part: SqlType) -> Sequence[Datum]:
    return shape if part is FLOAT8 else (shape[:2], shape[2:])


def _get(part: SqlType, shape: tuple[float, ...], at: int, *more: int) -> Datum:
    parts = _parts(shape, part)
    return parts[at] if 0 <= at < len(parts) and not more else None


def _set(
    part: SqlType, shape: tuple[float, ...] | None, value: Datum, at: int | None, *more: int | None
) -> Datum:
    """NULL has no parts, and no part can be NULL: either leaves the value as it is."""
    if at is None or None in more:
        raise NullValueNotAllowed("array subscript in assignment must not be null")
    if shape is None or value is None:
        return shape
    if more:
        raise ArraySubscriptError("wrong number of array subscripts")
    parts = list(_parts(shape, part))
    if not 0 <= at < len(parts):
        raise ArraySubscriptError("array subscript out of range")
    parts[at] = value
    return tuple(parts) if part is FLOAT8 else parts[0] + parts[1]


_GETTERS: Final[dict[tuple[SqlType, int], Function]] = {}


def part_getter(shape: SqlType, count: int) -> Function:
    """Return the function of a value and so many subscripts.

    It is the same each time, so that an expression is found again in GROUP BY and in indexes.
    """
    part = PART_TYPES[shape]
    made = Function(0, "geometric_subscript", (shape, *(INT4,) * count), part, partial(_get, part))
    return _GETTERS.setdefault((shape, count), made)


def part_setter(shape: SqlType, count: int) -> Function:
    """Return the function of a value, a new part and so many subscripts."""
    part = PART_TYPES[shape]
    arg_types = (shape, part, *(INT4,) * count)
    return Function(0, "geometric_set", arg_types, shape, partial(_set, part), strict=False)
