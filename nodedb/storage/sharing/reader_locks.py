"""The locks by which other processes say that they have an engine's data file open.

The owner makes a folder with a new name beside the data file, and tells readers that name. Each
reader locks a file in it, which is named by its pid. To bar readers, the owner stops telling the
name, and removes each file while it holds that file's lock itself. A reader checks that its file is
still there once it has the lock. So no reader is left when the folder is gone.
"""

from __future__ import annotations

import contextlib
import fcntl
import logging
import os
import secrets
import signal
import time
from typing import Final

from nodedb.runtime.errors import StorageError, StoreLocked

_LOGGER: Final = logging.getLogger("nodedb.storage")
FROZEN_SECONDS: Final = 10.0
"""A reader that works lets go within a second. After this time the owner kills it."""
_POLL_SECONDS: Final = 0.05
_PREFIX: Final = "readers."


def admit_readers(directory: str) -> str:
    """Make a folder for readers' locks, and return its path. Raises OSError."""
    folder = os.path.join(os.path.abspath(directory), _PREFIX + secrets.token_hex(8))
    os.mkdir(folder, mode=0o700)
    return folder


def take_reader_lock(folder: str) -> int:
    """Return a file descriptor that holds this process's lock. Raises OSError if it is barred."""
    path = os.path.join(folder, str(os.getpid()))
    fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        os.stat(path)
    except OSError:
        os.close(fd)
        raise
    return fd


def reader_pids(folder: str) -> list[int]:
    """Return the processes that hold a lock in a folder, and remove all other files from it.

    This needs no space on the disk. Raises OSError.
    """
    pids = []
    for name in os.listdir(folder) if os.path.isdir(folder) else ():
        with open(path := os.path.join(folder, name), "rb") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                pids.append(int(name))
            else:
                os.unlink(path)
    return pids


def remove_if_left(folder: str) -> bool:
    """Remove a folder unless a reader is left, and tell whether it is gone. Raises OSError."""
    if not reader_pids(folder):
        with contextlib.suppress(OSError):  # A late reader has just come.
            os.rmdir(folder)
    return not os.path.isdir(folder)


def kill_reader(pid: int, reason: str) -> None:
    """End a frozen reader. Its node's supervisor starts it again."""
    _LOGGER.error("killing process %d, which keeps this store's data file open %s", pid, reason)
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, signal.SIGKILL)


def dismiss_readers(directory: str) -> None:
    """Wait for the readers of an engine that is about to open. Raises StorageError."""
    try:
        for name in os.listdir(directory) if os.path.isdir(directory) else ():
            if name.startswith(_PREFIX):
                _dismiss(os.path.join(directory, name))
    except OSError as error:
        raise StorageError(f'cannot open the engine in "{directory}": {error}') from error


def _dismiss(folder: str) -> None:
    if _is_left_soon(folder):
        return
    for pid in reader_pids(folder):
        kill_reader(pid, "while the store is being opened")
    if not _is_left_soon(folder):
        raise StoreLocked(f'processes {reader_pids(folder)} still have locks in "{folder}"')


def _is_left_soon(folder: str) -> bool:
    for _ in range(int(FROZEN_SECONDS / _POLL_SECONDS)):
        if remove_if_left(folder):
            return True
        time.sleep(_POLL_SECONDS)
    return False
