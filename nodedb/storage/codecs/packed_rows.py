"""Packed rows: the stored form of a wide row, whose long values are compressed (ADR 0173).

A packed row is still a MessagePack array with one element for each column (``row_codec``). It
differs from the plain row in two ways::

    0xdd | count:4 | elements                        the longest head that an array can have
    extension 3:  bytes:4 | frame | zeros            in the place of a compressed element

No plain row has that head, so the first byte tells a packed row. It also tells a replica that all
its peers know packed rows, and that versions may share values (``nodedb.kv.versions.shared``).
A row whose values do not compress is therefore packed too.

The frame (``compression``) holds the element's own MessagePack, so every type is compressed alike.
The zeros keep an element from growing more than ``GROWTH_MAX`` times. Batches are limited by their
stored bytes, and without the zeros a megabyte of them could take gigabytes and seconds to decode.

Packing never changes a value, and unpacking returns the plain row byte for byte.
"""

import struct
import threading
from collections import deque
from collections.abc import Container, Sequence
from typing import Any, Final

import msgspec
from msgspec.msgpack import Ext
from zlib_ng.zlib_ng import crc32

from nodedb.storage.codecs.compression import compress, damaged, decompress, is_worthwhile

PLAIN_BYTES_MAX: Final = 2000
"""A longer row is packed. A shorter one lies among its neighbours in a page of the engine."""
PACKED_BYTES_MAX: Final = 4 << 20
"""A longer row stays plain, because compressing it in one call would keep others waiting."""
UNCOMPRESSED_BYTES_MAX: Final = 8192
"""A longer element is compressed. Shorter ones would double a scan's time to save one page."""
GROWTH_MAX: Final = 8
RECENT_BYTES_MAX: Final = 4 << 20
PACKED_TAG: Final = 0xDD
HEAD: Final = struct.Struct(">BI")
COMPRESSED_CODE: Final = 3
_LENGTH: Final = struct.Struct(">I")
_COMPRESSED_TAGS: Final = frozenset(
    (*range(0x90, 0xC0), 0xC4, 0xC5, 0xC6, 0xD9, 0xDA, 0xDB, 0xDC, 0xDD)
)
"""The first bytes of arrays, strings and binaries."""
_DATA_AT: Final = {0xC7: 3, 0xC8: 4, 0xC9: 6, 0xD8: 2}
"""Where the data of an extension begins, by its first byte. Its code is the byte before that."""
_FIXARRAY: Final = 0x90
_FIXARRAY_LENGTH_MAX: Final = 15
_ARRAY16: Final = struct.Struct(">BH")
_ARRAY16_TAG: Final = 0xDC
_encode: Final = msgspec.msgpack.Encoder().encode
_decode: Final = msgspec.msgpack.Decoder().decode
elements_of: Final = msgspec.msgpack.Decoder(list[msgspec.Raw]).decode


class _RecentValues(threading.local):
    """Elements in both forms, by the CRC of either.

    An UPDATE decodes its row and encodes it again. With this it does not compress what it has left
    alone, and a row that is read again and again is decompressed once.
    """

    def __init__(self) -> None:
        self.pairs: dict[int, tuple[bytes, bytes]] = {}
        self._order: deque[tuple[int, int, int]] = deque()
        self._byte_count = 0

    def add(self, element: bytes, data: bytes) -> None:
        """Keep a pair. The oldest go one by one, so that the allocator uses their memory again."""
        one, other, size = crc32(element), crc32(data), len(element) + len(data)
        self._byte_count += size
        while self._order and self._byte_count > RECENT_BYTES_MAX:
            first, second, freed = self._order.popleft()
            self.pairs.pop(first, None)
            self.pairs.pop(second, None)
            self._byte_count -= freed
        self._order.append((one, other, size))
        self.pairs[one] = self.pairs[other] = element, data


_recent: Final = _RecentValues()


def packed(row: bytes, uncompressed: Container[int] = ()) -> bytes:
    """Return a plain row packed, if it is wide; the columns at some positions stay as they are."""
    if not PLAIN_BYTES_MAX < len(row) <= PACKED_BYTES_MAX:
        return row
    return joined(
        [
            _compressed(bytes(each))
            if len(each) > UNCOMPRESSED_BYTES_MAX and position not in uncompressed
            else each
            for position, each in enumerate(elements_of(row))
        ]
    )


def joined(elements: Sequence[Any]) -> bytes:
    """Return the packed row of some encoded elements."""
    return b"".join((HEAD.pack(PACKED_TAG, len(elements)), *elements))


def unpacked(row: bytes) -> bytes:
    """Return a row in its plain form, and b"" as it is. Raises XX001."""
    if not row or row[0] != PACKED_TAG:
        return row
    elements = [bytes(each) for each in elements_of(row)]
    plain = [_element(data) if (data := _data_in(each)) else each for each in elements]
    return b"".join((plain_head(len(plain)), *plain))


def plain_head(count: int) -> bytes:
    """Return how a plain row of so many elements begins."""
    if count <= _FIXARRAY_LENGTH_MAX:
        return bytes((_FIXARRAY + count,))
    return _ARRAY16.pack(_ARRAY16_TAG, count)


def plain_bytes(row: bytes) -> int:
    """Return about the length of ``unpacked(row)``, without decompressing anything."""
    if not row or row[0] != PACKED_TAG:
        return len(row)
    heads = [bytes(memoryview(each)[:16]) for each in elements_of(row)]
    return len(row) + sum([_LENGTH.unpack_from(data)[0] for data in map(_data_in, heads) if data])


def decompressed(data: bytes | memoryview) -> Any:
    """Return the stored form of the value in a compressed element's data. Raises XX001."""
    return _decode(_element(bytes(data)))


def _data_in(element: bytes) -> bytes:
    """Return the data of a compressed element, and b"" for any other."""
    at = _DATA_AT.get(element[0])
    return element[at:] if at and element[at - 1] == COMPRESSED_CODE else b""


def _compressed(element: bytes) -> bytes:
    if element[0] not in _COMPRESSED_TAGS:
        return element
    pair = _recent.pairs.get(crc32(element))
    if pair is not None and pair[0] == element:
        return _encode(Ext(COMPRESSED_CODE, pair[1]))
    frame = compress(element)
    if not is_worthwhile(frame, element):
        return element
    data = (_LENGTH.pack(len(element)) + frame).ljust(-(-len(element) // GROWTH_MAX), b"\0")
    return _encode(Ext(COMPRESSED_CODE, data))


def _element(data: bytes) -> bytes:
    pair = _recent.pairs.get(crc32(data))
    if pair is not None and pair[1] == data:
        return pair[0]
    byte_count = int.from_bytes(data[: _LENGTH.size], "big")
    if byte_count > len(data) * GROWTH_MAX:
        raise damaged("It claims to be longer than it can be.")
    element = decompress(data[_LENGTH.size :], byte_count)
    _recent.add(element, data)
    return element
