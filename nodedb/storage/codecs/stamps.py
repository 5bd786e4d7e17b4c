"""A row's stamp: what its writer has shown of the row's version before the commit (ADR 0076).

It is one more element behind the row's values (``nodedb.storage.row_codec``), an extension. The
long form is for a transaction that has shown the ``ctid`` of one of its rows (ADR 0189)::

    0xd7 | STAMP_CODE | mark:4 | xid:4
    0xd8 | STAMP_CODE | mark:4 | serial:8 | xid:4

The ``xmin`` of a row without a stamp follows from its commit timestamp. The *serial*, which tells
the versions of a row apart in its ``ctid``, is the ``xmin`` unless the stamp has one.
"""

from typing import Final

from msgspec.msgpack import Ext

from nodedb.storage.codecs.packed_rows import HEAD, PACKED_TAG, elements_of, plain_head

STAMP_CODE: Final = 2
STAMP_MARK: Final = b"\x02\xc1\xfeXM"
"""Rows without these bytes have no stamp. No UTF-8 has them."""
_SHORT_HEAD: Final = b"\xd7" + STAMP_MARK
_LONG_HEAD: Final = b"\xd8" + STAMP_MARK
_XID_BYTES: Final = 4
_SERIAL_BYTES: Final = 8
_SHORT_BYTES: Final = len(_SHORT_HEAD) + _XID_BYTES
_LONG_BYTES: Final = _SHORT_BYTES + _SERIAL_BYTES
_FIRST_XID: Final = 3
_SPREAD: Final = 0x9E3779B97F4A7C15
"""2**64 over the golden ratio: the low bits of timestamps are mostly alike (Knuth, 6.4)."""
_FIXARRAY: Final = 0x90
_ARRAY16_TAG: Final = 0xDC


def is_stamp(value: object) -> bool:
    """Tell whether an element of a decoded row is its stamp."""
    return type(value) is Ext and value.code == STAMP_CODE


def _stamp_of(payload: bytes) -> bytes:
    """Return a row's stamp, or b""."""
    is_short = payload.startswith(_SHORT_HEAD, -_SHORT_BYTES)
    if not (is_short or payload.startswith(_LONG_HEAD, -_LONG_BYTES)):
        return b""
    last = bytes(elements_of(payload)[-1])  # A bytea may end in any bytes.
    return last if last.startswith((_SHORT_HEAD, _LONG_HEAD)) else b""


def _lengthened(payload: bytes, by: int) -> bytes:
    """Return a row whose array says that it has so many more elements."""
    if payload[0] == PACKED_TAG:
        return HEAD.pack(PACKED_TAG, HEAD.unpack_from(payload)[1] + by) + payload[HEAD.size :]
    if payload[0] == _ARRAY16_TAG:
        return plain_head(int.from_bytes(payload[1:3], "big") + by) + payload[3:]
    return plain_head(payload[0] - _FIXARRAY + by) + payload[1:]


def stamped(payload: bytes, xid: int, serial: int | None = None) -> bytes:
    """Return a row with this stamp."""
    head = _SHORT_HEAD if serial is None else _LONG_HEAD + serial.to_bytes(_SERIAL_BYTES, "big")
    return _lengthened(unstamped(payload), 1) + head + xid.to_bytes(_XID_BYTES, "big")


def unstamped(payload: bytes) -> bytes:
    """Return a row without a stamp."""
    stamp = _stamp_of(payload)
    return _lengthened(payload[: -len(stamp)], -1) if stamp else payload


def xmin_and_serial(timestamp: int, payload: bytes) -> tuple[int, int]:
    """Return both for a row that was committed at a timestamp."""
    stamp = _stamp_of(payload)
    xmin = int.from_bytes(stamp[-_XID_BYTES:], "big") if stamp else xmin_of(timestamp)
    serial = stamp[len(_LONG_HEAD) : -_XID_BYTES]
    return xmin, int.from_bytes(serial, "big") if serial else xmin


def xmin_of(timestamp: int) -> int:
    """Return the ``xmin`` of the rows without a stamp that were committed at a timestamp."""
    return max((timestamp * _SPREAD >> 32) & 0xFFFFFFFF, _FIRST_XID)
