"""``STORE/statistics``: a process's counters, from its clean stop until its next start.

The start removes the file. A process that finds none has lost its counts, and ``stats_reset`` says
since when it counts.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal

import msgspec

if TYPE_CHECKING:
    from collections import defaultdict

    from nodedb.session.context.statistics.database_statistics import DatabaseStatistics

FILE_NAME: Final = "statistics"
_SUMS: Final = (
    *("commits", "rollbacks", "sessions", "abandoned", "fatal", "killed", "disk_bytes"),
    *("disk_wait_ms", "temporary_files", "temporary_bytes", "session_seconds", "active_seconds"),
    "idle_seconds",
)


class _KeptDatabase(msgspec.Struct, frozen=True, array_like=True):
    sums: dict[str, int | float]
    tallies: list[tuple[tuple[int, int, int], int, int]]
    """The key, the count, and the count at the last reset."""
    times: list[tuple[tuple[int, int], int]]
    inserted_at_vacuum: dict[int, int]
    zero: dict[str, int | float]
    lost_at: int


class _KeptStatistics(msgspec.Struct, frozen=True):
    format: Literal[1]
    databases: dict[int, _KeptDatabase]


def encode_statistics(statistics: dict[int, DatabaseStatistics], now: int) -> bytes:
    """Return the file's content."""
    databases = {}
    for number, own in statistics.items():
        own.date_scans(now)
        # The lock table and the page cache count these, and begin at 0 again.
        elsewhere = ("deadlocks",) if number else ("deadlocks", "blks_read")
        databases[number] = _KeptDatabase(
            {name: getattr(own, name) for name in _SUMS},
            [(key, each.count, each.zero) for key, each in own.tallies.items()],
            list(own.times.items()),
            own.inserted_at_vacuum,
            {name: value for name, value in own.zero.items() if name not in elsewhere},
            own.lost_at,
        )
    return msgspec.msgpack.encode(_KeptStatistics(1, databases))


def add_statistics(statistics: defaultdict[int, DatabaseStatistics], content: bytes) -> None:
    """Add a file's counts to those that the start has made. Raises msgspec.DecodeError."""
    for number, kept in msgspec.msgpack.decode(content, type=_KeptStatistics).databases.items():
        own = statistics[number]
        for name in _SUMS:
            setattr(own, name, getattr(own, name) + kept.sums.get(name, 0))
        for key, count, zero in kept.tallies:
            tally = own.tally(key)
            tally.count += count
            tally.zero, tally.seen = zero, count
        own.times = dict(kept.times) | own.times
        own.inserted_at_vacuum, own.zero = kept.inserted_at_vacuum, dict(kept.zero)
        own.lost_at = kept.lost_at
