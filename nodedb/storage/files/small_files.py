"""The store's small files, each with a checksummed copy from which it heals.

::

    NAME       the content as it is, so that earlier releases and people can read it
    NAME.copy  twice: CRC-32 of the content:8 (hexadecimal) | newline | content

Both are replaced as a whole: write beside them, fsync, rename, fsync of the directory. A crash
amid of that leaves the old content or the new one.

A disk that flips bits or zeroes pages does not change a file's length. So where the copy is intact
and its content is as long as the file, the copy counts. A file of another length was written by
somebody, and counts as it is. So does one without an intact copy, such as an earlier release left.
"""

import contextlib
import logging
import os
from collections.abc import Callable
from typing import Final, Protocol

from zlib_ng.zlib_ng import crc32

from nodedb.runtime.system.files import DISK
from nodedb.storage.files.log_file import sync_directory

_LOGGER: Final = logging.getLogger("nodedb.storage")
COPY_SUFFIX: Final = ".copy"
_NEW_SUFFIX: Final = ".new"
_HEADER_BYTES: Final = 9


class RecordDirectory(Protocol):
    """The file operations used, one by one: the simulated disk cuts between any two."""

    @property
    def path(self) -> str:
        """The path, for messages to an operator."""

    def read(self, name: str) -> bytes | None:
        """Return a file's content, None if there is no such file."""

    def write(self, name: str, data: bytes) -> None:
        """Create or overwrite a file; not durable."""

    def sync_file(self, name: str) -> None:
        """Make a file's content durable."""

    def rename(self, name: str, new_name: str) -> None:
        """Rename, replacing what stands there; not durable."""

    def remove(self, name: str) -> None:
        """Remove a file if it is there; not durable."""

    def sync(self) -> None:
        """Make names durable."""


class RealRecordDirectory:
    """A directory of the operating system; ``mode`` is that of the files that it creates."""

    def __init__(self, path: str, mode: int = 0o666) -> None:
        self.path = path
        self._mode = mode

    def read(self, name: str) -> bytes | None:
        """Return a file's content, None if there is no such file."""
        try:
            with open(os.path.join(self.path, name), "rb") as file:
                return file.read()
        except FileNotFoundError:
            return None

    def write(self, name: str, data: bytes) -> None:
        """Create or overwrite a file."""
        flags = os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC
        with os.fdopen(os.open(os.path.join(self.path, name), flags, self._mode), "wb") as file:
            file.write(data)

    def sync_file(self, name: str) -> None:
        """Make a file's content durable."""
        descriptor = os.open(os.path.join(self.path, name), os.O_RDONLY | os.O_CLOEXEC)
        try:
            DISK.fsync(descriptor)
        finally:
            os.close(descriptor)

    def rename(self, name: str, new_name: str) -> None:
        """Rename, replacing what stands there."""
        os.replace(os.path.join(self.path, name), os.path.join(self.path, new_name))

    def remove(self, name: str) -> None:
        """Remove a file if it is there."""
        with contextlib.suppress(FileNotFoundError):
            os.unlink(os.path.join(self.path, name))

    def sync(self) -> None:
        """Make names durable."""
        sync_directory(self.path)


class SmallFiles:
    """The small files of one directory. Every method but ``heal`` raises OSError."""

    def __init__(
        self,
        directory: RecordDirectory,
        with_room: Callable[[Callable[[], None]], None] = lambda write: write(),
    ) -> None:
        """``with_room`` runs a write, on a full disk too (``StoreDirectory.write_small``)."""
        self.directory = directory
        self._with_room = with_room

    def read(self, name: str) -> bytes | None:
        """Return a file's true content, None if there is no such file. It writes nothing."""
        content = self.directory.read(name)
        if content is None:
            return None
        copied = _content_of(self.directory.read(name + COPY_SUFFIX) or b"")
        return copied if copied is not None and len(copied) == len(content) else content

    def heal(self, name: str, content: bytes) -> None:
        """Write file and copy anew unless both have what ``read`` has returned.

        Call it once the content has proved usable. If it fails, the next start tries again.
        """
        path = os.path.join(self.directory.path, name)
        try:
            found, copy = self.directory.read(name), self.directory.read(name + COPY_SUFFIX)
            if (found, copy) == (content, _copy_of(content)):
                return
            if copy is not None:
                _LOGGER.warning('"%s" and its copy differ; both are written anew', path)
            self.replace(name, content)
        except OSError as error:
            _LOGGER.warning('cannot write "%s" with its copy: %s', path, error)

    def replace(self, name: str, content: bytes) -> None:
        """Create or replace a file and its copy, durably."""
        directory = self.directory
        files = {name + COPY_SUFFIX: _copy_of(content), name: content}

        def write() -> None:
            for each, data in files.items():
                directory.write(each + _NEW_SUFFIX, data)
                directory.sync_file(each + _NEW_SUFFIX)

        self._with_room(write)
        for each in files:
            directory.rename(each + _NEW_SUFFIX, each)
        directory.sync()

    def remove(self, *names: str) -> None:
        """Remove files and their copies, durably and in this order."""
        for name in names:
            self.directory.remove(name)
            self.directory.remove(name + COPY_SUFFIX)
        self.directory.sync()


def read_small_file(path: str | os.PathLike[str]) -> bytes | None:
    """Return the true content of one file, None if there is none. Raises OSError."""
    folder, name = os.path.split(path)
    return SmallFiles(RealRecordDirectory(folder)).read(name)


def _record(content: bytes) -> bytes:
    return b"%08x\n%b" % (crc32(content), content)


def _copy_of(content: bytes) -> bytes:
    return _record(content) * 2


def _content_of(copy: bytes) -> bytes | None:
    middle = len(copy) // 2
    for record in (copy[:middle], copy[middle:]):
        if record == _record(record[_HEADER_BYTES:]):
            return record[_HEADER_BYTES:]
    return None
