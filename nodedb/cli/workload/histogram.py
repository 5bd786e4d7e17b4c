"""Latencies in bounded memory: any quantile to within 2 %, however long a run takes."""

from __future__ import annotations

import math
from typing import Final

_SMALLEST_SECONDS: Final = 1e-6
_GROWTH: Final = 1.04
"""Of one bucket's bound over the last one: what is reported is the middle, at most 2 % off."""
_LOG_GROWTH: Final = math.log(_GROWTH)
_LARGEST_SECONDS: Final = 10_000.0
BUCKET_COUNT: Final = 2 + int(math.log(_LARGEST_SECONDS / _SMALLEST_SECONDS) / _LOG_GROWTH)


class LatencyHistogram:
    """Counts durations by magnitude; mean and longest are exact."""

    __slots__ = ("_counts", "count", "longest_seconds", "total_seconds")

    def __init__(self) -> None:
        self._counts = [0] * BUCKET_COUNT
        self.count = 0
        self.total_seconds = 0.0
        self.longest_seconds = 0.0

    def add(self, seconds: float) -> None:
        """Count one duration."""
        bucket = 0
        if seconds > _SMALLEST_SECONDS:
            bucket = 1 + int(math.log(seconds / _SMALLEST_SECONDS) / _LOG_GROWTH)
        self._counts[min(bucket, BUCKET_COUNT - 1)] += 1
        self.count += 1
        self.total_seconds += seconds
        self.longest_seconds = max(self.longest_seconds, seconds)

    @property
    def mean_seconds(self) -> float:
        """The mean; 0 of nothing."""
        return self.total_seconds / self.count if self.count else 0.0

    def quantile_seconds(self, share: float) -> float:
        """Return the duration that this share of all did not exceed; 0 of nothing."""
        assert 0 < share <= 1
        rank = math.ceil(self.count * share)
        passed = 0
        for bucket, count in enumerate(self._counts):
            passed += count
            if count and passed >= rank:
                middle = _SMALLEST_SECONDS * _GROWTH ** max(bucket - 0.5, 0)
                return min(middle, self.longest_seconds)
        return 0.0
