"""Dates and times among the items of a path: what ``.datetime()`` and its kin give.

JSON has no such values: where they leave the path they are strings in ISO 8601.

Source: PostgreSQL docs, "SQL/JSON Path Operators and Methods".
"""

import math
import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from sql.errors import (
    DatetimeFieldOverflow,
    FeatureNotSupported,
    InvalidArgumentForJsonDatetime,
    InvalidDatetimeFormat,
    InvalidTimeZoneDisplacement,
    SqlError,
)
from sql.functions.implementation import FUNCTIONS
from sql.functions.times.datetimes import date_to_timestamp
from sql.functions.times.strict_template import read_strictly
from sql.functions.times.zones import INFINITIES
from sql.types.base import Datum, SqlType
from sql.types.catalog import DATE, TIME, TIMESTAMP, TIMESTAMPTZ, TIMETZ
from sql.types.compare import compare
from sql.types.jsonpath.node import Datetime
from sql.types.times.calendar import USECS_PER_DAY, USECS_PER_SECOND
from sql.types.times.datetime_output import clock_text, date_text, timestamp_text
from sql.types.typmod import apply_typmod

Convert = Callable[[SqlType, SqlType, Datum], Datum]
"""Casts a datum from one type to another in the session's time zone."""
_ISO: Final = re.compile(
    r"(?P<date>[^ T:]+-[^ T:]+-[^ T:]+)?(?P<gap>[ T])?"
    r"(?P<time>\d+:\d+:\d+(?P<fraction>\.\d+)?"
    r"(?:(?P<zone> ?[+-]?\d+(?P<minutes>:\d+)?)|(?P<abbreviation>[A-Za-z]+))?)?"
)
_CLOCKS: Final = (TIME, TIMETZ)
ZONED_TYPES: Final = (TIMETZ, TIMESTAMPTZ)
_TARGETS: Final = {
    "date": (DATE, TIMESTAMP, TIMESTAMPTZ),
    "time": (TIME, TIMETZ, TIMESTAMP, TIMESTAMPTZ),
    "time_tz": (TIMETZ, TIME, TIMESTAMPTZ),
    "timestamp": (TIMESTAMP, DATE, TIMESTAMPTZ),
    "timestamp_tz": (TIMESTAMPTZ, DATE, TIMESTAMP),
}
"""By method: the type that it gives, and then the others that it converts from."""
DATETIME_TYPES: Final = frozenset(types[0] for types in _TARGETS.values())


@dataclass(frozen=True, slots=True)
class JsonDatetime:
    """A date or time; ``offset`` is the one that was written, in seconds east."""

    sql_type: SqlType
    value: Datum
    offset: int

    @property
    def text(self) -> str:
        """The value in ISO 8601, at its own offset."""
        if self.sql_type is DATE:
            return date_text(self.value)
        if self.value in INFINITIES:
            return timestamp_text(self.value)
        sign = "-" if self.offset < 0 else "+"
        minutes = abs(self.offset) // 60
        zone = f"{sign}{minutes // 60:02d}:{minutes % 60:02d}"
        if self.sql_type in _CLOCKS:
            is_plain = self.sql_type is TIME
            return clock_text(self.value) if is_plain else clock_text(self.value[0]) + zone
        local = timestamp_text(self.value + self.offset * USECS_PER_SECOND)
        local, _, era = local.replace(" ", "T", 1).partition(" ")
        return local + (zone if self.sql_type is TIMESTAMPTZ else "") + (era and f" {era}")


def apply_datetime_method(step: Datetime, item: object, convert: Convert | None) -> JsonDatetime:
    """Read an item by a method. Raises 22031, and 0A000 if that takes a missing ``convert``."""
    method, precision = step.method, step.precision
    if not isinstance(item, str):
        raise InvalidArgumentForJsonDatetime(
            f"jsonpath item method .{method}() can only be applied to a string"
        )
    if precision is not None and precision >= 2**31:
        raise InvalidArgumentForJsonDatetime(
            f"time precision of jsonpath item method .{method}() is out of range for type integer"
        )
    found = read_datetime(item, step.template, method)
    if method == "datetime":
        return found
    if found.sql_type not in _TARGETS[method]:
        raise _unrecognized(item, method)
    target = _TARGETS[method][0]
    value, offset = _converted(found, target, convert)
    if precision is not None:
        value = apply_typmod(target, value, min(precision, 6), explicit=True)
    return JsonDatetime(target, value, offset)


def _converted(item: JsonDatetime, target: SqlType, convert: Convert | None) -> tuple[Datum, int]:
    """Return an item's value as another type, and the offset to show it at."""
    source, value = item.sql_type, item.value
    if source is target:
        return value, item.offset
    if source not in ZONED_TYPES and target not in ZONED_TYPES:
        return FUNCTIONS[f"{target.name}({source.name})"].function(value), 0
    if convert is None:
        if (source, target) != (TIMESTAMPTZ, TIMETZ):
            raise _needs_zone(source, target)
        return (value % USECS_PER_DAY, 0), 0  # An immutable function keeps to UTC.
    if source is TIMETZ:
        return value[0], 0
    made = convert(source, target, value)
    if target is TIMESTAMPTZ:
        local = date_to_timestamp(value) if source is DATE else value
        return made, (local - made) // USECS_PER_SECOND
    return made, -made[1] if target is TIMETZ else 0


def read_datetime(text: str, template: str | None, method: str = "datetime") -> JsonDatetime:
    """Read a text by a template, or as ISO 8601. Raises 22007 and 22008; 22031 without one."""
    if template is not None:
        return JsonDatetime(*read_strictly(text, template))
    shape = _ISO.fullmatch(text.strip(" "))
    if (
        shape is not None
        and (shape["date"] or shape["time"])
        and bool(shape["gap"]) == bool(shape["date"] and shape["time"])
    ):
        parts = (
            ("date", "YYYY-MM-DD"),
            ("gap", '"T"' if shape["gap"] == "T" else " "),
            ("time", "HH24:MI:SS"),
            ("fraction", ".US"),
            ("zone", "TZH"),
            ("minutes", ":TZM"),
            ("abbreviation", "TZ"),
        )
        try:
            return read_datetime(text, "".join(piece for name, piece in parts if shape[name]))
        except (InvalidDatetimeFormat, DatetimeFieldOverflow, InvalidTimeZoneDisplacement):
            pass
    raise _unrecognized(text, method)


def _unrecognized(text: str, method: str) -> SqlError:
    hint = "Use a datetime template argument to specify the input data format."
    return InvalidArgumentForJsonDatetime(
        f'{method} format is not recognized: "{text}"', hint=hint if method == "datetime" else ""
    )


def compare_datetimes(
    left: JsonDatetime, right: JsonDatetime, convert: Convert | None
) -> int | None:
    """Return -1, 0 or 1, or None where the two cannot be compared.

    Raises 0A000 if it takes a time zone and there is no ``convert``.
    """
    if (left.sql_type in _CLOCKS) != (right.sql_type in _CLOCKS):
        return None
    target = left.sql_type
    if right.sql_type is not target:
        has_zone = TIMESTAMPTZ in (left.sql_type, right.sql_type)
        target = TIMETZ if target in _CLOCKS else TIMESTAMPTZ if has_zone else TIMESTAMP
    return compare(target)(_cast(left, target, convert), _cast(right, target, convert))


def _cast(item: JsonDatetime, target: SqlType, convert: Convert | None) -> Datum:
    source = item.sql_type
    if source is target:
        return item.value
    try:
        if target is TIMESTAMP:
            return date_to_timestamp(item.value)
        if convert is not None:
            return convert(source, target, item.value)
    except DatetimeFieldOverflow:
        # Dates reach further than timestamps, and only into the future.
        return math.inf
    raise _needs_zone(source, target)


def _needs_zone(source: SqlType, target: SqlType) -> SqlError:
    return FeatureNotSupported(
        f"cannot convert value from {source.name} to {target.name} without time zone usage",
        hint="Use *_tz() function for time zone support.",
    )
