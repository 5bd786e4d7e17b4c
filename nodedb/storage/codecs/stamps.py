"""A row's stamp: the xid of its writer, kept where that has been shown as ``xmin`` (ADR 0076).

It is one more element behind the row's values (``nodedb.storage.row_codec``), an extension::

    0xd7 | STAMP_CODE | mark:4 | xid:4

The ``xmin`` of a row without a stamp follows from its commit timestamp.
"""

from typing import Final

from msgspec.msgpack import Ext

from nodedb.storage.codecs.packed_rows import HEAD, PACKED_TAG, elements_of, plain_head

STAMP_CODE: Final = 2
STAMP_HEAD: Final = b"\xd7\x02\xc1\xfeXM"
"""Rows without these bytes have no stamp. No UTF-8 has them."""
_XID_BYTES: Final = 4
_STAMP_BYTES: Final = len(STAMP_HEAD) + _XID_BYTES
_FIRST_XID: Final = 3
_SPREAD: Final = 0x9E3779B97F4A7C15
"""2**64 over the golden ratio: the low bits of timestamps are mostly alike (Knuth, 6.4)."""
_FIXARRAY: Final = 0x90
_ARRAY16_TAG: Final = 0xDC


def is_stamp(value: object) -> bool:
    """Tell whether an element of a decoded row is its stamp."""
    return type(value) is Ext and value.code == STAMP_CODE


def _has_stamp(payload: bytes) -> bool:
    # A bytea may end in any bytes.
    return payload.startswith(STAMP_HEAD, -_STAMP_BYTES) and (
        bytes(elements_of(payload)[-1]) == payload[-_STAMP_BYTES:]
    )


def _lengthened(payload: bytes, by: int) -> bytes:
    """Return a row whose array says that it has so many more elements."""
    if payload[0] == PACKED_TAG:
        return HEAD.pack(PACKED_TAG, HEAD.unpack_from(payload)[1] + by) + payload[HEAD.size :]
    if payload[0] == _ARRAY16_TAG:
        return plain_head(int.from_bytes(payload[1:3], "big") + by) + payload[3:]
    return plain_head(payload[0] - _FIXARRAY + by) + payload[1:]


def stamped(payload: bytes, xid: int) -> bytes:
    """Return a row with this stamp."""
    return _lengthened(unstamped(payload), 1) + STAMP_HEAD + xid.to_bytes(_XID_BYTES, "big")


def unstamped(payload: bytes) -> bytes:
    """Return a row without a stamp."""
    return _lengthened(payload[:-_STAMP_BYTES], -1) if _has_stamp(payload) else payload


def xmin_of(timestamp: int, payload: bytes) -> int:
    """Return the ``xmin`` of a row that was committed at a timestamp."""
    if _has_stamp(payload):
        return int.from_bytes(payload[-_XID_BYTES:], "big")
    return max((timestamp * _SPREAD >> 32) & 0xFFFFFFFF, _FIRST_XID)
