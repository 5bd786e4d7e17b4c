"""Temporary files of queries, transactions and fills that need more than their memory.

Each is an ``ExtentFile``. It lies in the store's folder without a name, so that the system takes it
back whatever ends the node. A query's file is charged to its session (``SessionFiles``), which has
``temp_file_limit``. The others are charged straight to the node (``TemporaryFiles``). All together
leave the disk's reserve alone: who needs more gets 53400 or 53100, and the others go on.
"""

from __future__ import annotations

import errno
import os
import tempfile
from contextlib import suppress
from typing import TYPE_CHECKING, Final, Protocol

from nodedb.storage.files.extent_file import ExtentFile
from nodedb.storage.files.log_file import free_bytes
from sql.errors import (
    ConfigurationLimitExceeded,
    DiskFull,
    InsufficientResources,
    IoError,
    SqlError,
)

if TYPE_CHECKING:
    from pathlib import Path


STEP_BYTES: Final = 16 << 20
"""What may be written until the disk's free space is checked again."""
_KINDS: Final[dict[int | None, type[SqlError]]] = {
    errno.EMFILE: InsufficientResources,
    errno.ENFILE: InsufficientResources,
    errno.ENOSPC: DiskFull,
    errno.EDQUOT: DiskFull,
}


class NamelessFile:
    """The system calls on one open file. They raise SqlError."""

    __slots__ = ("_descriptor",)

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor

    def write(self, start: int, data: bytes) -> None:
        """Store bytes at an offset."""
        left = memoryview(data)
        try:
            os.lseek(self._descriptor, start, os.SEEK_SET)
            while left:
                left = left[os.write(self._descriptor, left) :]
        except OSError as error:
            raise _file_failure("write to", error) from error

    def read(self, start: int, end: int) -> bytes:
        """Return the bytes between two offsets."""
        try:
            return os.pread(self._descriptor, end - start, start)
        except OSError as error:
            raise _file_failure("read", error) from error

    def cut(self, size: int) -> None:
        """Give back what lies behind ``size``; 0 closes the file."""
        with suppress(OSError):  # A rollback does this, and must not fail.
            if size:
                os.ftruncate(self._descriptor, size)
            else:
                os.close(self._descriptor)


class TemporaryFiles:
    """Those of one node; the counts are since its start."""

    def __init__(self, folder: Path, reserve_bytes: int, node_id: int) -> None:
        self._folder = str(folder)
        self._reserve_bytes = reserve_bytes
        self._node_id = node_id
        self._unseen_bytes = STEP_BYTES
        self.used_bytes = 0
        self.written_bytes = 0
        self.count = 0

    def create(self) -> NamelessFile:
        """Return a new file without a name."""
        try:
            descriptor, path = tempfile.mkstemp(prefix="temporary-", dir=self._folder)
            os.unlink(path)
        except OSError as error:
            raise _file_failure("create", error) from error
        self.count += 1
        return NamelessFile(descriptor)

    def charge(self, byte_count: int, file_bytes: int) -> None:
        """Account for a file's growth; 53100 unless as much as it has now then stays free.

        A commit needs that much again, so a larger file would only take the disk from others.
        """
        self._unseen_bytes += byte_count
        if self._unseen_bytes > STEP_BYTES:
            needed = self._reserve_bytes + STEP_BYTES + byte_count + file_bytes
            if free_bytes(self._folder) < needed:
                raise DiskFull(
                    "could not write to a temporary file: no space left",
                    detail=f"Node {self._node_id} keeps the rest of its disk for the store.",
                )
            self._unseen_bytes = byte_count
        self.used_bytes += byte_count
        self.written_bytes += byte_count

    def release(self, byte_count: int) -> None:
        """Account for bytes that a file has given back."""
        self.used_bytes -= byte_count


class SessionLimits(Protocol):
    """The settings of a session."""

    temporary_bytes_max: int
    """-1: no limit."""


class FileCounts(Protocol):
    """The statistics of a session's database."""

    temporary_files: int
    temporary_bytes: int


class SessionFiles:
    """Those of one session."""

    __slots__ = ("counts", "files", "settings", "used_bytes")

    def __init__(self, files: TemporaryFiles, settings: SessionLimits, counts: FileCounts) -> None:
        self.counts = counts
        self.files = files
        self.settings = settings
        self.used_bytes = 0

    def open(self) -> ExtentFile:
        """Return a new one."""
        return ExtentFile(self)

    def create(self) -> NamelessFile:
        """Return a new file without a name."""
        self.counts.temporary_files += 1
        return self.files.create()

    def charge(self, byte_count: int, _file_bytes: int) -> None:
        """Account for a file's growth; 53400 beyond ``temp_file_limit``, 53100 on a full disk."""
        limit = self.settings.temporary_bytes_max
        if 0 <= limit < self.used_bytes + byte_count:
            raise ConfigurationLimitExceeded(
                f"temporary file size exceeds temp_file_limit ({limit // 1024}kB)"
            )
        self.files.charge(byte_count, 0)  # No commit follows from a query's file.
        self.counts.temporary_bytes += byte_count
        self.used_bytes += byte_count

    def release(self, byte_count: int) -> None:
        """Account for bytes that a file has given back."""
        self.used_bytes -= byte_count
        self.files.release(byte_count)


def _file_failure(what: str, error: OSError) -> SqlError:
    """Return the error for a client that the system has refused to do ``what`` for."""
    kind = _KINDS.get(error.errno, IoError)
    return kind(f"could not {what} a temporary file: {error.strerror}")
