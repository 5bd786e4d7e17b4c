"""Comparisons between date, timestamp and timestamptz, restated in the type of one side.

Indexes, partitions, statistics and hash tables know values of one type. The operators convert the
*narrower* side (date, then timestamp) to the wider one, and never fail; nor does anything here.

A value that is wider than a column is turned into bounds. The way from an instant back to a
timestamp is ambiguous, since clocks skip and repeat readings: an instant may equal no timestamp or
two, and a later timestamp may be an earlier instant. So an equality becomes a list, and near a
change of the clocks a range has more rows than the comparison lets through.
"""

from __future__ import annotations

from functools import cache, lru_cache, partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.binder import bound as b
from sql.functions.registry import Function
from sql.functions.scalars.comparison import comparable_instant, date_to_comparable
from sql.functions.times.datetimes import timestamp_to_date
from sql.functions.times.zones import INFINITIES, session_zone
from sql.types.array import ArrayValue
from sql.types.catalog import DATE, TIMESTAMP, TIMESTAMPTZ
from sql.types.times.calendar import TIMESTAMP_END, USECS_PER_DAY, USECS_PER_SECOND

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.context import ExecutionContext
    from sql.types.base import SqlType
    from sql.types.times.timezone import Zone

_WIDTHS: Final = {DATE: 0, TIMESTAMP: 1, TIMESTAMPTZ: 2}
_NAME: Final = "as another type of time"
_STEP_US: Final = USECS_PER_DAY // 8
"""No zone has kept an offset for a shorter time."""
_DAYS_KEPT: Final = 4096


class Restated(NamedTuple):
    """``column comparison value`` with a value of the column's type, or "in" an array of them.

    Unless it ``is_exact`` it is true for some more rows than the comparison that it stands for.
    """

    comparison: str
    value: Any
    is_exact: bool = True


def are_mixed(one: SqlType | None, other: SqlType | None) -> bool:
    """Tell whether these are two different types among date, timestamp and timestamptz."""
    if one is None or other is None:
        return False
    return one.base is not other.base and one.base in _WIDTHS and other.base in _WIDTHS


def is_wider(one: SqlType, other: SqlType) -> bool:
    """Tell whether the operators convert the other of two mixed types to this one."""
    return _WIDTHS[one.base] > _WIDTHS[other.base]


def restated(column: SqlType, comparison: str, value: Any) -> Restated:
    """Restate =, <, <=, > or >= between a column and a value of mixed types."""
    own, other = column.base, value.type.base
    if is_wider(own, other):
        return Restated(comparison, _applied(_widening(other, own), value))
    if other is TIMESTAMP:
        return Restated(comparison, _applied(_to_day(comparison), value))
    if comparison == "=":
        return Restated("in", _applied(_to_readings(own), value))
    return Restated(comparison, _applied(_to_bound(own, comparison), value), is_exact=False)


def restated_list(column: SqlType, element: SqlType, array: Any) -> Any:
    """Return an array of the column's values that equal some element of an array."""
    return _applied(_to_list(element.base, column.base), array)


def as_written(value: Any) -> Any:
    """Return the value that a restated one was made of; any other one as it is."""
    is_restated = type(value) is b.CallExpr and value.function.name == _NAME
    return value.args[0] if is_restated else value


def _applied(function: Function, value: Any) -> Any:
    if type(value) is b.Const and not function.needs_context:
        datum = None if value.value is None else function.implementation(value.value)
        return b.Const(datum, function.return_type)
    return b.CallExpr(function, (value,), function.return_type)


def _function(
    source: SqlType | None, target: SqlType | None, convert: Callable[..., Any], *, has_zone: bool
) -> Function:
    assert source is not None
    assert target is not None
    if has_zone:
        return Function(
            0, _NAME, (source,), target, convert, volatility="stable", needs_context=True
        )
    return Function(0, _NAME, (source,), target, convert)


@cache
def _widening(source: SqlType, target: SqlType) -> Function:
    if target is TIMESTAMP:
        return _function(source, target, date_to_comparable, has_zone=False)

    def convert(context: ExecutionContext, value: int) -> int:
        return comparable_instant(source.name, value, context)

    return _function(source, target, convert, has_zone=True)


@cache
def _to_day(comparison: str) -> Function:
    return _function(TIMESTAMP, DATE, partial(_day, comparison), has_zone=False)


def _day(comparison: str, timestamp: int) -> int | None:
    """Return the date with which dates compare as they do with a timestamp; None: with none."""
    day = timestamp_to_date(timestamp)
    if date_to_comparable(day) == timestamp:
        return day
    return None if comparison == "=" else day + (comparison in {">=", "<"})


@cache
def _to_bound(target: SqlType, comparison: str) -> Function:
    outermost = min if comparison[0] == ">" else max

    def convert(context: ExecutionContext, instant: int) -> int | None:
        bound = outermost(_possible_readings(instant, session_zone(context)))
        if target is not DATE:
            return bound
        # In every zone, the dates beyond the range of timestamps are above all finite instants.
        return _day(comparison, bound if instant in INFINITIES else min(bound, TIMESTAMP_END - 1))

    return _function(TIMESTAMPTZ, target, convert, has_zone=True)


@cache
def _to_readings(target: SqlType) -> Function:
    def convert(context: ExecutionContext, instant: int) -> ArrayValue:
        return ArrayValue(tuple(_readings(target, context, instant)))

    return _function(TIMESTAMPTZ, target.array, convert, has_zone=True)


def _readings(target: SqlType, context: ExecutionContext, instant: int) -> list[int]:
    """Return the timestamps or dates that equal an instant."""
    found = [
        each
        for each in _possible_readings(instant, session_zone(context))
        if comparable_instant("timestamp", each, context) == instant
    ]
    if target is DATE:
        days = (day for each in found if (day := _day("=", each)) is not None)
        return [day for day in days if comparable_instant("date", day, context) == instant]
    return found


def _possible_readings(instant: int, zone: Zone) -> list[int]:
    """Return an instant's timestamp by each offset that the zone has at about that time."""
    if instant in INFINITIES:
        return [instant]
    offsets = (zone.fixed,) if zone.fixed is not None else _offsets(zone, instant // USECS_PER_DAY)
    return [instant + offset * USECS_PER_SECOND for offset in offsets]


@lru_cache(_DAYS_KEPT)
def _offsets(zone: Zone, day: int) -> tuple[int, ...]:
    """Return the offsets of a day and its neighbors: one that varies is less than a day."""
    times = range((day - 1) * USECS_PER_DAY, (day + 2) * USECS_PER_DAY + 1, _STEP_US)
    return tuple(set(map(zone.offset_at_local, times)))


@cache
def _to_list(source: SqlType, target: SqlType) -> Function:
    has_zone = TIMESTAMPTZ in (source, target)

    def equals(context: Any, value: int) -> list[int | None]:
        if source is TIMESTAMPTZ:
            return [*_readings(target, context, value)]
        if has_zone:
            return [comparable_instant(source.name, value, context)]
        return [date_to_comparable(value) if source is DATE else _day("=", value)]

    def convert(context: Any, array: ArrayValue) -> ArrayValue:
        values: list[Any] = [each for each in array.elements if each is not None]
        found = (each for value in values for each in equals(context, value))
        return ArrayValue(tuple([each for each in found if each is not None]))

    implementation = convert if has_zone else partial(convert, None)
    return _function(source.array, target.array, implementation, has_zone=has_zone)
