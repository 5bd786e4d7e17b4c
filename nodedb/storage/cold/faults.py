"""Counts the major faults of the event loop, which show that pages are missing after all."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Final

from nodedb.runtime.system import page_cache

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.storage.cold.counts import ReadCounts

SLOW_FAULTS: Final = 16
"""A batch with so many faults has held the loop for longer than a time slice, on a network disk."""
ROWS_MIN: Final = 16
ROWS_MAX: Final = 1 << 20


class LoopFaults:
    """All its methods are for the loop's thread. ``on_faults`` is called for new faults."""

    def __init__(self, counts: ReadCounts, on_faults: Callable[[], None]) -> None:
        self.delay_seconds = 0.0
        """The fault injection has the loop stand still for so long for each, once it is counted."""
        self.batch_rows = ROWS_MAX
        """A limit for batches, which is low after one has waited for the disk, and then doubles."""
        self._counts = counts
        self._on_faults = on_faults
        self._seen = page_cache.major_faults()
        self._counted_before = counts.faults

    def look(self) -> int:
        """Count and return the faults since the last look."""
        seen = page_cache.major_faults()
        count, self._seen = seen - self._seen, seen
        if count >= SLOW_FAULTS:
            self.batch_rows = ROWS_MIN
        elif self.batch_rows < ROWS_MAX:
            self.batch_rows *= 2
        if count:
            self._counts.faults += count
            self._on_faults()
            if self.delay_seconds:
                time.sleep(count * self.delay_seconds)
        return count

    def end_iterations(self) -> int:
        """Look from a timer. Return the faults of the iterations since the last such call."""
        self.look()
        counts = self._counts
        count, self._counted_before = counts.faults - self._counted_before, counts.faults
        counts.iteration_faults_max = max(counts.iteration_faults_max, count)
        return count
