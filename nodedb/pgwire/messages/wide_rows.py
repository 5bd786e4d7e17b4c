"""Encodes the first rows of a wide result with a plain loop.

An ORM sends hundreds of different queries with dozens of columns, and most return few rows.
Compiling an encoder for one of them pays only after some hundred rows.
"""

# Like a generated encoder, it leaves the decision to its caller.
__suspension_class__ = "sql"

import struct
from collections.abc import Callable, Sequence
from typing import Final

from sql.types.base import Datum, Row

_Encoder = Callable[[Sequence[Row], bytearray], int]

WIDE_COLUMNS_MIN: Final = 7
LOOPED_ROWS_MAX: Final = 200
NULL: Final = b"\xff\xff\xff\xff"
FIXED_BYTES: Final = 6
"""Of a message's own length and its column count."""
int32: Final = struct.Struct("!i").pack
_head: Final = struct.Struct("!ciH").pack


def looping_first(
    outputs: Sequence[Callable[[Datum], bytes]], generate: Callable[[], _Encoder]
) -> _Encoder:
    """Return an encoder that changes to a generated one once it has had enough rows."""
    generated: _Encoder | None = None
    row_count = 0

    def encode(rows: Sequence[Row], out: bytearray) -> int:
        nonlocal generated, row_count
        if generated is None:
            row_count += len(rows)
            if row_count <= LOOPED_ROWS_MAX:
                return _loop(outputs, rows, out)
            generated = generate()
        return generated(rows, out)

    return encode


def _loop(outputs: Sequence[Callable[[Datum], bytes]], rows: Sequence[Row], out: bytearray) -> int:
    parts: list[bytes] = []
    for row in rows:
        fields: list[bytes] = []
        for value, output in zip(row, outputs, strict=True):
            if value is None:
                fields.append(NULL)
            else:
                data = output(value)
                fields += int32(len(data)), data
        parts.append(_head(b"D", FIXED_BYTES + sum(map(len, fields)), len(outputs)))
        parts += fields
    data = b"".join(parts)
    start = len(out)
    out += data
    return start
