"""``STORE/crash``: why the last run ended, if a damaged data file may have been the cause.

The file is empty while a node runs. A fatal signal writes the Python stack into it, and a failure
of the engine its message. SIGKILL and a power loss write nothing, and say nothing about the file.
"""

import contextlib
import faulthandler
import os
import sys
from typing import Final

from nodedb.runtime.errors import DamagedValue, StoreCorrupted

FILE_NAME: Final = "crash"
_READ_BYTES: Final = 4096


def _line(error: BaseException) -> str:
    return f"{type(error).__name__}: {error}"


class CrashReport:
    """The report of a store that this process holds. Raises OSError if it cannot be opened."""

    def __init__(self, store_path: str) -> None:
        flags = os.O_RDWR | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC
        self._fd = os.open(os.path.join(store_path, FILE_NAME), flags, 0o600)
        self.previous = os.pread(self._fd, _READ_BYTES, 0).decode(errors="replace").strip()
        """What the last run has left, or "" for nothing."""
        self._was_enabled = faulthandler.is_enabled()
        faulthandler.enable(self._fd, all_threads=False)

    def clear(self) -> None:
        """Forget the last run's end, because the data file has been checked since."""
        os.ftruncate(self._fd, 0)

    def write(self, error: BaseException) -> None:
        """Record the failure with which this run ends."""
        with contextlib.suppress(OSError):
            os.write(self._fd, f"{_line(error)}\n".encode(errors="replace"))

    def calls_for_start(self, error: BaseException) -> bool:
        """Tell whether a new start may cure a failure, by checking and rebuilding the data file.

        It cannot if the same damaged value has ended the last run too.
        """
        if isinstance(error, DamagedValue):
            return _line(error) not in self.previous.splitlines()
        return isinstance(error, StoreCorrupted)

    def close(self) -> None:
        """Stop recording signals."""
        faulthandler.disable()
        if self._was_enabled and sys.__stderr__ is not None:
            faulthandler.enable(sys.__stderr__)
        os.close(self._fd)
