"""The memory and the temporary files that the spilling collections of one process share."""

from __future__ import annotations

import marshal
import sys
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakKeyDictionary, WeakSet
from zlib import crc32

from sql.errors import DataCorrupted, SqlError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from nodedb.storage.temporary_files import TemporaryFiles

SHARE_BYTES_MIN: Final = 1 << 20
SHARE_BYTES_MAX: Final = 64 << 20
"""A rollback may have to look at so much in one event-loop iteration."""
MEMORY_PARTS: Final = 8
"""One part in so many of the process's memory is divided among the maps."""
SHARES_MIN: Final = 4
RETRY_BYTES: Final = 4 << 20
"""A collection that the disk has refused tries again when it has grown by so much."""
_REFUSED_SHARES: Final = 4
_FREED_BYTES: Final = 16 << 20
_CHECKSUM_BYTES: Final = 4
_WITHOUT_REFERENCES: Final = 2
"""This version of ``marshal`` is the quickest, because it does not look for shared objects."""

Extent = tuple[int, int]
"""Where some bytes begin and end in a file."""


class SpillSpace:
    """Without ``files``, everything stays in memory."""

    def __init__(
        self,
        files: TemporaryFiles | None,
        memory_bytes: int,
        has_room: Callable[[int], bool] = lambda _: False,
    ) -> None:
        """``has_room`` tells whether the process may take so many more bytes of memory."""
        self.files = files
        self._memory_bytes = memory_bytes // MEMORY_PARTS
        self._sharing: WeakSet[object] = WeakSet()
        self._has_room = has_room
        self._allowed: WeakKeyDictionary[object, int] = WeakKeyDictionary()

    def share_of(self, collection: object) -> int:
        """Return how much memory a collection may fill now. It counts until it calls ``leave``."""
        if self.files is None:
            return sys.maxsize
        self._sharing.add(collection)
        share = self._memory_bytes // max(len(self._sharing), SHARES_MIN)
        return min(max(share, SHARE_BYTES_MIN), SHARE_BYTES_MAX)

    def may_keep(self, collection: object, byte_count: int) -> bool:
        """Tell whether a collection that the disk has refused may fill so much memory.

        It always gets a few shares, and more while the process has another share to spare.
        """
        share = self.share_of(collection)
        if byte_count > max(_REFUSED_SHARES * share, self._allowed.get(collection, 0)):
            if not self._has_room(share + RETRY_BYTES):
                return False
            self._allowed[collection] = byte_count + RETRY_BYTES
        return True

    def leave(self, collection: object) -> None:
        """Give a collection's share to the others."""
        self._sharing.discard(collection)


IN_MEMORY: Final = SpillSpace(None, 0)


def packed(value: Any) -> bytes:
    """Encode plain tuples, lists, numbers and strings, with a checksum."""
    data = marshal.dumps(value, _WITHOUT_REFERENCES)
    return data + crc32(data).to_bytes(_CHECKSUM_BYTES, "big")


def unpacked(data: bytes) -> Any:
    """Decode what ``packed`` has made. Raises DataCorrupted (XX001)."""
    content, checksum = data[:-_CHECKSUM_BYTES], data[-_CHECKSUM_BYTES:]
    if crc32(content).to_bytes(_CHECKSUM_BYTES, "big") != checksum:
        raise DataCorrupted("wrong checksum in a transaction's temporary file")
    return marshal.loads(content)  # noqa: S302 - this process wrote it, to a file without a name.


class ExtentFile:
    """One collection's temporary file. It exists only while it has content."""

    __slots__ = ("_descriptor", "_files", "_holes", "size")

    def __init__(self, space: SpillSpace) -> None:
        self._files = space.files
        self._descriptor = -1
        self._holes: list[Extent] = []
        """Unused extents, the first one last."""
        self.size = 0

    def __del__(self) -> None:
        """Give the disk back, if the owner has not."""
        if self._descriptor >= 0:
            self.keep_only(())

    def write(self, data: bytes) -> Extent:
        """Store bytes. Raises DiskFull (53100) short of the disk's reserve, or another SqlError."""
        start, end = self._allocate(len(data))
        assert self._files is not None
        try:
            self._files.write_at(self._descriptor, start, data)
        except SqlError:
            self._holes.append((start, end))
            raise
        return start, end

    def _allocate(self, byte_count: int) -> Extent:
        while self._holes:
            start, end = self._holes.pop()
            if start + byte_count <= end:
                self._holes.append((start + byte_count, end))
                return start, start + byte_count
        assert self._files is not None
        if self._descriptor < 0:
            self._descriptor = self._files.create()
        # A commit needs at least as much again, so more would only take the disk from others.
        self._files.charge(byte_count, spared_bytes=self.size)
        self.size += byte_count
        return self.size - byte_count, self.size

    def read(self, start: int, end: int) -> bytes:
        """Return the bytes of an extent."""
        assert self._files is not None
        return self._files.read_at(self._descriptor, start, end - start)

    def keep_only(self, extents: Iterable[Extent]) -> None:
        """Use all other space again, and give back what lies behind the last extent."""
        if self._files is None or self._descriptor < 0:
            return
        holes, size = [], 0
        for start, end in sorted(extents):
            if start > size:
                holes.append((size, start))
            size = end
        self._holes = holes[::-1]
        self._files.used_bytes -= self.size - size
        self._files.shorten(self._descriptor, size)
        self.size = size
        if not size:
            self._descriptor = -1

    def shrinking(self) -> Iterator[None]:
        """Give all back in steps, because the kernel takes long to free gigabytes."""
        while self.size > _FREED_BYTES:
            self.keep_only([(0, self.size - _FREED_BYTES)])
            yield
        self.keep_only(())
