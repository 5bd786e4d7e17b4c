"""OpenPGP's packets, and the numbers in them.

Source: RFC 4880 §3.2, §4.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.errors import ExternalRoutineInvocationException

if TYPE_CHECKING:
    from collections.abc import Iterator

PUBLIC_SESSION_KEY: Final = 1
SIGNATURE: Final = 2
SYMMETRIC_SESSION_KEY: Final = 3
SECRET_KEY: Final = 5
PUBLIC_KEY: Final = 6
SECRET_SUBKEY: Final = 7
COMPRESSED: Final = 8
ENCRYPTED: Final = 9
MARKER: Final = 10
LITERAL: Final = 11
TRUST: Final = 12
USER_ID: Final = 13
PUBLIC_SUBKEY: Final = 14
USER_ATTRIBUTE: Final = 17
PROTECTED: Final = 18
MODIFICATION_CODE: Final = 19
COMMENT: Final = 61
_PART_BITS: Final = 16
"""Long bodies are written in parts of two to this power: PostgreSQL reads none above 16 MB."""


def failure(message: str = "Wrong key or corrupt data") -> ExternalRoutineInvocationException:
    """Return an error of pgcrypto's."""
    return ExternalRoutineInvocationException(message)


class PacketReader:
    """Reads bytes from their beginning; 39000 beyond their end."""

    def __init__(self, data: bytes) -> None:
        self.data = data
        self.offset = 0

    @property
    def is_at_end(self) -> bool:
        """Whether all has been read."""
        return self.offset == len(self.data)

    def take(self, count: int) -> bytes:
        """Return the next bytes."""
        start, self.offset = self.offset, self.offset + count
        if self.offset > len(self.data):
            raise failure()
        return self.data[start : self.offset]

    def rest(self) -> bytes:
        """Return all that is left."""
        return self.take(len(self.data) - self.offset)

    def number(self, byte_count: int = 1) -> int:
        """Return an unsigned number of a fixed size."""
        return int.from_bytes(self.take(byte_count))

    def long_number(self) -> int:
        """Return a multiprecision integer."""
        return self.number((self.number(2) + 7) // 8)


def long_number(number: int) -> bytes:
    """Write a multiprecision integer."""
    bit_count = number.bit_length()
    return bit_count.to_bytes(2) + number.to_bytes((bit_count + 7) // 8)


def read_packets(data: bytes) -> Iterator[tuple[int, PacketReader]]:
    """Give the tag and the body of each packet."""
    reader = PacketReader(data)
    while not reader.is_at_end:
        first = reader.number()
        if not first & 0x80:
            raise failure()
        if first & 0x40:
            yield first & 0x3F, PacketReader(b"".join(_parts(reader)))
        else:
            size = first & 3
            body = reader.rest() if size == 3 else reader.take(reader.number(1 << size))
            yield first >> 2 & 0x0F, PacketReader(body)


def _parts(reader: PacketReader) -> Iterator[bytes]:
    while 224 <= (length := reader.number()) < 255:
        yield reader.take(1 << (length & 0x1F))
    if length == 255:
        length = reader.number(4)
    elif length >= 192:
        length = ((length - 192) << 8) + reader.number() + 192
    yield reader.take(length)


def packet(tag: int, body: bytes) -> bytes:
    """Write a packet."""
    parts = [bytes([0xC0 | tag])]
    length = len(body) % (1 << _PART_BITS)
    last = len(body) - length
    for start in range(0, last, 1 << _PART_BITS):
        parts += bytes([224 + _PART_BITS]), body[start : start + (1 << _PART_BITS)]
    if length < 192:
        parts.append(length.to_bytes(1))
    elif length < 8384:
        parts.append((length - 192 + (192 << 8)).to_bytes(2))
    else:
        parts.append(b"\xff" + length.to_bytes(4))
    return b"".join((*parts, body[last:]))
