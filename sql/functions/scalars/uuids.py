"""Making UUIDs of versions 4 and 7, and reading their parts.

Their random bits come from the operating system, so that ``setseed`` repeats none.

Source: RFC 9562; PostgreSQL docs, "UUID Functions".
"""

from secrets import randbits
from typing import Final

from sql.errors import DatetimeFieldOverflow
from sql.functions.context import ExecutionContext
from sql.functions.implementation import implements
from sql.functions.times.datetimes import instant_plus_interval
from sql.types.times.calendar import UNIX_EPOCH_USECS, USECS_PER_DAY, ymd_to_date
from sql.types.times.interval import INFINITE_INTERVALS, Interval

_VERSION_AND_VARIANT: Final = 0xF << 76 | 0x3 << 62
_GREGORIAN_EPOCH_USECS: Final = ymd_to_date(1582, 10, 15) * USECS_PER_DAY
_TICKS_PER_MILLISECOND: Final = 1 << 12


class _AscendingClock:
    """Ticks since 1970. A process gets none twice, even if its clock is set back."""

    def __init__(self) -> None:
        self._last = 0

    def tick(self, now: int) -> int:
        """Return a later tick than ever before. No call is made, so it cannot be suspended."""
        ticks = (now - UNIX_EPOCH_USECS) * _TICKS_PER_MILLISECOND // 1000
        self._last = ticks = ticks if ticks > self._last else self._last + 1
        return ticks


_CLOCK: Final = _AscendingClock()


def _uuid(version: int, bits: int) -> bytes:
    return (bits & ~_VERSION_AND_VARIANT | version << 76 | 2 << 62).to_bytes(16)


@implements("gen_random_uuid()", "uuidv4()", context=True)
def _random_uuid(context: ExecutionContext) -> bytes:
    return context.drawn("uuid 4", _uuid(4, randbits(128)))


@implements("uuidv7()", "uuidv7(interval)", context=True)
def _ordered_uuid(context: ExecutionContext, shift: Interval | None = None) -> bytes:
    now = context.clock()
    ticks = _CLOCK.tick(now)
    if shift is not None:
        if shift in INFINITE_INTERVALS:
            raise DatetimeFieldOverflow(
                "interval out of range for UUID version 7",
                detail="UUID version 7 does not support infinite intervals.",
            )
        ticks += (instant_plus_interval(context, now, shift) - now) * _TICKS_PER_MILLISECOND // 1000
    milliseconds, fraction = divmod(ticks, _TICKS_PER_MILLISECOND)
    if not 0 <= milliseconds < 1 << 48:
        raise DatetimeFieldOverflow(
            "timestamp out of range for UUID version 7",
            detail="UUID version 7 supports timestamps from 1970-01-01 "
            "to approximately year 10889.",
        )
    return context.drawn("uuid 7", _uuid(7, milliseconds << 80 | fraction << 64 | randbits(64)))


@implements("uuid_extract_version(uuid)")
def _version(value: bytes) -> int | None:
    return value[6] >> 4 if value[8] >> 6 == 2 else None


@implements("uuid_extract_timestamp(uuid)")
def _timestamp(value: bytes) -> int | None:
    match _version(value):
        case 1:
            tenths = int.from_bytes(value[6:8] + value[4:6] + value[:4]) % (1 << 60)
            return _GREGORIAN_EPOCH_USECS + tenths // 10
        case 7:
            return UNIX_EPOCH_USECS + int.from_bytes(value[:6]) * 1000
        case _:
            return None
