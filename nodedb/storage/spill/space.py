"""The memory and the temporary files that the spilling collections of one process share."""

from __future__ import annotations

import marshal
import sys
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakKeyDictionary, WeakSet
from zlib import crc32

from sql.errors import DataCorrupted

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.storage.files.temporary_files import TemporaryFiles

SHARE_BYTES_MIN: Final = 1 << 20
SHARE_BYTES_MAX: Final = 64 << 20
"""A rollback may have to look at so much in one event-loop iteration."""
MEMORY_PARTS: Final = 8
"""One part in so many of the process's memory is divided among the maps."""
SHARES_MIN: Final = 4
RETRY_BYTES: Final = 4 << 20
"""A collection that the disk has refused tries again when it has grown by so much."""
_REFUSED_SHARES: Final = 4
_CHECKSUM_BYTES: Final = 4
_WITHOUT_REFERENCES: Final = 2
"""This version of ``marshal`` is the quickest, because it does not look for shared objects."""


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
