"""The times that a cron expression names, as SQL timestamps.

cronsim reads the fields, and follows Debian's cron where the clocks change. Added here is what
pg_cron knows besides: ``@daily`` and its like, ``$`` for a month's last day, ``30 seconds``.
"""

from __future__ import annotations

# Nothing that it has called is suspended.
__suspension_class__ = "node"

import re
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from typing import Final
from zoneinfo import ZoneInfo

from cronsim import CronSim, CronSimError

from sql.errors import InvalidParameterValue
from sql.types.times.timezone import zone_names

SECOND_US: Final = 1_000_000
EXPRESSION_CHARACTERS_MAX: Final = 1000
_EPOCH: Final = datetime(2000, 1, 1, tzinfo=UTC)
_MICROSECOND: Final = timedelta(microseconds=1)
_PERIOD: Final = re.compile(r"\s*([1-9]|[1-5][0-9])\s*seconds?\s*", re.IGNORECASE)
_NICKNAMES: Final = {
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
    "@monthly": "0 0 1 * *",
    "@weekly": "0 0 * * 0",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@hourly": "0 * * * *",
}


def checked_expression(expression: str) -> str:
    """Return an expression that names some time. Raises InvalidParameterValue (22023)."""
    try:
        if len(expression) > EXPRESSION_CHARACTERS_MAX:
            detail = "It is too long."
        elif time_after(expression, "UTC", 0) is None:
            detail = "It names no time."
        else:
            return expression
    except CronSimError as error:
        detail = f"{error}."
    raise InvalidParameterValue(
        f"invalid schedule: {expression}",
        detail=detail,
        hint="Use cron format (e.g. 5 4 * * *), or interval format '[1-59] seconds'.",
    )


def checked_zone(name: str) -> str:
    """Return a zone's IANA name. Raises InvalidParameterValue (22023)."""
    for known in zone_names():
        if known.lower() == name.lower():
            return known
    raise InvalidParameterValue(f'time zone "{name}" not recognized')


@lru_cache(maxsize=4096)
def time_after(expression: str, zone: str, moment: int) -> int | None:
    """Return the first time after a moment; None if there is none in fifty years."""
    if period := _PERIOD.fullmatch(expression):
        period_us = int(period[1]) * SECOND_US
        return moment - moment % period_us + period_us
    fields = _NICKNAMES.get(expression.strip().lower(), expression).replace("$", "L")
    local = (_EPOCH + moment * _MICROSECOND).astimezone(ZoneInfo(zone))
    times = ((each - _EPOCH) // _MICROSECOND for each in CronSim(fields, local))
    # In an hour that is repeated, a later reading of the clock may have passed already.
    return next((each for each in times if each > moment), None)


def last_time(expression: str, zone: str, *, first: int, until: int) -> int:
    """Return the last time up to ``until``, by bisection; ``first`` is one of those times."""
    while until - first >= SECOND_US:
        middle = (first + until) // 2
        found = time_after(expression, zone, middle)
        if found is not None and found <= until:
            first = found
        else:
            until = middle
    return first
