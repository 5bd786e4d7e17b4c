"""Reads the columns of many stored rows at once, without making a Python object for each value.

Rows are MessagePack arrays. One cursor for each row steps over a column at a time, and tables by a
value's first byte say how far. Anything but plain values is left to the general decoder.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import numpy as np
import pyarrow as pa

from nodedb.storage.codecs.packed_rows import PACKED_TAG

if TYPE_CHECKING:
    from collections.abc import Mapping

PADDING: Final = bytes(9)
"""Stands behind the last row, because eight bytes are read behind each first byte."""
_NULL, _TRUE, _FIXARRAY, _ARRAY16, _UINT64 = 0xC0, 0xC3, 0x90, 0xDC, 0xCF
_BOOL, _INT, _FLOAT, _TEXT, _BYTES, _OTHER = 1, 2, 4, 8, 16, 32
_KIND_OF: Final = {pa.bool_(): _BOOL, pa.float64(): _FLOAT, pa.string(): _TEXT, pa.binary(): _BYTES}


def _format(tag: int) -> tuple[int, int, int]:
    """Return a value's kind, the bytes of the number behind its tag, and the number in its tag."""
    if tag < 0x80 or tag >= 0xE0:
        return _INT, 0, tag if tag < 0x80 else tag - 0x100
    if 0xA0 <= tag < _NULL:
        return _TEXT, 0, tag - 0xA0
    for first, last, kind in (
        (0xC4, 0xC6, _BYTES),
        (0xCC, 0xCF, _INT),
        (0xD0, 0xD3, _INT),
        (0xD9, 0xDB, _TEXT),
    ):
        if first <= tag <= last:
            return kind, 1 << (tag - first), 0
    plain = {_NULL: (0, 0, 0), 0xC2: (_BOOL, 0, 0), _TRUE: (_BOOL, 0, 1), 0xCB: (_FLOAT, 8, 0)}
    return plain.get(tag, (_OTHER, 0, 0))


_KINDS, _WIDTHS, _IN_TAG = np.array([_format(tag) for tag in range(256)], np.int64).T.copy()
_SHIFTS: Final = (64 - 8 * _WIDTHS) % 64
_MASKS: Final = np.array(
    [
        -1 if width == 8 or 0xD0 <= tag <= 0xD3 else (1 << 8 * width) - 1
        for tag, width in enumerate(_WIDTHS.tolist())
    ]
)
"""They take the sign's extension off an unsigned number."""


def words_at(data: Any, places: Any) -> Any:
    """Return the big-endian integers of eight bytes that begin at some places."""
    words: Any = np.ndarray((len(data) - 7,), ">i8", data, strides=(1,))
    return words[places].astype(np.int64)


def slices(data: Any, starts: Any, ends: Any, nulls: Any = None) -> Any:
    """Return ascending stretches of bytes as a binary array."""
    offsets = np.empty(2 * len(starts), np.int32)
    offsets[::2], offsets[1::2] = starts, ends
    buffers = [None, pa.py_buffer(offsets), pa.py_buffer(data)]
    with_gaps = pa.Array.from_buffers(pa.binary(), len(offsets) - 1, buffers)
    return with_gaps.take(pa.array(np.arange(0, len(offsets), 2), mask=nulls))


def leading_columns(data: Any, starts: Any, types: Mapping[int, Any]) -> dict[int, Any]:
    """Return arrays of Arrow's types by position, up to the first column that is not plain."""
    found: dict[int, Any] = {}
    tags = data.take(starts).astype(np.int64)
    is_long = tags == _ARRAY16
    counts = np.where(is_long, words_at(data, starts + 1) >> 48, tags - _FIXARRAY)
    at = starts + 1 + 2 * is_long
    if (is_packed := tags == PACKED_TAG).any():
        counts = np.where(is_packed, words_at(data, starts + 1) >> 32, counts)
        at += 4 * is_packed
    for position in range(min(max(types, default=-1) + 1, counts.min())):
        tags = data.take(at).astype(np.int64)
        kind = int(np.bitwise_or.reduce(_KINDS.take(tags)))
        if kind == _OTHER or kind.bit_count() > 1:
            break
        at += 1
        numbers, widths = _IN_TAG.take(tags), _WIDTHS.take(tags)
        if widths.any():
            numbers |= words_at(data, at) >> _SHIFTS.take(tags) & _MASKS.take(tags)
            at += widths
        ends = at + numbers if kind in (_TEXT, _BYTES) else at
        if (wanted := types.get(position)) is not None:
            nulls = is_null if (is_null := tags == _NULL).any() else None
            if not kind:
                found[position] = pa.nulls(len(at), wanted)
            elif kind != _KIND_OF.get(wanted, _INT) or ((tags == _UINT64) & (numbers < 0)).any():
                break
            elif kind in (_TEXT, _BYTES):
                found[position] = slices(data, at, ends, nulls).view(wanted)
            else:
                values = numbers.view(np.float64) if kind == _FLOAT else numbers
                found[position] = pa.array(values, mask=nulls)
        at = ends
    return found
