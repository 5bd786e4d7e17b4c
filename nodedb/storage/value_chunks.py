"""Values that do not fit into one page of LMDB, stored in chunks that do.

LMDB puts a value of several pages into neighbouring ones, so it needs a *run* of free pages, and
scattered ones are of no use to it: a file full of them grows, or cannot grow. A chunk takes one
page, and any will do.

Beside each database that holds such values stands another, with their chunks in order::

    number of the value:8 | number of the chunk:4  ->  chunk

In the value's place stands a *stub*: ``mark:16 | number of the value:8 | chunks:4 | bytes:4``. The
mark is random, and a value that looks like a stub is stored in chunks itself. Values that were
written before there were chunks stay as they are until they are replaced.
"""

import struct
from itertools import islice
from typing import Any, Final

import lmdb

from nodedb.storage.engine import KeyValue

_MARK: Final = bytes.fromhex("e46fd2089b1c4c53a7f03ec1926d5b78")
_STUB: Final = struct.Struct(">16sQII")
_KEY: Final = struct.Struct(">QI")
_PAGE_HEADER_BYTES: Final = 16


def chunk_bytes_max(page_bytes: int) -> int:
    """Return how long a value may be that takes one page at most."""
    return page_bytes - _PAGE_HEADER_BYTES


def is_stub(value: bytes) -> bool:
    """Tell whether a stored value stands for chunks."""
    return len(value) == _STUB.size and value.startswith(_MARK)


class ValueChunkReader:
    """Puts values together again, in one transaction."""

    __slots__ = ("_db", "_txn")

    def __init__(self, txn: lmdb.Transaction, db: lmdb._Database) -> None:
        self._txn: Any = txn
        self._db: Any = db

    def whole(self, stored: bytes) -> bytes:
        """Return the value that is stored."""
        if not is_stub(stored):
            return stored
        _, number, count, length = _STUB.unpack(stored)
        cursor = self._txn.cursor(self._db)
        try:
            is_found = cursor.set_key(_KEY.pack(number, 0))
            value = b"".join(islice(cursor.iternext(keys=False), count)) if is_found else b""
        finally:
            cursor.close()
        if len(value) != length:
            message = f"value {number} has {len(value)} bytes of {length}"
            raise lmdb.CorruptedError(message)
        return value

    def whole_values(self, stored: list[bytes]) -> list[bytes]:
        """Return the values that are stored."""
        return [self.whole(value) if len(value) == _STUB.size else value for value in stored]

    def whole_pairs(self, pairs: list[KeyValue]) -> list[KeyValue]:
        """Return pairs with the values that are stored."""
        return [
            (pair[0], self.whole(pair[1])) if len(pair[1]) == _STUB.size else pair for pair in pairs
        ]


class ValueChunks(ValueChunkReader):
    """The chunks of one database's values, in the engine's write transaction."""

    __slots__ = ("_bytes_max", "_next_number")

    def __init__(self, txn: lmdb.Transaction, db: lmdb._Database, bytes_max: int) -> None:
        """``bytes_max``: of a chunk."""
        super().__init__(txn, db)
        self._bytes_max = bytes_max
        cursor = self._txn.cursor(db)
        try:
            self._next_number = _KEY.unpack(cursor.key())[0] + 1 if cursor.last() else 1
        finally:
            cursor.close()

    def rebind(self, txn: lmdb.Transaction) -> None:
        """Go on in the next transaction."""
        self._txn = txn

    def store(self, value: bytes) -> bytes:
        """Put a value, return what to store in its place: a stub, or the value if it is short."""
        if len(value) <= self._bytes_max and not is_stub(value):
            return value
        number = self._next_number
        self._next_number += 1
        starts = range(0, len(value), self._bytes_max)
        cursor = self._txn.cursor(self._db)
        try:
            cursor.putmulti(
                [
                    (_KEY.pack(number, place), value[start : start + self._bytes_max])
                    for place, start in enumerate(starts)
                ],
                append=True,
            )
        finally:
            cursor.close()
        return _STUB.pack(_MARK, number, len(starts), len(value))

    def remove(self, stored: bytes | None) -> None:
        """Remove the chunks of what was stored; nothing for a value that has none."""
        if stored is None or not is_stub(stored):
            return
        _, number, count, _ = _STUB.unpack(stored)
        for place in range(count):
            self._txn.delete(_KEY.pack(number, place), b"", self._db)

    def clear(self) -> None:
        """Remove all."""
        self._txn.drop(self._db, delete=False)
