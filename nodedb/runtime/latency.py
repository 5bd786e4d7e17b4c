"""A latency histogram cheap enough for every statement."""

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from typing import Final

BOUNDS_SECONDS: Final = (
    0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025,
    0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0,
)  # fmt: skip
BUCKET_COUNT: Final = len(BOUNDS_SECONDS) + 1


class Latency:
    """Counts durations in fixed buckets."""

    __slots__ = ("_counts", "_total_seconds", "count", "recent")

    def __init__(self) -> None:
        self._counts = [0] * BUCKET_COUNT
        self.count = 0
        self._total_seconds = 0.0
        self.recent: list[float] = []
        """Durations that the fast path has counted in ``count`` alone; see ``fold``."""

    def record(self, seconds: float) -> int:
        """Add one duration; returns its bucket."""
        bucket = bisect_left(BOUNDS_SECONDS, seconds)
        self._counts[bucket] += 1
        self.count += 1
        self._total_seconds += seconds
        return bucket

    def fold(self) -> None:
        """Put the recent durations into their buckets, all at once."""
        if not self.recent:
            return
        recent, start = sorted(self.recent), 0
        self.recent.clear()
        self._total_seconds += sum(recent)
        for bucket, bound in enumerate((*BOUNDS_SECONDS, float("inf"))):
            end = bisect_right(recent, bound, start)
            self._counts[bucket] += end - start
            start = end

    @property
    def total_seconds(self) -> float:
        """The sum of all durations."""
        return self._total_seconds + sum(self.recent)

    def counts(self) -> list[int]:
        """Return how many durations each bucket has."""
        self.fold()
        return self._counts.copy()

    def cumulative(self) -> tuple[list[tuple[str, float]], float]:
        """Return Prometheus' cumulative buckets and the sum."""
        self.fold()
        running = 0
        buckets: list[tuple[str, float]] = []
        for bound, count in zip((*BOUNDS_SECONDS, float("inf")), self._counts, strict=True):
            running += count
            buckets.append(("+Inf" if bound == float("inf") else str(bound), running))
        return buckets, self.total_seconds


def quantile_ms(histogram: Sequence[int], share: float) -> float:
    """Return the time that a share of the requests has not exceeded, in milliseconds.

    Within a bucket durations are taken to be spread evenly, as Prometheus' histogram_quantile does;
    of what took longer than the last bound no more is known than that.
    """
    wanted = sum(histogram) * share
    below, seen = 0.0, 0
    for count, bound in zip(histogram, BOUNDS_SECONDS, strict=False):
        if count and seen + count >= wanted:
            return (below + (bound - below) * (wanted - seen) / count) * 1000
        below, seen = bound, seen + count
    return below * 1000
