"""Long values lie outside their rows, in chunks under keys of their own (ADR 0064).

In the value's place a row (``nodedb.storage.row_codec``) has a MessagePack extension, the
*reference*::

    mark:4 | name:16 | vshard:2 | chunks:4 | chunks of the directory:4 | bytes:8
           | characters:8 | widest:4 | head

``widest`` is that of ``sql.functions.texts.long_text.widest_in``, and 0 for ``bytea``.

The extension's code is 1, or 5 if the chunks hold the value in compressed blocks
(``nodedb.storage.codecs.compression``). ``bytes`` counts the value itself in both cases.

A chunk is an ordinary key of the table's storage, in its row's vshard::

    storage_id:4 | 0:2 | name:16 | number:4  ->  CHUNK_BYTES of the value; the last one has fewer

Text is cut as UTF-8. A chunk is written once, and deleted by the transaction that removes the
reference: a reader that sees a version of a row sees its chunks. The chunks of a ``jsonb`` object
are followed by those of its directory (``sql.types.json.directory``), which begins with the offsets
of the blocks if the value has any.
"""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.msgpack import Ext

from sql.functions.long_calls import TakesLong

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.types.base import Row

LONG_LENGTH: Final = 256 * 1024
"""A value of more characters, or bytes, leaves its row."""
CHUNK_BYTES: Final = 4070
"""With its version's header a chunk fills a page of 4 KiB. It is part of the format."""
HEAD_LENGTH: Final = 80
"""So much of a value's beginning stays in the row: more than an error shows of it."""
NAME_BYTES: Final = 16
CHUNKS_INDEX_ID: Final = 0
MARK: Final = b"\xc1\xfeLV"
"""Rows without these bytes have no reference. No UTF-8 has them."""
_CODE: Final = 1
_COMPRESSED_CODE: Final = 5
_FIXED: Final = struct.Struct(f">4s{NAME_BYTES}sHIIQQI")
_PREFIX: Final = struct.Struct(">IH")


class HasLongValues(TakesLong):
    """Rows were not decoded, for wanted values of them have to be fetched, which takes waiting.

    A decoder of many rows hands them over as ``rows``, with an ``Ext`` for each such value.
    """

    def __init__(self, rows: Sequence[Row] = ()) -> None:
        super().__init__()
        self.rows = rows


class ValueReference(NamedTuple):
    """Where a long value is."""

    name: bytes
    vshard: int
    chunk_count: int
    directory_count: int
    byte_count: int
    length: int
    widest: int
    head: bytes
    is_compressed: bool

    @classmethod
    def read(cls, stored: Ext) -> ValueReference:
        """Return the reference that stands in a row."""
        data = bytes(stored.data)
        mark, *fields = _FIXED.unpack_from(data)
        assert stored.code in (_CODE, _COMPRESSED_CODE), stored
        assert mark == MARK, stored
        return cls._make((*fields, data[_FIXED.size :], stored.code == _COMPRESSED_CODE))

    def stored(self) -> Ext:
        """Return what stands in the row."""
        code = _COMPRESSED_CODE if self.is_compressed else _CODE
        return Ext(code, _FIXED.pack(MARK, *self[:-2]) + self.head)

    def unread(self) -> UnreadText | UnreadBytes:
        """Return the datum that stands for the value where it is only handed on."""
        datum = UnreadText(self.head.decode()) if self.widest else UnreadBytes(self.head)
        datum.reference = self
        return datum


class UnreadText(str):
    """The head of a text that was not fetched."""

    reference: ValueReference


class UnreadBytes(bytes):
    """The head of a ``bytea`` that was not fetched."""

    reference: ValueReference


def chunks_prefix(storage_id: int) -> bytes:
    """Return what the keys of all chunks of a table begin with."""
    return _PREFIX.pack(storage_id, CHUNKS_INDEX_ID)


def chunk_keys(storage_id: int, name: bytes, start: int, end: int) -> list[bytes]:
    """Return the keys of a value's chunks with the numbers [start, end)."""
    prefix = chunks_prefix(storage_id) + name
    return [prefix + number.to_bytes(4, "big") for number in range(start, end)]


def chunk_range(storage_id: int, name: bytes, start: int, end: int) -> tuple[bytes, bytes]:
    """Return the range of those keys."""
    prefix = chunks_prefix(storage_id) + name
    return prefix + start.to_bytes(4, "big"), prefix + end.to_bytes(4, "big")
