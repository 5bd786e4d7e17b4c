"""Makes files durable, gives them blocks, and tells who holds them."""

from __future__ import annotations

import contextlib
import ctypes
import errno
import fcntl
import os
import tempfile
from pathlib import Path
from typing import Final, Protocol, cast

_ZEROS_BYTES: Final = 1 << 20
_NO_FULL_SYNC: Final = errno.ENOTSUP, errno.EOPNOTSUPP, errno.EINVAL, errno.ENOTTY
_START_WRITING: Final = 2
"""``SYNC_FILE_RANGE_WRITE``. A call that waits would take a write's error away from the sync."""
_NOT_OFFERED: Final = errno.ENOSYS, errno.EPERM, errno.EINVAL, errno.EOPNOTSUPP


class DiskCalls(Protocol):
    """Three functions of ``os``, with the meaning that they have on Linux. Each raises OSError."""

    def fsync(self, fd: int, /) -> None:
        """Make a file, or the names in a directory, safe against power loss."""

    def fdatasync(self, fd: int, /) -> None:
        """Make a file's contents safe against power loss, with the size that reading them needs."""

    def posix_fallocate(self, fd: int, offset: int, length: int, /) -> None:
        """Extend a file over a range, with blocks for it. What it has stays as it is."""


class PortableDisk:
    """``DiskCalls`` where ``os`` lacks one of them, or its ``fsync`` promises less."""

    def fsync(self, fd: int, /) -> None:
        """Flush the drive's cache too, which on macOS only ``F_FULLFSYNC`` does."""
        if (full_sync := getattr(fcntl, "F_FULLFSYNC", None)) is not None:
            try:
                fcntl.fcntl(fd, full_sync)
            except OSError as error:
                # Some network file systems lack it. After any other error, data may be lost.
                if error.errno not in _NO_FULL_SYNC:
                    raise
            else:
                return
        os.fsync(fd)

    fdatasync = fsync

    def posix_fallocate(self, fd: int, offset: int, length: int, /) -> None:
        """Append zeros; holes before the file's end stay. Nobody else may be extending the file."""
        size = os.fstat(fd).st_size
        start, end = max(offset, size), offset + length
        if start >= end:
            return
        # Finding out by writing would fill the disk for a moment, for all its users.
        disk = os.fstatvfs(fd)
        if end - start > disk.f_bavail * disk.f_frsize:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        zeros = memoryview(bytes(min(end - start, _ZEROS_BYTES)))
        try:
            while start < end:
                start += os.pwrite(fd, zeros[: end - start], start)
        except OSError:
            os.ftruncate(fd, size)
            raise


_IS_NATIVE: Final = (
    hasattr(os, "fdatasync")
    and hasattr(os, "posix_fallocate")
    and not hasattr(fcntl, "F_FULLFSYNC")
)
DISK: Final = cast("DiskCalls", os if _IS_NATIVE else PortableDisk())
"""On Linux it is ``os`` itself, so a flush costs no further call.

Look its functions up at each use: fault injection, temporary nodes and simulations replace them.
"""
DIRECT: Final[int] = getattr(os, "O_DIRECT", 0) if _IS_NATIVE else 0
"""The flag with which writes bypass the page cache; 0 where there is none."""

_sync_file_range: Final = getattr(ctypes.CDLL(None, use_errno=True), "sync_file_range", None)
if _sync_file_range is not None:
    _sync_file_range.argtypes = ctypes.c_int, ctypes.c_int64, ctypes.c_int64, ctypes.c_uint


def start_writing(fd: int, offset: int, length: int) -> bool:
    """Queue the changed pages of a range; False: this system does not offer it. Raises OSError."""
    if _sync_file_range is None:
        return False
    if not _sync_file_range(fd, offset, length, _START_WRITING):
        return True
    code = ctypes.get_errno()
    if code not in _NOT_OFFERED:
        raise OSError(code, os.strerror(code))
    return False


def thread_writes() -> tuple[int, int] | None:
    """Return how many writing calls this thread has made, and their bytes; None if unknown."""
    try:
        with open("/proc/thread-self/io", "rb", buffering=0) as file:
            words = file.read(512).split()
        return int(words[words.index(b"syscw:") + 1]), int(words[words.index(b"wchar:") + 1])
    except (OSError, ValueError):
        return None


def boot_id() -> bytes | None:
    """Return 16 bytes that change whenever the page cache is lost; None if they are unknown."""
    try:
        with open("/proc/sys/kernel/random/boot_id", encoding="ascii") as file:
            return bytes.fromhex(file.read().replace("-", ""))
    except (OSError, ValueError):
        return None


def memory_file(name: str) -> int:
    """Return the descriptor of an empty file that has no path, for processes to share."""
    if hasattr(os, "memfd_create"):
        return os.memfd_create(name)
    # Also a Python that was built against an old C library, as conda-forge's is.
    with tempfile.TemporaryFile(prefix=name) as file:
        return os.dup(file.fileno())


def open_descriptor_count() -> int:
    """Return how many descriptors this process has open, 0 if that is unknown.

    Raises OSError if none is left to look with.
    """
    for folder in ("/proc/self/fd", "/dev/fd"):
        with contextlib.suppress(FileNotFoundError):
            return len(os.listdir(folder)) - 1
    return 0


def lock_holder(file: os.stat_result) -> int:
    """Return the process that has an exclusive ``flock`` on a file, 0 if it is unknown."""
    with contextlib.suppress(OSError):
        for line in Path("/proc/locks").read_text(encoding="ascii").splitlines():
            match line.split()[1:6]:
                case ["FLOCK", _, "WRITE", pid, place] if place.endswith(f":{file.st_ino}"):
                    # Inodes repeat on other file systems, and a wrong pid would be killed.
                    if _has_open(pid, file):
                        return int(pid)
                case _:
                    pass
    return 0


def _has_open(pid: str, file: os.stat_result) -> bool:
    for link in Path("/proc", pid, "fd").glob("*"):
        with contextlib.suppress(OSError):
            if os.path.samestat(link.stat(), file):
                return True
    return False
