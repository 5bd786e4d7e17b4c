"""Long values go to C code a piece at a time, so that a statement can be suspended between two."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

CHUNK_BYTES: Final = 1 << 16
"""Triple DES and deflate, the slowest, take some 3 ms for it."""


def pieces(data: bytes) -> Iterator[bytes]:
    """Cut bytes into pieces."""
    for start in range(0, len(data), CHUNK_BYTES):
        yield data[start : start + CHUNK_BYTES]


def in_pieces(work: Callable[[bytes], bytes], data: bytes) -> bytes:
    """Return what a cipher or a compressor makes of all the pieces."""
    return b"".join([work(piece) for piece in pieces(data)])
