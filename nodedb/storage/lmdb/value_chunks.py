"""Values that do not fit into one page of LMDB, stored in chunks that do.

LMDB puts a value of several pages into neighbouring ones, so it needs a *run* of free pages, and
scattered ones are of no use to it: a file full of them grows, or cannot grow. A chunk takes one
page, and any will do.

Beside each database that holds such values stands another, with their chunks in order::

    number of the value:8 | number of the chunk:4  ->  chunk

A new version of a row mostly differs from the old one near its ends, in the timestamp and in short
columns. So the first and the last chunk are short, and lie in a leaf among those of other values.
A value that replaces another keeps its number, and only the chunks that differ are written
(ADR 0173). Readers rely on no chunk's length.

In the value's place stands a *stub*::

    mark:16 | number of the value:8 | chunks:4 | bytes:4 | CRC-32 of the value:4

The mark is random, and a value that looks like a stub is stored in chunks itself. A stub has the
checksums of any value (``checksums``), and its last field covers the chunks. Stubs of store formats
2 to 4 lack that field, and gain it with their checksums (``lmdb.unchecked``).
"""

import struct
from itertools import accumulate, islice, pairwise
from typing import Any, Final

import lmdb
from zlib_ng.zlib_ng import crc32

from nodedb.storage.checksums import CHECKSUM_BYTES, VALUE, is_intact
from nodedb.storage.engine import KeyValue
from nodedb.storage.mismatch import Mismatch

_MARK: Final = bytes.fromhex("e46fd2089b1c4c53a7f03ec1926d5b78")
_STUB: Final = struct.Struct(">16sQII")
_CRC: Final = struct.Struct(">I")
_STUB_SIZES: Final = (_STUB.size, _STUB.size + _CRC.size)
_KEY: Final = struct.Struct(">QI")
_PAGE_HEADER_BYTES: Final = 16
_CHUNKS_MIN: Final = 3
EDGE_BYTES: Final = 256
"""The length of a new value's first chunk, and of its last one."""


def chunk_bytes_max(page_bytes: int) -> int:
    """Return how long a chunk or an entry may be that takes one page at most."""
    return page_bytes - _PAGE_HEADER_BYTES


def is_stub(value: bytes) -> bool:
    """Tell whether a stored value stands for chunks."""
    return len(value) in _STUB_SIZES and value.startswith(_MARK)


def may_have_stub(values: list[bytes]) -> bool:
    """Tell quickly whether one of some short values may stand for chunks."""
    return _MARK in b"".join(values)


def chunk_ranges_in(data: bytes) -> list[tuple[bytes, bytes]]:
    """Return the ranges of the chunks of whatever looks like a stub in some stored bytes."""
    ranges, at = [], data.find(_MARK)
    while 0 <= at <= len(data) - _STUB.size:
        _, number, count, _ = _STUB.unpack_from(data, at)
        ranges.append((_KEY.pack(number, 0), _KEY.pack(number, count)))
        at = data.find(_MARK, at + 1)
    return ranges


def chunked_bytes(data: bytes, start: int, size: int) -> int:
    """Return the length of the value whose stub is in an entry within a page; 0 for no stub."""
    start += VALUE.start
    if size - CHECKSUM_BYTES not in _STUB_SIZES or not data.startswith(_MARK, start):
        return 0
    length: int = _STUB.unpack_from(data, start)[3]
    return length


def is_stub_of(stored: bytes, value: bytes) -> bool:
    """Tell whether a stored value is a stub with the checksum of a value."""
    return is_stub(stored) and stored[_STUB.size :] == _CRC.pack(crc32(value))


def _stub(number: int, count: int, value: bytes) -> bytes:
    return _STUB.pack(_MARK, number, count, len(value)) + _CRC.pack(crc32(value))


class ValueChunkReader:
    """Puts values together again, in one transaction."""

    __slots__ = ("_db", "_txn")

    def __init__(self, txn: lmdb.Transaction, db: lmdb._Database) -> None:
        self._txn: Any = txn
        self._db: Any = db

    def whole(self, key: bytes, stored: bytes) -> bytes:
        """Return the value that is stored under a key. Raises Mismatch."""
        if not is_stub(stored):
            return stored
        _, number, count, length = _STUB.unpack_from(stored)
        cursor = self._txn.cursor(self._db)
        try:
            is_found = cursor.set_key(_KEY.pack(number, 0))
            value = b"".join(islice(cursor.iternext(keys=False), count)) if is_found else b""
        finally:
            cursor.close()
        crc = stored[_STUB.size :]
        if len(value) != length or (crc and crc != _CRC.pack(crc32(value))):
            raise Mismatch(key)
        return value

    def head(self, stub: bytes) -> bytes:
        """Return the first two chunks of a value, unverified."""
        number = _STUB.unpack_from(stub)[1]
        return b"".join([self._txn.get(_KEY.pack(number, at), b"", self._db) for at in (0, 1)])

    def whole_values(
        self, keyed: list[KeyValue], stored: list[bytes], bytes_max: int
    ) -> list[bytes]:
        """Return the first values that are stored, until they have ``bytes_max``.

        ``keyed`` has their keys. Raises Mismatch.
        """
        values: list[bytes] = []
        for value in stored:
            if len(value) in _STUB_SIZES:
                value = self.whole(keyed[len(values)][0], value)  # noqa: PLW2901  not the stub
            values.append(value)
            bytes_max -= len(value)
            if bytes_max <= 0:
                break
        return values

    def whole_pairs(self, pairs: list[KeyValue]) -> list[KeyValue]:
        """Return pairs with the values that are stored. Raises Mismatch."""
        return [
            (pair[0], self.whole(*pair)) if len(pair[1]) in _STUB_SIZES else pair for pair in pairs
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
            self._next_number = int.from_bytes(cursor.key()[:8], "big") + 1 if cursor.last() else 1
        finally:
            cursor.close()

    def rebind(self, txn: lmdb.Transaction) -> None:
        """Go on in the next transaction."""
        self._txn = txn

    def store(self, value: bytes) -> bytes:
        """Put a value, return what to store in its place: a stub, or the value if it is short."""
        if len(value) + CHECKSUM_BYTES <= self._bytes_max and not is_stub(value):
            return value
        number = self._next_number
        self._next_number += 1
        cuts = [0, len(value)]
        if len(value) > self._bytes_max:  # Not so a chunk of a long value, which fills one page.
            last = len(value) - EDGE_BYTES
            cuts = [0, *range(EDGE_BYTES, last, self._bytes_max), last, len(value)]
        cursor = self._txn.cursor(self._db)
        try:
            cursor.putmulti(
                [
                    (_KEY.pack(number, place), value[start:end])
                    for place, (start, end) in enumerate(pairwise(cuts))
                ],
                append=True,
            )
        finally:
            cursor.close()
        return _stub(number, len(cuts) - 1, value)

    def replace(self, key: bytes, entry: bytes | None, value: bytes) -> bytes:
        """Like ``store``, for a value that takes the place of an entry, whose chunks it reuses."""
        if entry is not None and is_stub(entry[VALUE]) and is_intact(key, entry):
            _, number, count, length = _STUB.unpack_from(entry[VALUE])
            is_alike = len(value) > self._bytes_max >= abs(len(value) - length)
            if is_alike and (changed := self._changed(number, count, value)) is not None:
                for chunk_key, chunk in changed:
                    self._txn.put(chunk_key, chunk, db=self._db)
                return _stub(number, count, value)
        self.remove(key, entry)
        return self.store(value)

    def _changed(self, number: int, count: int, value: bytes) -> list[KeyValue] | None:
        """Cut a value where its predecessor's inner chunks begin; return the chunks that differ.

        Return None if an outer chunk would be empty or too long, or if a chunk is missing.
        """
        keys = [_KEY.pack(number, place) for place in range(count)]
        olds: list[bytes] = [self._txn.get(each, b"", self._db) for each in keys]
        if count < _CHUNKS_MIN or not all(olds):
            return None
        # A column before the second chunk may have become longer or shorter.
        found = value.find(olds[1], 1, self._bytes_max + len(olds[1]))
        start = found if found > 0 and not value.startswith(olds[1], len(olds[0])) else len(olds[0])
        cuts = [0, *accumulate(map(len, olds[1:-1]), initial=start), len(value)]
        if not all(0 < end - begin <= self._bytes_max for begin, end in pairwise(cuts)):
            return None
        news = [value[begin:end] for begin, end in pairwise(cuts)]
        return [(keys[place], new) for place, new in enumerate(news) if new != olds[place]]

    def renew(self, key: bytes, stored: bytes) -> tuple[bytes, int]:
        """Return what to store for a value or stub of an older format, and the value's length.

        Raises Mismatch.
        """
        if not is_stub(stored):
            return self.store(stored), len(stored)
        value = self.whole(key, stored)
        return stored[: _STUB.size] + _CRC.pack(crc32(value)), len(value)

    def remove(self, key: bytes, entry: bytes | None) -> None:
        """Remove the chunks of an entry. A damaged stub may name another value's: they stay."""
        if entry is None or not is_stub(entry[VALUE]) or not is_intact(key, entry):
            return
        _, number, count, _ = _STUB.unpack_from(entry[VALUE])
        for place in range(count):
            self._txn.delete(_KEY.pack(number, place), b"", self._db)
