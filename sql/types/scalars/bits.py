"""Bit strings: ``bit`` and ``bit varying``. The datum is a text of the digits 0 and 1.

Such texts compare as PostgreSQL compares bit strings: by their bits, a shorter one first.

Source: PostgreSQL docs, "Bit String Types", "Bit-String Constants".
"""

import struct
from typing import Final

from sql.errors import (
    InvalidBinaryRepresentation,
    InvalidTextRepresentation,
    StringDataLengthMismatch,
    StringDataRightTruncation,
)

BIT_LENGTH_MAX: Final = 83_886_080
_LENGTH: Final = struct.Struct("!i")
_HEX_BITS: Final = {f"{digit:x}": f"{digit:04b}" for digit in range(16)}


def bits_in(text: str) -> str:
    """Read ``101``, ``b101`` or ``x1F``. Raises 22P02."""
    kind = text[:1].lower()
    if kind == "x":
        for digit in text[1:]:
            if digit.lower() not in _HEX_BITS:
                raise InvalidTextRepresentation(f'"{digit}" is not a valid hexadecimal digit')
        return "".join([_HEX_BITS[digit.lower()] for digit in text[1:]])
    digits = text[1:] if kind == "b" else text
    for digit in digits:
        if digit not in "01":
            raise InvalidTextRepresentation(f'"{digit}" is not a valid binary digit')
    return digits


def fit_bit(value: str, length: int, *, explicit: bool) -> str:
    """Make a value as long as bit(n) is. Raises 22026 unless a cast asks for it."""
    if len(value) != length and not explicit:
        raise StringDataLengthMismatch(
            f"bit string length {len(value)} does not match type bit({length})"
        )
    return value[:length].ljust(length, "0")


def fit_varbit(value: str, length: int, *, explicit: bool) -> str:
    """Keep a value within bit varying(n). Raises 22001 unless a cast asks for it."""
    if len(value) > length and not explicit:
        raise StringDataRightTruncation(f"bit string too long for type bit varying({length})")
    return value[:length]


def bits_recv(data: bytes) -> str:
    """Read ``bits:int32 | bytes``, the last of them filled up at its end. Raises 22P03."""
    if len(data) < _LENGTH.size:
        raise InvalidBinaryRepresentation("invalid length in external bit string")
    [length] = _LENGTH.unpack_from(data)
    body = data[_LENGTH.size :]
    if length < 0 or len(body) != (length + 7) // 8:
        raise InvalidBinaryRepresentation("invalid length in external bit string")
    return "".join([f"{byte:08b}" for byte in body])[:length]


def bits_send(value: str) -> bytes:
    """Write what ``bits_recv`` reads."""
    size = (len(value) + 7) // 8
    return _LENGTH.pack(len(value)) + int(value.ljust(size * 8, "0") or "0", 2).to_bytes(size)
