"""Decides whether a flush of the log is made on the event loop, or as a job beside it.

Handing a flush to a thread and back costs some tenths of a millisecond, and more beside a busy
loop, because the thread needs the interpreter lock after each system call. So a short flush on a
fast disk stays on the loop, and all others leave it (ADR 0170).
"""

from __future__ import annotations

from typing import Final

JOB_BYTES: Final = 256 * 1024
"""A shorter flush takes less than handing it to a thread, unless the disk is slow or busy."""
SLOW_SECONDS: Final = 0.001
"""A disk is slow if more than two thirds of its recent flushes took this long."""
STALL_SECONDS: Final = 0.02
"""After a single flush that took this long, the next one is a job."""
SLOW_LEVEL: Final = 3
LEVEL_MAX: Final = 8


class FlushPolicy:
    """The policy of one log.

    A slow flush raises the level by one, and a fast one lowers it by two. In a thread a fast disk
    often seems slow, by the waits for the interpreter lock, and must still find its way back.
    """

    def __init__(self) -> None:
        self.job_bytes = JOB_BYTES
        self._level = 0
        self._was_long = False

    @property
    def is_slow(self) -> bool:
        """Tell whether the disk has lately been slow."""
        return self._level >= SLOW_LEVEL

    def is_job(self, byte_count: int, last_seconds: float, *, is_disk_busy: bool) -> bool:
        """Decide on the next flush, given how long the last one took. Call it once for each."""
        if last_seconds >= SLOW_SECONDS:
            self._level = min(self._level + 1, LEVEL_MAX)
        elif self._level:
            self._level = max(self._level - 2, 0)
        was_long = self._was_long  # The disk may still have much to write then.
        self._was_long = byte_count >= self.job_bytes
        is_slow = self._level >= SLOW_LEVEL or last_seconds >= STALL_SECONDS
        return is_slow or is_disk_busy or was_long or self._was_long
