"""Times the log's flushes, because no other metric of the node reveals a slow disk."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Final

from nodedb.storage.files.disk_jobs import late_seconds

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.storage.files.log_file import LogFile
    from nodedb.storage.wal.log import Flusher

KEPT_COUNT: Final = 15
TIMED_BYTES_MAX: Final = 1024 * 1024
"""A longer flush counts with the time that it took for this many bytes."""


class TimedFlusher:
    """A ``Flusher`` around another one. Time spent waiting for the event loop does not count."""

    def __init__(self, flusher: Flusher, now: Callable[[], float]) -> None:
        self.began_at: float | None = None
        """When the flush that is under way began."""
        self.total_seconds = 0.0
        self.loop_seconds = 0.0
        """The part of ``total_seconds`` that was spent outside jobs, while the loop stood."""
        self._flusher = flusher
        self._now = now
        self._seconds: deque[float] = deque([0.0] * KEPT_COUNT, maxlen=KEPT_COUNT)

    def write_and_sync(self, file: LogFile, data: bytes, offset: int) -> None:
        """Make the data durable. Raises OSError."""
        began = self.began_at = self._now()
        late = late_seconds()
        try:
            self._flusher.write_and_sync(file, data, offset)
        finally:
            self.began_at = None
        seconds = self._now() - began
        if late is None:
            self.loop_seconds += seconds
        else:
            seconds -= (late_seconds() or 0.0) - late
        self.total_seconds += seconds
        if len(data) > TIMED_BYTES_MAX:
            seconds *= TIMED_BYTES_MAX / len(data)
        self._seconds.append(seconds)

    def last_seconds(self) -> float:
        """Return how long the last flush took."""
        return self._seconds[-1]

    def last_few(self, count: int) -> list[float]:
        """Return how long the last flushes took, the newest last."""
        return list(self._seconds)[-count:]

    def recent_seconds(self) -> float:
        """Return the median of the last flushes: a few large ones make no disk slow."""
        return sorted(self._seconds)[KEPT_COUNT // 2]
