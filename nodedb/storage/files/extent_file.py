"""The temporary file of a query, a transaction or a fill: which of its bytes are in use.

It makes no system call itself. ``temporary_files`` has the accounts, which open the files.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol

from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from sql.functions.context import Extent

_FREED_BYTES: Final = 16 << 20


class OpenFile(Protocol):
    """A file on the disk."""

    def write(self, start: int, data: bytes) -> None:
        """Store bytes at an offset."""

    def read(self, start: int, end: int) -> bytes:
        """Return the bytes between two offsets."""

    def cut(self, size: int) -> None:
        """Give back what lies behind ``size``; 0 closes the file."""


class FileAccount(Protocol):
    """A node or a session, which is charged for its temporary files."""

    def create(self) -> OpenFile:
        """Return a new file."""

    def charge(self, byte_count: int, file_bytes: int, /) -> None:
        """Account for the growth of a file that has ``file_bytes`` now, or refuse it."""

    def release(self, byte_count: int) -> None:
        """Account for bytes that a file has given back."""


class ExtentFile:
    """A temporary file. It exists only while it has content.

    Its owner remembers the extents that it has written. Without an account nothing may be written.
    """

    __slots__ = ("_account", "_file", "_holes", "size")

    def __init__(self, account: FileAccount | None) -> None:
        self._account = account
        self._file: OpenFile | None = None
        self._holes: list[Extent] = []
        """Unused extents. The last of the list is filled first."""
        self.size = 0

    def __del__(self) -> None:
        """Give the disk back, if the owner has not."""
        if self._file is not None:
            self.close()

    def write(self, data: bytes) -> Extent:
        """Store bytes. Raises what the account does, or another SqlError."""
        assert self._account is not None
        if self._file is None:
            self._file = self._account.create()
        start, end = self._allocate(self._account, len(data))
        try:
            self._file.write(start, data)
        except SqlError:
            self._holes.append((start, end))
            raise
        return start, end

    def _allocate(self, account: FileAccount, byte_count: int) -> Extent:
        while self._holes:
            start, end = self._holes.pop()
            if start + byte_count <= end:
                self._holes.append((start + byte_count, end))
                return start, start + byte_count
        account.charge(byte_count, self.size)
        self.size += byte_count
        return self.size - byte_count, self.size

    def read(self, start: int, end: int) -> bytes:
        """Return the bytes of an extent."""
        assert self._file is not None
        return self._file.read(start, end)

    def free(self, extents: Iterable[Extent]) -> None:
        """Use some extents again. Those that follow each other become one hole."""
        holes = self._holes
        for start, end in extents:
            follows = bool(holes) and holes[-1][1] == start
            holes.append((holes.pop()[0] if follows else start, end))

    def keep_only(self, extents: Iterable[Extent]) -> None:
        """Use all other space again, and give back what lies behind the last extent."""
        if self._account is None or self._file is None:
            return
        holes, size = [], 0
        for start, end in sorted(extents):
            if start > size:
                holes.append((size, start))
            size = end
        self._holes = holes[::-1]
        self._account.release(self.size - size)
        self._file.cut(size)
        self.size = size
        if not size:
            self._file = None

    def close(self) -> None:
        """Give the disk back; idempotent."""
        self.keep_only(())

    def shrinking(self) -> Iterator[None]:
        """Do as ``close`` in steps, because the kernel takes long to free gigabytes."""
        while self.size > _FREED_BYTES:
            self.keep_only([(0, self.size - _FREED_BYTES)])
            yield
        self.close()
