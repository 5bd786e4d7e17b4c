"""Writes Arrow's dates, times and intervals as PostgreSQL reads them, over their whole range.

A type that Arrow lacks travels as an opaque extension type, whose name we call its mark.
"""

from __future__ import annotations

import datetime
import functools
import struct
from typing import TYPE_CHECKING, Any, Final

import pyarrow as pa
import pyarrow.compute as pc

if TYPE_CHECKING:
    from collections.abc import Callable

_VENDOR: Final = "nodedb"
_PLACES: Final = {"s": 0, "ms": 3, "us": 6, "ns": 9}
_DAY_SECONDS: Final = 86_400
_CYCLE_DAYS: Final = 146_097
"""The calendar repeats after 400 years, which have so many days."""
_USUAL_DAYS: Final = range(-719_162, 2_932_897)
"""The years 1 to 9999, from 1970. Arrow writes these as PostgreSQL does."""
_INFINITE_DAYS: Final = 2**31 - 1
_INFINITE_TICKS: Final = 2**63 - 1
PERIODS: Final = {"D": 0, "M": 1, "Q-DEC": 3, "Y-DEC": 12, "A-DEC": 12}
"""The periods of pandas that are read as their first day, and their lengths in months."""
MARKED_TYPES: Final = {
    **dict.fromkeys(("interval", "months", "microseconds"), "interval"),
    **dict.fromkeys(PERIODS, "date"),
    "timetz": "timetz",
}
"""SQL types by mark. The mark ``unbounded`` leaves a timestamp's type as it is."""


def marked(arrow: Any, mark: str) -> Any:
    """Return a type that is stored like another, but means what the mark says."""
    return pa.opaque(arrow, mark, _VENDOR)


def mark_of(arrow: Any) -> str:
    """Return a type's mark, or an empty string."""
    return str(arrow.type_name) if getattr(arrow, "vendor_name", "") == _VENDOR else ""


def has_nanoseconds(array: Any) -> bool:
    """Tell whether an array that counts nanoseconds has a value finer than a microsecond."""
    infinite = _INFINITE_TICKS if mark_of(array.type) == "unbounded" else None
    counts = getattr(array, "storage", array).cast(pa.int64()).to_pylist()
    return any(count and count % 1000 and abs(count) != infinite for count in counts)


def time_texts(array: Any) -> list[str | None]:
    """Return the values of a marked array, or of one with dates, times or timestamps."""
    mark = mark_of(array.type)
    array = array.storage if mark else array
    if mark == "interval":
        return _each(array, _interval)
    if mark in ("months", "microseconds"):
        return _each(array, lambda count: f"{count} {mark}")
    if mark in PERIODS:
        return _each(array, functools.partial(_period, PERIODS[mark]))
    if pa.types.is_date(array.type):
        return _texts(array.cast(pa.date32()), _USUAL_DAYS, 1, "", _date)
    places = _PLACES[array.type.unit]
    day = _DAY_SECONDS * 10**places
    zone = "+00" if mark == "timetz" or getattr(array.type, "tz", None) else ""
    if pa.types.is_time(array.type):
        return _texts(array, range(1), day, zone, lambda ticks: _clock(ticks, places) + zone)

    def timestamp(ticks: int) -> str:
        if abs(ticks) >= _INFINITE_TICKS and (mark or array.type.unit != "ns"):
            return _infinity(ticks)
        return _day(ticks // day, f" {_clock(ticks % day, places)}{zone}")

    finite_days = _INFINITE_TICKS // day
    usual = range(max(_USUAL_DAYS.start, -finite_days), min(_USUAL_DAYS.stop, finite_days))
    return _texts(array.cast(pa.timestamp(array.type.unit)), usual, day, zone, timestamp)


def _texts(
    array: Any, usual_days: range, day_ticks: int, zone: str, write: Callable[[int], str]
) -> list[str | None]:
    """Let Arrow write the values if all are usual, because that is much faster."""
    counts = array.view(pa.int32() if array.type.bit_width == 32 else pa.int64())
    extremes = pc.min_max(counts).as_py().values()
    if any(each and each // day_ticks not in usual_days for each in extremes):
        return _each(counts, write)
    texts: list[str | None] = array.cast(pa.string()).to_pylist()
    return [text and text + zone for text in texts] if zone else texts


def _each(array: Any, write: Callable[[Any], str]) -> list[str | None]:
    return [None if value is None else write(value) for value in array.to_pylist()]


def _interval(stored: bytes) -> str:
    months, days, milliseconds = struct.unpack("<iiI", stored)
    counts = {"year": months // 12, "mon": months % 12, "day": days}
    words = [f"{count} {unit}{'s' * (count != 1)}" for unit, count in counts.items() if count]
    if milliseconds or not words:
        words.append(_clock(milliseconds, 3).rstrip("0").rstrip("."))
    return " ".join(words)


def _period(months: int, ordinal: int) -> str:
    years, month = divmod(ordinal * months, 12)
    return _with_era(1970 + years, f"-{month + 1:02}-01") if months else _day(ordinal)


def _infinity(count: int) -> str:
    return "infinity" if count > 0 else "-infinity"


def _date(days: int) -> str:
    return _infinity(days) if abs(days) >= _INFINITE_DAYS else _day(days)


def _day(days: int, clock: str = "") -> str:
    cycles, rest = divmod(days, _CYCLE_DAYS)
    day = datetime.date(1970, 1, 1) + datetime.timedelta(rest)
    return _with_era(day.year + 400 * cycles, f"-{day.month:02}-{day.day:02}{clock}")


def _with_era(year: int, rest: str) -> str:
    return f"{year:04}{rest}" if year > 0 else f"{1 - year:04}{rest} BC"


def _clock(ticks: int, places: int) -> str:
    seconds, fraction = divmod(abs(ticks), 10**places)
    clock = f"{'-' * (ticks < 0)}{seconds // 3600:02}:{seconds // 60 % 60:02}:{seconds % 60:02}"
    return f"{clock}.{fraction:0{places}}" if places else clock
