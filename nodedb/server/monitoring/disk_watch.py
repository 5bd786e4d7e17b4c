"""Follows a process's counters of reads, flushes and checkpoints, and keeps the last minute's."""

from __future__ import annotations

from collections import deque
from mmap import PAGESIZE
from typing import TYPE_CHECKING, Final

from nodedb.runtime.health.disk_activity import DiskActivity

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.replication.applier import Applier
    from nodedb.storage.lmdb_engine import LmdbEngine
    from nodedb.storage.wal.timed_flusher import TimedFlusher

RECENT_SECONDS: Final = 60.0


class DiskWatch:
    """Its owner calls ``look`` about once a second."""

    def __init__(
        self, engine: LmdbEngine, flusher: TimedFlusher, applier: Applier, now: Callable[[], float]
    ) -> None:
        self.engine = engine
        self.flusher = flusher
        self._applier = applier
        self._now = now
        self._earlier = deque([self.totals()])

    def totals(self) -> DiskActivity:
        """Return the counters as they stand; ``seconds`` is the monotonic time."""
        reads = self.engine.pages.counts
        return DiskActivity(
            self._now(),
            reads.reads,
            reads.byte_count + reads.faults * PAGESIZE,
            reads.read_seconds,
            reads.wait_seconds,
            self.flusher.total_seconds,
            self._applier.pace.overloaded_seconds,
            self._applier.throttle.paused_seconds,
        )

    def look(self) -> None:
        """Note the counters, and forget those that are too old."""
        earlier = self._earlier
        earlier.append(self.totals())
        while earlier[1].seconds <= earlier[-1].seconds - RECENT_SECONDS:
            earlier.popleft()

    def recent(self) -> DiskActivity:
        """Return the activity of the last minute, or that since the start."""
        return self.totals().since(self._earlier[0])
