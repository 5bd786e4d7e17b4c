"""Splits a table's rows into chunks by content, so that the next backup splits at the same rows.

Whether a chunk ends behind a row depends on that row's bytes, not on its position, so what is
inserted or deleted changes its own chunk and leaves the others as they were. A chunk that has
changed is stored as a *patch*: compressed against the whole chunks that most of its rows were in,
its *bases*. A base is never a patch, so a chunk is read from three objects at most.
"""

from __future__ import annotations

import zlib
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from nodedb.backup.errors import ObjectDamaged
from nodedb.backup.stream import row_ends

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.backup.repository import Repository

CHUNKS: Final = "pieces/"
CHUNK_BYTES_MIN: Final = 256 << 10
CHUNK_BYTES_MEAN: Final = 1 << 20
CHUNK_BYTES_MAX: Final = 4 << 20
"""A chunk ends with the row that reaches this."""
HASH_BYTES: Final = 20
_MASK: Final = (1 << 64) - 1


class StoredChunk(msgspec.Struct, frozen=True, omit_defaults=True):
    """Some rows, or a catalog. ``digest`` is the keyed hash of those ``size`` bytes.

    ``marks`` are the CRCs of a few rows of a whole chunk, by which it is found as a base.
    """

    name: str
    digest: bytes
    size: int
    stored_bytes: int
    marks: tuple[int, ...] = ()
    bases: tuple[StoredChunk, ...] = ()

    @property
    def objects(self) -> tuple[StoredChunk, ...]:
        """All that has to be fetched for it."""
        return (*self.bases, self)


class ChunkedRows(NamedTuple):
    """The bytes of a chunk, and the CRC of each of its rows."""

    data: bytes
    checksums: list[int]


class RowChunker:
    """Cuts the rows of one table after the other."""

    def __init__(self, repository: Repository) -> None:
        # A secret factor, so that the sizes of objects cannot be foretold from guessed rows.
        self._factor = int.from_bytes(repository.keyed_hash(b"cutting")[:8], "big") | 1
        self._parts: list[bytes] = []
        self._checksums: list[int] = []
        self._size = 0

    def add(self, rows: bytes) -> Iterator[ChunkedRows]:
        """Take whole rows; yields the chunks that end among them."""
        factor, size, checksums = self._factor, self._size, self._checksums
        # A row's chance to end a chunk is by its length: chunks of any rows are equally large.
        chance = _MASK // (CHUNK_BYTES_MEAN - CHUNK_BYTES_MIN)
        first = start = 0
        for end in row_ends(rows):
            checksum = zlib.crc32(rows[start:end])
            checksums.append(checksum)
            length, start = end - start, end
            size += length
            if size >= CHUNK_BYTES_MIN and (
                (checksum * factor) & _MASK < length * chance or size >= CHUNK_BYTES_MAX
            ):
                self._parts.append(rows[first:end])
                yield from self.flush()
                first, size, checksums = end, 0, self._checksums
        if first < len(rows):
            self._parts.append(rows[first:])
        self._size = size

    def flush(self) -> Iterator[ChunkedRows]:
        """Yield what is left of a table, if anything is."""
        cut = ChunkedRows(b"".join(self._parts), self._checksums)
        self._parts, self._checksums, self._size = [], [], 0
        if cut.data:
            yield cut


def digest_of(repository: Repository, data: bytes) -> bytes:
    """Return the name that identifies a chunk."""
    return repository.keyed_hash(data)[:HASH_BYTES]


def read_chunk(repository: Repository, chunk: StoredChunk) -> bytes:
    """Return a chunk's bytes, proven. Raises ObjectMissing, ObjectDamaged, StoreFailed."""
    base = b"".join(read_chunk(repository, each) for each in chunk.bases)
    data = repository.get(chunk.name, base)
    if digest_of(repository, data) != chunk.digest:
        raise ObjectDamaged(f"{repository.location}/{chunk.name} is damaged: it has other rows")
    return data
