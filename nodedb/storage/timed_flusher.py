"""Times the log's flushes, because no other metric of the node reveals a slow disk."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.storage.log_file import LogFile
    from nodedb.storage.wal import Flusher

KEPT_COUNT: Final = 15


class TimedFlusher:
    """A ``Flusher`` around another one."""

    def __init__(self, flusher: Flusher, now: Callable[[], float]) -> None:
        self._flusher = flusher
        self._now = now
        self._seconds: deque[float] = deque([0.0] * KEPT_COUNT, maxlen=KEPT_COUNT)

    def write_and_sync(self, file: LogFile, data: bytes, offset: int) -> None:
        """Make the data durable. Raises OSError."""
        began = self._now()
        self._flusher.write_and_sync(file, data, offset)
        self._seconds.append(self._now() - began)

    def recent_seconds(self) -> float:
        """Return the median of the last flushes: a few large ones make no disk slow."""
        return sorted(self._seconds)[KEPT_COUNT // 2]
