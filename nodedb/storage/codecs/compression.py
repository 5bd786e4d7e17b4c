"""Compresses values with Zstandard, whole or in blocks (ADR 0173).

A *frame* is Zstandard's own, with the size and the checksum of its content. The engine's checksums
find what the disk has damaged; the frame's finds what was damaged before it was stored.

A value outside its row (``long_values``) is a series of blocks, so that it can be read in steps and
from the middle. Each holds ``BLOCK_BYTES`` of the value, and the last one the rest::

    bytes of the frame:4 | frame
"""

import struct
import threading
from collections.abc import Iterator
from typing import Final

import zstandard

from sql.errors import DataCorrupted

_PARAMETERS: Final = zstandard.ZstdCompressionParameters.from_level(
    -1, min_match=7, write_checksum=True, write_content_size=True
)
"""Chosen for reading: level 1 saves a fifth more, but takes up to half as long again to read."""
SHARE_MAX: Final = 0.75
"""A value that keeps more of its size stays as it is, because every read would pay for little."""
BLOCK_BYTES: Final = 32 * 1024
"""It is part of the format."""
_LENGTH: Final = struct.Struct(">I")
_OFFSET: Final = struct.Struct(">Q")


class _Contexts(threading.local):
    """Zstandard's state, which two threads must not share: a program may embed several nodes."""

    def __init__(self) -> None:
        self.compress = zstandard.ZstdCompressor(compression_params=_PARAMETERS).compress
        self.decompress = zstandard.ZstdDecompressor().decompress


_contexts: Final = _Contexts()


def compress(data: bytes) -> bytes:
    """Return a frame."""
    return _contexts.compress(data)


def is_worthwhile(frame: bytes, data: bytes) -> bool:
    """Tell whether a frame is enough shorter than its content."""
    return len(frame) <= len(data) * SHARE_MAX


def decompress(frame: bytes, byte_count: int) -> bytes:
    """Return the ``byte_count`` bytes of a frame, ignoring what follows it. Raises XX001."""
    try:
        # The size is compared first, because it decides how much is allocated.
        if zstandard.frame_content_size(frame) == byte_count:
            return _contexts.decompress(frame)
    except zstandard.ZstdError as error:
        raise damaged(f"Zstandard reports: {error}.") from None
    raise damaged("It does not have the length that its row gives.")


class DamagedFrame(DataCorrupted):
    """Compressed bytes cannot be read, although the engine has returned what it was given."""


def damaged(detail: str) -> DamagedFrame:
    """Return the error for such bytes."""
    return DamagedFrame(
        "a compressed value is damaged",
        detail=detail,
        hint="Delete the row by its primary key, and insert it again from a backup.",
    )


class BlockWriter:
    """Turns the parts of one value into blocks."""

    def __init__(self) -> None:
        self._rest = b""
        self._offsets = [0]

    def add(self, part: bytes, *, is_last: bool) -> bytes:
        """Return the blocks that a part completes."""
        data, blocks = self._rest + part, []
        end = len(data) if is_last else len(data) - len(data) % BLOCK_BYTES
        for start in range(0, end, BLOCK_BYTES):
            frame = compress(data[start : start + BLOCK_BYTES])
            blocks.append(_LENGTH.pack(len(frame)) + frame)
            self._offsets.append(self._offsets[-1] + len(blocks[-1]))
        self._rest = data[end:]
        return b"".join(blocks)

    def offsets(self) -> bytes:
        """Return where each block begins and where the last one ends, in 8 bytes each."""
        return b"".join(map(_OFFSET.pack, self._offsets))


def offsets_bytes(byte_count: int) -> int:
    """Return the length of ``BlockWriter.offsets`` for a value of so many bytes."""
    return (-(-byte_count // BLOCK_BYTES) + 1) * _OFFSET.size


def offset_of(offsets: bytes, number: int) -> int:
    """Return where a block begins."""
    offset: int = _OFFSET.unpack_from(offsets, number * _OFFSET.size)[0]
    return offset


class BlockReader:
    """Turns blocks, cut anywhere, back into the ``byte_count`` bytes that they hold."""

    def __init__(self, byte_count: int) -> None:
        self._rest = b""
        self._left = byte_count

    def feed(self, part: bytes) -> Iterator[bytes]:
        """Yield the content of each block that a part completes. Raises XX001."""
        data, at = self._rest + part, 0
        while (start := at + _LENGTH.size) <= len(data):
            end = start + _LENGTH.unpack_from(data, at)[0]
            if end > len(data):
                break
            block = decompress(data[start:end], min(self._left, BLOCK_BYTES))
            self._left, at = self._left - len(block), end
            yield block
        self._rest = data[at:]

    def finish(self) -> None:
        """Raise XX001 unless all blocks have come, and nothing else."""
        if self._left or self._rest:
            raise damaged("Its blocks do not end where the value does.")
