"""What a statement has cost in some period. Costs of periods and of processes can be added up."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from math import ceil, inf
from typing import TYPE_CHECKING, Final

import msgspec

if TYPE_CHECKING:
    from collections.abc import Mapping

_BOUNDS_SECONDS: Final = (*(2 ** (step / 4) / 1e6 for step in range(160)), inf)
"""From a microsecond to ten days, each 19 % above the last. Processes exchange their positions."""
Histogram = dict[int, int]
"""How many calls each bucket has, by the position of its upper bound."""


def histogram_of(sorted_seconds: list[float]) -> Histogram:
    """Count durations by bucket, in one step for each bucket that has any."""
    histogram, start = {}, 0
    while start < len(sorted_seconds):
        bucket = bisect_left(_BOUNDS_SECONDS, sorted_seconds[start])
        end = bisect_right(sorted_seconds, _BOUNDS_SECONDS[bucket], start)
        histogram[bucket], start = end - start, end
    return histogram


def add_histogram(total: Histogram, part: Mapping[int, int]) -> None:
    """Add one histogram to another."""
    for bucket, count in part.items():
        total[bucket] = total.get(bucket, 0) + count


def percentile_ms(histogram: Histogram, percent: int, max_ms: float) -> float | None:
    """Return a time within which that share of the calls has ended; None if there was no call."""
    missing = ceil(sum(histogram.values()) * percent / 100)
    for bucket in sorted(histogram):
        missing -= histogram[bucket]
        if missing <= 0:
            return min(_BOUNDS_SECONDS[bucket] * 1000, max_ms)
    return None


class StatementCosts(msgspec.Struct, array_like=True, gc=False):
    """Sums over the calls of one statement. ``rows`` were returned or written."""

    calls: int = 0
    total_ms: float = 0.0
    min_ms: float = inf
    max_ms: float = 0.0
    histogram: Histogram = {}
    rows: int = 0
    rows_read: int = 0
    round_trips: int = 0
    retries: int = 0
    cpu_ms: float = 0.0
    lock_wait_ms: float = 0.0
    disk_bytes: int = 0
    disk_wait_ms: float = 0.0

    def add(self, other: StatementCosts) -> None:
        """Add the costs of other calls."""
        self.calls += other.calls
        self.total_ms += other.total_ms
        self.min_ms = min(self.min_ms, other.min_ms)
        self.max_ms = max(self.max_ms, other.max_ms)
        add_histogram(self.histogram, other.histogram)
        self.rows += other.rows
        self.rows_read += other.rows_read
        self.round_trips += other.round_trips
        self.retries += other.retries
        self.cpu_ms += other.cpu_ms
        self.lock_wait_ms += other.lock_wait_ms
        self.disk_bytes += other.disk_bytes
        self.disk_wait_ms += other.disk_wait_ms
