"""The functions of operator classes and range types: comparisons, ``in_range``, differences.

A comparison of texts or bytes returns -1, 0 or 1. PostgreSQL promises only the sign, and returns
whatever the C library does.

Source: PostgreSQL docs, "B-Tree Support Functions", "Defining New Range Types".
"""

from __future__ import annotations

import re
from decimal import Decimal
from functools import partial
from typing import TYPE_CHECKING, Final

from sql.errors import InvalidPrecedingOrFollowingSize
from sql.functions.containers.rows import check_comparable
from sql.functions.implementation import FUNCTIONS
from sql.functions.numbers.casts import numeric_to_float
from sql.functions.scalars.comparison import comparable_instant, date_to_comparable
from sql.functions.texts.collated import COMPARISON, indeterminate
from sql.types.catalog import DATE, INTERVAL, NUMERIC, TIME, TIMESTAMP, TIMESTAMPTZ, TIMETZ
from sql.types.compare import compare, is_nan
from sql.types.numbers import numeric
from sql.types.times.calendar import USECS_PER_SECOND
from sql.types.times.interval import interval_span

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.context import ExecutionContext
    from sql.functions.tables import Signature
    from sql.types.base import Datum, SqlType

    Types = tuple[SqlType, ...]

_COMPARISON_NAME: Final = re.compile(r"cmp|gin_compare_jsonb")
_STRATEGIES: Final = {1: 20, 2: 21, 3: 18, 4: 23, 5: 22, 7: 3, 8: 8}
"""GiST's strategy number for each kind of comparison."""
_INFINITY: Final = float("inf")


def support_code(row: Signature) -> Callable[..., Datum] | None:
    """Return the code of such a function, None for any other."""
    if row.name in _BY_NAME:
        return _BY_NAME[row.name]
    if row.name.endswith("range_subdiff"):
        return _difference
    if row.name.endswith("range_canonical"):  # Every range is kept in its canonical form.
        return lambda _context, value, **_: value
    return _compare if _COMPARISON_NAME.search(row.name) else None


def _compare(context: ExecutionContext, left: Datum, right: Datum, *, types: Types) -> int:
    if types[0].element is not None:
        check_comparable(types[0].element, ordered=True)
    if TIMESTAMPTZ in types:
        left = comparable_instant(types[0].name, left, context)
        right = comparable_instant(types[1].name, right, context)
    elif types[0] is DATE:
        left = date_to_comparable(left)
    elif types[1] is DATE:
        right = date_to_comparable(right)
    return compare(types[0])(left, right)


def _difference(_context: ExecutionContext, left: Datum, right: Datum, *, types: Types) -> float:
    if isinstance(left, Decimal):
        return numeric_to_float(numeric.subtract(left, right))
    unit = USECS_PER_SECOND if types[0] in (TIMESTAMP, TIMESTAMPTZ) else 1
    return (float(left) - float(right)) / unit


def _in_range(context: ExecutionContext, *arguments: Datum, types: Types) -> bool:
    """Tell whether a value is at most, or at least, a base that was moved by an offset."""
    value, base, offset, is_subtracted, is_less = arguments
    kind, size = types[0], offset
    if types[2] is INTERVAL:
        size = offset[2] if kind in (TIME, TIMETZ) else interval_span(offset)
    if is_nan(size) or size < 0:
        raise InvalidPrecedingOrFollowingSize(
            "invalid preceding or following size in window function"
        )
    if kind is DATE:
        convert = FUNCTIONS["timestamp(date)"].function
        kind, value, base = TIMESTAMP, convert(value), convert(base)
    if size == _INFINITY and base == (_INFINITY if is_subtracted else -_INFINITY):
        return not is_nan(value) or not is_less  # Every number is within that reach.
    sign = -1 if is_subtracted else 1
    bound: Datum
    if kind is TIMETZ:
        bound = base[0] + sign * size, base[1]
    elif kind is NUMERIC:
        bound = (numeric.subtract if is_subtracted else numeric.add)(base, offset)
    elif kind in (TIMESTAMP, TIMESTAMPTZ, INTERVAL):
        name = (
            f"{kind.name}_{'mi' if is_subtracted else 'pl'}{'_interval' * (kind is not INTERVAL)}"
        )
        move = FUNCTIONS[f"{name}({kind.name},interval)"]
        bound = (partial(move.function, context) if move.needs_context else move.function)(
            base, offset
        )
    else:
        bound = base + sign * size
    order = compare(kind)(value, bound)
    return order <= 0 if is_less else order >= 0


def _needs_collation(*_arguments: object, **_: Types) -> bool:
    raise indeterminate(COMPARISON)


_BY_NAME: Final[dict[str, Callable[..., Datum]]] = {
    "in_range": _in_range,
    "btcharcmp": lambda _context, left, right, **_: ord(left or "\0") - ord(right or "\0"),
    "btequalimage": lambda _context, _oid, **_: True,
    "btvarstrequalimage": _needs_collation,
    "gist_translate_cmptype_common": lambda _context, kind, **_: _STRATEGIES.get(kind, 0),
}
