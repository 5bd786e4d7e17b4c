"""Parses the times that AS OF SYSTEM TIME and its variables accept.

What may stand there::

'2026-01-31 12:00+01', '1769857200000000000'     a time, or nanoseconds since 1970
'-10s', interval '-1 minute'                     so long ago
follower_read_timestamp()                        ``FOLLOWER_READ_SECONDS`` ago
with_max_staleness('10s')                        as fresh as a replica here has it; a SELECT's
"""

from __future__ import annotations

import re
from typing import Final

from cluster.follower_read import BoundedStaleness, InvalidLevel, parse_level
from cluster.follower_read.level import level_text
from cluster.metadata.oracle import pack_timestamp
from nodedb.txn.snapshots.stale_reads import AsOf
from sql.errors import InvalidParameterValue, SqlError
from sql.types.catalog import INTERVAL, TIMESTAMPTZ
from sql.types.io import FormatContext, text_input
from sql.types.times.calendar import UNIX_EPOCH_USECS

FOLLOWER_READ: Final = "follower_read_timestamp()"
FOLLOWER_READ_SECONDS: Final = 1.0
"""So long after it a time is closed on all replicas that keep up, with a margin."""
_NANOSECONDS: Final = re.compile(r"\d{16,19}(\.\d+)?\Z", re.ASCII)
_MAX_STALENESS: Final = re.compile(r"with_max_staleness\((.*)\)\Z", re.DOTALL)
_SECOND_US: Final = 1_000_000
_DAY_US: Final = 86_400 * _SECOND_US
_MONTH_DAYS: Final = 30
_CHECKED_AT_US: Final = 100 * 366 * _DAY_US
"""Now, for checking an interval: any that makes sense leads to a year behind 1970."""
_YEARS_MAX_US: Final = 200 * 366 * _DAY_US
"""How far from 1970 a time may be: what a timestamp holds is more."""


def read_time(text: str, now_us: int, context: FormatContext) -> AsOf | BoundedStaleness:
    """Read what stands behind AS OF SYSTEM TIME, as ``sql.parser`` writes it down.

    ``now_us`` is Unix microseconds. Raises InvalidParameterValue (22023).
    """
    if text == FOLLOWER_READ:
        return _as_of(now_us - round(FOLLOWER_READ_SECONDS * _SECOND_US), text)
    staleness = _MAX_STALENESS.match(text)
    if staleness is not None:
        length_us = _interval_us(staleness[1], context)
        if length_us is None or length_us <= 0:
            raise InvalidParameterValue("with_max_staleness takes an interval above zero")
        return BoundedStaleness(length_us / _SECOND_US)
    if _NANOSECONDS.match(text):
        return _as_of(int(text.partition(".")[0]) // 1000, text)
    if not text.lstrip().startswith("-"):
        try:
            at: int = text_input(TIMESTAMPTZ, context)(text, -1)
            return _as_of(at - UNIX_EPOCH_USECS, text)
        except SqlError:
            pass  # Perhaps '10 seconds ago'.
    span_us = _interval_us(text, context)
    if span_us is None:
        raise InvalidParameterValue(
            f'AS OF SYSTEM TIME: value "{text}" is neither a timestamp nor an interval'
        )
    if span_us >= 0:
        raise InvalidParameterValue(f'AS OF SYSTEM TIME: interval "{text}" must be negative')
    return _as_of(now_us + span_us, text)


def _as_of(wall_us: int, text: str) -> AsOf:
    if not 0 < wall_us < _YEARS_MAX_US:
        raise InvalidParameterValue(f'AS OF SYSTEM TIME: "{text}" is out of range')
    return AsOf(pack_timestamp(wall_us // 1000))


def _interval_us(text: str, context: FormatContext) -> int | None:
    try:
        months, days, microseconds = text_input(INTERVAL, context)(text, -1)
    except SqlError:
        return None
    return int((months * _MONTH_DAYS + days) * _DAY_US + microseconds)


def checked_time(value: str) -> str:
    """Return a value of ``nodedb.as_of_system_time``; raises 22023 for what can be no time."""
    if value:
        read_time(value, _CHECKED_AT_US, FormatContext())
    return value


def checked_level(name: str, value: str) -> str:
    """Return a value of ``nodedb.read_consistency`` as it is shown; raises 22023 for others."""
    try:
        return level_text(parse_level(value))
    except InvalidLevel:
        raise InvalidParameterValue(
            f"invalid value for {name}: '{value}'. "
            "Valid: strong, bounded_staleness:<secs>, eventual"
        ) from None
