"""Timestamps from calendar fields, for expected values."""

from sql.types.times.calendar import USECS_PER_DAY, USECS_PER_SECOND, ymd_to_date


def timestamp_from_fields(
    year: int,
    month: int,
    day: int,
    hour: int = 0,
    minute: int = 0,
    second: int = 0,
    micros: int = 0,
) -> int:
    """Join fields into microseconds since 2000-01-01; fields may overflow and carry."""
    seconds = (hour * 60 + minute) * 60 + second
    return ymd_to_date(year, month, day) * USECS_PER_DAY + seconds * USECS_PER_SECOND + micros
