"""The log's files: the seam between the write-ahead log and the operating system.

``LogFile`` and ``LogDirectory`` are all that the log knows of a disk. Here stands the real
implementation; the simulated disk, which loses what was not fsynced, lives with the tests.

Contract of both: ``pwrite`` writes everything or raises; bytes are safe against power loss once
``fdatasync`` of their file has returned; a created, renamed or removed name once ``sync`` of the
directory has. Every ``OSError`` passes through unchanged: the log decides what it means.
"""

import errno
import fcntl
import mmap
import os
from collections.abc import Callable
from typing import Final, Protocol

from nodedb.runtime.file_descriptors import open_kept
from nodedb.runtime.system.files import DIRECT, DISK
from nodedb.storage.files.disk_jobs import blocking
from nodedb.storage.files.wal_format import BLOCK_BYTES

_READ_CHUNK_BYTES: Final = 1 << 30
_DIRECT_BYTES_MAX: Final = 16 * BLOCK_BYTES
_Write = Callable[[int, bytes | memoryview, int], None]


class LogFile(Protocol):
    """One open file of the log."""

    @property
    def name(self) -> str:
        """The name inside its directory."""

    def pwrite(self, data: bytes, offset: int) -> None:
        """Write all of ``data`` at ``offset``."""

    def read(self, offset: int, length: int) -> bytes:
        """Return up to ``length`` bytes; fewer only at the end of the file."""

    def fdatasync(self) -> None:
        """Make all that was written to this file durable, with the size that reading it needs."""

    def write_and_sync(self, data: bytes, offset: int) -> None:
        """Do as ``pwrite`` and then as ``fdatasync``; a job is suspended once for both."""

    def fallocate(self, offset: int, length: int) -> None:
        """Reserve disk blocks and extend the file; a later write inside needs no new space."""

    def truncate(self, length: int) -> None:
        """Cut the file, giving its blocks back."""

    def size(self) -> int:
        """Return the size in bytes."""

    def close(self) -> None:
        """Close the file; what was not synced stays unsynced."""


class LogDirectory(Protocol):
    """The directory that holds the log's files and nothing else."""

    @property
    def path(self) -> str:
        """The path, for messages to an operator."""

    def names(self) -> list[str]:
        """Return the names of all files, sorted."""

    def open(self, name: str, *, create: bool) -> LogFile:
        """Open a file for reading and writing; with ``create`` it must not exist yet."""

    def remove(self, name: str) -> None:
        """Remove a file; durable after ``sync``."""

    def sync(self) -> None:
        """Make created and removed names durable."""

    def free_bytes(self) -> int:
        """Return how many bytes an unprivileged process may still allocate here."""

    def salt(self) -> int:
        """Return 64 fresh random bits, which nobody who sends us data can know."""


def _write_all(fd: int, data: bytes | memoryview, offset: int) -> None:
    """Write all of ``data``; a short write goes on where it stopped."""
    written = os.pwrite(fd, data, offset)
    while written < len(data):
        written += os.pwrite(fd, memoryview(data)[written:], offset + written)


def _write_and_sync(fd: int, data: bytes | memoryview, offset: int) -> None:
    _write_all(fd, data, offset)
    DISK.fdatasync(fd)


class RealLogFile:
    """A file of the operating system."""

    __slots__ = ("_fd", "name")

    def __init__(self, name: str, fd: int) -> None:
        self.name = name
        self._fd = fd

    def pwrite(self, data: bytes, offset: int) -> None:
        """Write all of ``data``."""
        self._write(_write_all, data, offset)

    def write_and_sync(self, data: bytes, offset: int) -> None:
        """Write all of ``data``, and make the file durable."""
        self._write(_write_and_sync, data, offset)

    def _write(self, write: _Write, data: bytes, offset: int) -> None:
        blocking(write, self._fd, data, offset)

    def read(self, offset: int, length: int) -> bytes:
        """Return up to ``length`` bytes; fewer only at the end of the file."""
        data = os.pread(self._fd, min(length, _READ_CHUNK_BYTES), offset)
        if len(data) == length or not data:
            return data
        parts = [data]
        done = len(data)
        while done < length and data:
            data = os.pread(self._fd, min(length - done, _READ_CHUNK_BYTES), offset + done)
            parts.append(data)
            done += len(data)
        return b"".join(parts)

    def fdatasync(self) -> None:
        """Make what was written durable."""
        blocking(DISK.fdatasync, self._fd)

    def fallocate(self, offset: int, length: int) -> None:
        """Reserve blocks. Raises OSError ENOSPC before the file has changed its meaning."""
        blocking(DISK.posix_fallocate, self._fd, offset, length)

    def truncate(self, length: int) -> None:
        """Cut the file."""
        os.ftruncate(self._fd, length)

    def size(self) -> int:
        """Return the size in bytes."""
        return os.fstat(self._fd).st_size

    def close(self) -> None:
        """Close the file."""
        os.close(self._fd)


class DirectLogFile(RealLogFile):
    """A file whose short writes of whole blocks bypass the page cache, where the system can.

    They are synced at once and seldom read, and the kernel's work to write cached pages back is a
    good part of a small commit. Durable they are by ``fdatasync``, like all others.
    """

    __slots__ = ("_aligned", "_is_direct", "_may_be_direct")

    def __init__(self, name: str, fd: int) -> None:
        super().__init__(name, fd)
        self._aligned = memoryview(mmap.mmap(-1, _DIRECT_BYTES_MAX, mmap.MAP_PRIVATE))
        self._may_be_direct = bool(DIRECT)
        self._is_direct = False

    def _write(self, write: _Write, data: bytes, offset: int) -> None:
        size = len(data)
        if self._may_be_direct and size <= _DIRECT_BYTES_MAX and not (size | offset) % BLOCK_BYTES:
            blocks = self._aligned[:size]
            blocks[:] = data
            try:
                self._switch(is_direct=True)
                blocking(write, self._fd, blocks, offset)
            except OSError as error:
                if error.errno != errno.EINVAL:
                    raise
                self._may_be_direct = False  # Not on this file system, or not in such blocks.
            else:
                return
        self._switch(is_direct=False)
        blocking(write, self._fd, data, offset)

    def read(self, offset: int, length: int) -> bytes:
        """Read through the page cache, which a direct write has emptied of its blocks."""
        self._switch(is_direct=False)
        return super().read(offset, length)

    def _switch(self, *, is_direct: bool) -> None:
        if is_direct != self._is_direct:
            fcntl.fcntl(self._fd, fcntl.F_SETFL, DIRECT if is_direct else 0)
            self._is_direct = is_direct


class RealLogDirectory:
    """A directory of the operating system; created with its parents when it does not exist.

    With ``is_read_only`` nothing is created, and files are opened for reading.
    """

    __slots__ = ("_is_read_only", "path")

    def __init__(self, path: str, *, is_read_only: bool = False) -> None:
        self.path = path
        self._is_read_only = is_read_only
        if not is_read_only:
            os.makedirs(path, mode=0o700, exist_ok=True)

    def names(self) -> list[str]:
        """Return the names of all files, sorted."""
        return sorted(os.listdir(self.path))

    def open(self, name: str, *, create: bool) -> RealLogFile:
        """Open for reading and writing, never inherited by a child process."""
        flags = (os.O_RDONLY if self._is_read_only else os.O_RDWR) | os.O_CLOEXEC
        if create:
            assert not self._is_read_only, name
            flags |= os.O_CREAT | os.O_EXCL
        path = os.path.join(self.path, name)
        return DirectLogFile(name, open_kept(lambda: os.open(path, flags, 0o600)))

    def remove(self, name: str) -> None:
        """Remove a file."""
        blocking(os.unlink, os.path.join(self.path, name))

    def sync(self) -> None:
        """Make names durable."""
        sync_directory(self.path)

    def free_bytes(self) -> int:
        """Return what an unprivileged process may still allocate."""
        return free_bytes(self.path)

    def salt(self) -> int:
        """Return 64 random bits from the operating system."""
        return int.from_bytes(os.urandom(8), "big")


def sync_directory(path: str) -> None:
    """Fsync a directory, so that the names created, renamed or removed in it are durable."""
    fd = open_kept(lambda: os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC))
    try:
        blocking(DISK.fsync, fd)
    finally:
        os.close(fd)


def free_bytes(path: str) -> int:
    """Return the bytes that are free for an unprivileged process on the file system of ``path``."""
    status = os.statvfs(path)
    return status.f_bavail * status.f_frsize
