"""A file's changed pages go to the disk little by little, ahead of its sync.

A sync of thousands of scattered pages fills the disk's queue, and each flush of a log on that disk
waits behind them. Nothing here makes anything durable: the sync follows, and finds little to do.
"""

import os
from threading import Event
from typing import Final

from nodedb.runtime.clock import SystemClock
from nodedb.runtime.system.files import start_writing

CHUNK_COUNT: Final = 32
_now: Final = SystemClock().monotonic


class Writeback:
    """That of one commit, spread over so many seconds. A thread runs it; the loop may hurry it."""

    def __init__(self, seconds: float) -> None:
        self.seconds = seconds
        self.taken_seconds = 0.0
        self._over = Event()

    @property
    def is_over(self) -> bool:
        """Tell whether what is left is the sync's."""
        return self._over.is_set()

    def hurry(self) -> None:
        """Leave the rest to the sync, because a caller is waiting."""
        self._over.set()

    def run(self, fd: int) -> None:
        """Have the file written, a range at a time. Raises OSError where writing has failed."""
        began, length = _now(), os.fstat(fd).st_size // CHUNK_COUNT + 1
        for number in range(CHUNK_COUNT):
            if self.is_over or not start_writing(fd, number * length, length):
                break
            self._over.wait(began + self.seconds * (number + 1) / CHUNK_COUNT - _now())
        self.taken_seconds = _now() - began
        self._over.set()
