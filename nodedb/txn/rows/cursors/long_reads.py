"""Fetches long values (``nodedb.storage.codecs.long_values``), about a megabyte per loop iteration.

Chunks have versions as rows do, so they are read through the same view as their rows.
"""

from __future__ import annotations

import codecs
from collections import deque
from typing import TYPE_CHECKING, Final, Protocol

from msgspec.msgpack import Ext

from nodedb.storage.codecs.compression import BLOCK_BYTES, BlockReader, offset_of, offsets_bytes
from nodedb.storage.codecs.long_values import CHUNK_BYTES, ValueReference, chunk_range
from sql.errors import DataCorrupted
from sql.executor.store import ColumnUse
from sql.functions.texts.long_text import AT_ONCE_LENGTH, TextBuilder, bytes_builder
from sql.types.json.directory import SEPARATOR, stretches_with

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Sequence

    from nodedb.kv.group import Item
    from sql.catalog.descriptor import Table
    from sql.types.base import Datum, Row

BATCH_BYTES: Final = 1 << 20
"""A batch of rows ends when this many bytes have been fetched for it."""


class ChunkScan(Protocol):
    """A scan of chunks in key order."""

    async def next_batch(self) -> list[Item]:
        """Return the next chunks with their keys, or [] at the end."""


class ChunkSource(Protocol):
    """What fetching needs of a statement's view."""

    def scan_chunks(self, keys: tuple[bytes, bytes], vshard: int) -> ChunkScan:
        """Scan a range of the chunks of one value."""

    async def let_others_run(self) -> None:
        """Yield to the event loop. Raises if the statement was interrupted."""

    def ensure_memory(self, byte_count: int) -> None:
        """Raise OutOfMemory (53200) unless the node has that much memory available."""


class LongRows:
    """Rows whose long values are still to be fetched; ``columns`` are those of their scan."""

    __slots__ = ("_byte_count", "_rows", "_store", "_table", "_use")

    def __init__(
        self, store: ChunkSource, table: Table, rows: Sequence[Row], columns: frozenset[int] | None
    ) -> None:
        self._store = store
        self._table = table
        self._rows = deque(rows)
        self._use = columns if isinstance(columns, ColumnUse) else ColumnUse()
        self._byte_count = 0

    def __bool__(self) -> bool:
        """Tell whether rows are left."""
        return bool(self._rows)

    async def next_batch(self) -> list[Row]:
        """Return some rows with their values. Raises 53200, and whatever a scan raises."""
        batch: list[Row] = []
        self._byte_count = 0
        while self._rows and self._byte_count < BATCH_BYTES:
            row = self._rows.popleft()
            if Ext in map(type, row):
                row = tuple([await self._datum(*each) for each in enumerate(row)])
            batch.append(row)
        return batch

    async def all(self) -> list[Row]:
        """Return all remaining rows."""
        rows = await self.next_batch()
        while self._rows:
            await self._store.let_others_run()
            rows += await self.next_batch()
        return rows

    async def _datum(self, position: int, stored: Datum) -> Datum:
        if type(stored) is not Ext:
            return stored
        if self._table.columns[position].dropped:
            return None
        reference = ValueReference.read(stored)
        if position in self._use.handed_on:
            return reference.unread()
        keys = self._use.keys_in(position)
        if keys is not None and reference.directory_count:
            return await self._members(reference, keys)
        self._byte_count += reference.byte_count
        return await fetch(self._store, self._table, reference)

    async def _members(self, reference: ValueReference, keys: set[str]) -> Datum:
        """Return a ``jsonb`` object that agrees with the stored one in these keys."""
        store, table, first = self._store, self._table, reference.chunk_count
        chunks = _chunks(store, table, reference, first, first + reference.directory_count)
        directory = b"".join([part async for part in chunks])
        cut = offsets_bytes(reference.byte_count) if reference.is_compressed else 0
        offsets, directory = directory[:cut], directory[cut:]
        stretches = stretches_with(keys, directory, reference.byte_count)
        byte_count = sum(end - start for start, end in stretches)
        self._byte_count += byte_count + len(directory)
        if byte_count > AT_ONCE_LENGTH:
            return await fetch(store, table, reference)
        texts = [(await self._bytes(reference, offsets, *each)).decode() for each in stretches]
        return f"{{{SEPARATOR.join(texts)}}}"

    async def _bytes(
        self, reference: ValueReference, offsets: bytes, start: int, end: int
    ) -> bytes:
        """Return the bytes [start, end) of a value; ``offsets`` are those of its blocks."""
        store, table = self._store, self._table
        if not reference.is_compressed:
            return b"".join([part async for part in _stretch(store, table, reference, start, end)])
        first, behind = start // BLOCK_BYTES, -(-end // BLOCK_BYTES)
        stored = _stretch(
            store, table, reference, offset_of(offsets, first), offset_of(offsets, behind)
        )
        skipped = first * BLOCK_BYTES
        byte_count = min(behind * BLOCK_BYTES, reference.byte_count) - skipped
        blocks = decompressed_parts(stored, byte_count, store.let_others_run)
        return b"".join([part async for part in blocks])[start - skipped : end - skipped]


async def fetch(store: ChunkSource, table: Table, reference: ValueReference) -> str | bytes:
    """Return a whole value."""
    store.ensure_memory(reference.byte_count)
    parts = _chunks(store, table, reference, 0, reference.chunk_count)
    if reference.is_compressed:
        parts = decompressed_parts(parts, reference.byte_count, store.let_others_run)
    if not reference.widest:
        whole = bytes_builder(reference.byte_count)
        async for part in parts:
            whole.write(part)
        return whole.getvalue()
    decode = codecs.getincrementaldecoder("utf-8")().decode
    with TextBuilder(reference.length, reference.widest) as builder:
        async for part in parts:
            builder.add(decode(part))
        return builder.text()


async def decompressed_parts(
    parts: AsyncIterator[bytes], byte_count: int, pause: Callable[[], Awaitable[None]]
) -> AsyncIterator[bytes]:
    """Yield the ``byte_count`` bytes that some blocks hold, pausing after each megabyte.

    Raises DataCorrupted (XX001).
    """
    reader = BlockReader(byte_count)
    blocks: list[bytes] = []
    async for part in parts:
        for block in reader.feed(part):
            if len(blocks) * BLOCK_BYTES >= BATCH_BYTES:
                yield b"".join(blocks)
                blocks.clear()
                await pause()
            blocks.append(block)
    reader.finish()
    yield b"".join(blocks)


async def _chunks(
    store: ChunkSource, table: Table, reference: ValueReference, start: int, end: int
) -> AsyncIterator[bytes]:
    """Yield the chunks with the numbers [start, end), several at a time."""
    keys = chunk_range(table.storage_id, reference.name, start, end)
    scan = store.scan_chunks(keys, reference.vshard)
    left = end - start
    while left and (items := await scan.next_batch()):
        left -= len(items)
        yield b"".join([chunk for _, chunk in items])
        if left:
            await store.let_others_run()
    if left:
        raise DataCorrupted(f'{left} chunks of a long value of "{table.name}" are missing')


async def _stretch(
    store: ChunkSource, table: Table, reference: ValueReference, start: int, end: int
) -> AsyncIterator[bytes]:
    """Yield the bytes [start, end) of what a value's chunks hold."""
    first = start // CHUNK_BYTES
    offset = first * CHUNK_BYTES
    async for part in _chunks(store, table, reference, first, -(-end // CHUNK_BYTES)):
        yield part[max(start - offset, 0) : end - offset]
        offset += len(part)
