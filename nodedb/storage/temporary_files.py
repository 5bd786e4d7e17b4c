"""Temporary files of queries and transactions that need more than their memory.

They lie in the store's folder without a name, so that the system takes them back whatever ends the
node. A session has ``temp_file_limit`` of them, and all together leave the disk's reserve alone:
who needs more gets 53400 or 53100, and the others go on.
"""

from __future__ import annotations

import errno
import os
import tempfile
from contextlib import suppress
from typing import TYPE_CHECKING, Final, Protocol

from nodedb.storage.log_file import free_bytes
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

    def create(self) -> int:
        """Return the descriptor of a new file without a name."""
        try:
            descriptor, path = tempfile.mkstemp(prefix="temporary-", dir=self._folder)
            os.unlink(path)
        except OSError as error:
            raise file_failure("create", error) from error
        self.count += 1
        return descriptor

    def charge(self, byte_count: int, *, spared_bytes: int = 0) -> None:
        """Account for bytes about to be written; 53100 unless ``spared_bytes`` then stay free."""
        self._unseen_bytes += byte_count
        if self._unseen_bytes > STEP_BYTES:
            needed = self._reserve_bytes + STEP_BYTES + byte_count + spared_bytes
            if free_bytes(self._folder) < needed:
                raise DiskFull(
                    "could not write to a temporary file: no space left",
                    detail=f"Node {self._node_id} keeps the rest of its disk for the store.",
                )
            self._unseen_bytes = byte_count
        self.used_bytes += byte_count
        self.written_bytes += byte_count

    @staticmethod
    def write_at(descriptor: int, offset: int, data: bytes) -> None:
        """Write bytes that have been charged."""
        left = memoryview(data)
        try:
            os.lseek(descriptor, offset, os.SEEK_SET)
            while left:
                left = left[os.write(descriptor, left) :]
        except OSError as error:
            raise file_failure("write to", error) from error

    @staticmethod
    def read_at(descriptor: int, offset: int, length: int) -> bytes:
        """Return bytes of a file."""
        try:
            return os.pread(descriptor, length, offset)
        except OSError as error:
            raise file_failure("read", error) from error

    @staticmethod
    def shorten(descriptor: int, size: int) -> None:
        """Cut a file to a size, or close it for 0. Rollbacks do this, so it does not fail."""
        with suppress(OSError):
            if size:
                os.ftruncate(descriptor, size)
            else:
                os.close(descriptor)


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

    def open(self) -> SessionFile:
        """Return a new one."""
        self.counts.temporary_files += 1
        return SessionFile(self)

    def charge(self, byte_count: int) -> None:
        """Account for bytes about to be written; 53400 beyond ``temp_file_limit``."""
        limit = self.settings.temporary_bytes_max
        if 0 <= limit < self.used_bytes + byte_count:
            raise ConfigurationLimitExceeded(
                f"temporary file size exceeds temp_file_limit ({limit // 1024}kB)"
            )
        self.files.charge(byte_count)
        self.counts.temporary_bytes += byte_count
        self.used_bytes += byte_count


class SessionFile:
    """One of them (``sql.functions.context.TemporaryFile``)."""

    __slots__ = ("_descriptor", "_session", "_size")

    def __init__(self, session: SessionFiles) -> None:
        self._session = session
        self._descriptor = session.files.create()
        self._size = 0

    def write(self, data: bytes) -> None:
        """Append bytes; 53400 beyond the session's limit, 53100 where the disk has no space."""
        self._session.charge(len(data))
        self._size += len(data)
        left = memoryview(data)
        try:
            while left:
                left = left[os.write(self._descriptor, left) :]
        except OSError as error:
            raise file_failure("write to", error) from error

    def read(self, offset: int, length: int) -> bytes:
        """Return bytes from any place."""
        return os.pread(self._descriptor, length, offset)

    def close(self) -> None:
        """Give the disk back; idempotent."""
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1
            self._session.used_bytes -= self._size
            self._session.files.used_bytes -= self._size


def file_failure(what: str, error: OSError) -> SqlError:
    """Return the error for a client that the system has refused to do ``what`` for."""
    kind = _KINDS.get(error.errno, IoError)
    return kind(f"could not {what} a temporary file: {error.strerror}")
