"""A file's changed pages go to the disk little by little, ahead of its sync.

A sync of thousands of scattered pages fills the disk's queue, and each flush of a log on that disk
waits behind them. Nothing here makes anything durable: the sync follows, and finds little to do.
"""

import ctypes
import errno
import os
from threading import Event
from typing import Final

from nodedb.runtime.clock import SystemClock

CHUNK_COUNT: Final = 32
_START_WRITING: Final = 2
"""``SYNC_FILE_RANGE_WRITE``. A call that waits would take a write's error away from the sync."""
_NOT_OFFERED: Final = errno.ENOSYS, errno.EPERM, errno.EINVAL, errno.EOPNOTSUPP
_now: Final = SystemClock().monotonic
_sync_file_range: Final = ctypes.CDLL(None, use_errno=True).sync_file_range
_sync_file_range.argtypes = ctypes.c_int, ctypes.c_int64, ctypes.c_int64, ctypes.c_uint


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
            if self.is_over or not _start_writing(fd, number * length, length):
                break
            self._over.wait(began + self.seconds * (number + 1) / CHUNK_COUNT - _now())
        self.taken_seconds = _now() - began
        self._over.set()


def _start_writing(fd: int, offset: int, length: int) -> bool:
    """Queue the changed pages of a range; False: this system does not offer it."""
    if not _sync_file_range(fd, offset, length, _START_WRITING):
        return True
    code = ctypes.get_errno()
    if code not in _NOT_OFFERED:
        raise OSError(code, os.strerror(code))
    return False
