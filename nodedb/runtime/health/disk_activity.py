"""What a process has asked of its disk in some period, and the rates that operators are shown."""

from __future__ import annotations

from operator import sub
from typing import TYPE_CHECKING

import msgspec
from msgspec.structs import astuple

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence


class DiskActivity(msgspec.Struct, frozen=True, array_like=True):
    """Sums over a period of ``seconds``. Those of waits add up the times of all who have waited."""

    seconds: float = 0.0
    reads: int = 0
    """The timed ones: those that threads have made (``nodedb.storage.cold``)."""
    read_bytes: int = 0
    """These include the major faults of the event loop."""
    read_seconds: float = 0.0
    read_wait_seconds: float = 0.0
    flush_seconds: float = 0.0
    overloaded_seconds: float = 0.0
    throttled_seconds: float = 0.0

    def since(self, earlier: DiskActivity) -> DiskActivity:
        """Return the growth from earlier sums to these."""
        return DiskActivity(*map(sub, astuple(self), astuple(earlier)))


def sum_of_periods(periods: Iterable[DiskActivity]) -> DiskActivity:
    """Add up periods of one process."""
    return DiskActivity(*map(sum, zip(*map(astuple, periods), strict=True)))


def disk_figures(processes: Sequence[DiskActivity | None]) -> dict[str, float | None]:
    """Return the columns of ``node_health`` for a node's processes; none if nothing is known.

    A sum of waits divided by its period is the mean number of those who wait.
    """
    known = [each for each in processes if each is not None and each.seconds > 0]
    if not known:
        return {}
    reads, read_seconds = sum(e.reads for e in known), sum(e.read_seconds for e in known)
    return {
        "disk_read_bytes_per_second": round(sum(e.read_bytes / e.seconds for e in known), 1),
        "disk_read_ms": round(1000 * read_seconds / reads, 3) if reads else None,
        "disk_read_waiters": round(sum(e.read_wait_seconds / e.seconds for e in known), 3),
        "log_flush_percent": _percent(max(e.flush_seconds / e.seconds for e in known)),
        "disk_overloaded_percent": _percent(max(e.overloaded_seconds / e.seconds for e in known)),
        "throttled_writers": round(sum(e.throttled_seconds / e.seconds for e in known), 3),
    }


def _percent(share: float) -> float:
    # A duration counts at its end, so it may reach back beyond the period.
    return round(100 * min(share, 1.0), 1)
