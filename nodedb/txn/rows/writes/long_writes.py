"""Writes and deletes long values (``nodedb.storage.codecs.long_values``) together with their rows.

New chunks are buffered before the row, and chunks that it no longer refers to are deleted after it.
Chunks need no locks, because a writer reaches them only through the row that it has locked. An
unchanged value keeps its chunks, unless the row moves to another vshard.

Any row may keep a long value inline, and rows written by the fast path do. A row with a reference
reaches only ``row_writes.update`` and ``row_writes.delete``. Other writers, such as the fast path,
get HasLongValues when they decode it.
"""

from __future__ import annotations

from copy import copy
from itertools import repeat
from operator import contains, itemgetter
from typing import TYPE_CHECKING, Final

from msgspec.msgpack import Ext

from nodedb.storage.codecs.compression import BLOCK_BYTES, BlockWriter, compress, is_worthwhile
from nodedb.storage.codecs.long_values import (
    CHUNK_BYTES,
    HEAD_LENGTH,
    LONG_LENGTH,
    MARK,
    UnreadBytes,
    UnreadText,
    ValueReference,
    chunk_keys,
)
from nodedb.storage.codecs.packed_rows import (
    COMPRESSED_CODE,
    PACKED_TAG,
    elements_of,
    joined,
    unpacked,
)
from nodedb.storage.row_codec import decode_packed, decode_stored, encode_stored
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.rows.cursors.long_reads import fetch
from sql.errors import TriggeredDataChangeViolation
from sql.functions.long_calls import TakesLong
from sql.functions.texts.long_text import widest_in
from sql.types.catalog import JSONB
from sql.types.json.directory import object_directory

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from nodedb.txn.encoding.table_codec import TableCodec
    from nodedb.txn.rows.row_view import RowView
    from sql.types.base import Row

STEP_LENGTH: Final = 1 << 20
"""This many characters or bytes are compressed and cut into chunks in one event-loop iteration."""
STEP_CHUNKS: Final = 4096
"""This many chunks are deleted in one event-loop iteration."""
_UNREAD: Final = (UnreadText, UnreadBytes)


def has_long_values(codec: TableCodec, rows: Sequence[Row]) -> bool:
    """Tell whether any of the rows has a value that should be stored outside it."""
    for position in codec.long_positions:
        if len(rows) == 1:
            value = rows[0][position]
            if value is not None and len(value) > LONG_LENGTH:
                return True
        elif max(map(len, filter(None, map(itemgetter(position), rows))), default=0) > LONG_LENGTH:
            return True
    return False


def has_references(store: RowView, codec: TableCodec, rows: Sequence[Row]) -> bool:
    """Tell whether any of some locked rows may refer to a value outside it."""
    if not store.may_meet_chunks(codec):
        return False
    if any(isinstance(row[at], _UNREAD) for at in codec.long_positions for row in rows):
        return True
    payloads = filter(None, map(store.locker.newest_payload, codec.keys_of(rows)))
    return any(map(contains, payloads, repeat(MARK)))


def references_in(payload: bytes | None) -> dict[int, ValueReference]:
    """Return a stored row's references by column position, those of dropped columns too."""
    if payload is None or MARK not in payload:
        return {}
    return {
        position: ValueReference.read(each)
        for position, each in enumerate(decode_packed(payload))
        if type(each) is Ext and each.code != COMPRESSED_CODE
    }


def with_references_to(payload: bytes, vshard: int) -> bytes:
    """Return a stored row whose long values are in another vshard, under the same names."""
    references = references_in(payload)
    if not references:
        return payload
    stored = list(decode_packed(payload))
    for position, reference in references.items():
        stored[position] = reference._replace(vshard=vshard).stored()
    row = encode_stored(tuple(stored))
    return joined(elements_of(row)) if payload[0] == PACKED_TAG else row


def as_archived(payload: bytes) -> bytes:
    """Return a row as an archived log has it: plain, and with references to plain values."""
    references = references_in(payload)
    if not any(reference.is_compressed for reference in references.values()):
        return unpacked(payload)
    stored = list(decode_stored(payload))
    for position, reference in references.items():
        stored[position] = reference._replace(is_compressed=False).stored()
    return encode_stored(tuple(stored))


class ChunkWrites:
    """The chunk writes for some rows of one table. Encode the rows with its ``codec``."""

    def __init__(
        self,
        store: RowView,
        codec: TableCodec,
        name_of: Callable[[bytes, int], Awaitable[bytes]],
    ) -> None:
        """Take ``name_of(key, position)`` to name new values."""
        self._store = store
        self._buffer = store.buffer
        self._undo = len(store.buffer.undo)
        self._name_of = name_of
        self._dead: list[ValueReference] = []
        self._stored: dict[int, Row] = {}
        """The rows with references, by the ``id`` of the corresponding rows with values."""
        self.codec = copy(codec)
        # Indexes and error messages need the values, so references replace them only on encoding.
        self.codec.encode = lambda row: codec.encode(self._stored.get(id(row), row))

    async def come(self, row: Row, old: Row | None = None) -> Row:
        """Buffer the chunks of a row that is about to be written, replacing the locked ``old``.

        Return the row with references in place of its long values.
        """
        codec = self.codec
        key = codec.key_of(row)
        vshard = codec.vshard(key, codec.clustering_of(row))
        had = (
            {}
            if old is None
            else references_in(self._store.locker.newest_payload(codec.key_of(old)))
        )
        stored = list(row)
        for position in codec.long_positions:
            value, reference = row[position], had.get(position)
            if isinstance(value, _UNREAD):
                if value.reference != reference:
                    raise _changed_meanwhile()
                if value.reference.vshard != vshard:
                    value = await fetch(self._store, codec.table, value.reference)
            elif value is None or len(value) <= LONG_LENGTH:
                continue
            if old and reference and reference.vshard == vshard and value == old[position]:
                stored[position] = had.pop(position).stored()
            else:
                name = await self._name_of(key, position)
                stored[position] = (await self._put(value, position, name, vshard)).stored()
        self._stored[id(row)] = tuple(stored)
        self._dead += had.values()
        return self._stored[id(row)]

    async def write(self, rows: Awaitable[None]) -> None:
        """Await the writing of the rows, then delete the chunks that they no longer refer to."""
        try:
            await rows
        except (TakesLong, NotLocal):
            # The statement restarts on another path, which assumes that nothing was written.
            self._buffer.undo_to(self._undo)
            raise
        await self._delete_dead()

    def go(self, old: Row) -> None:
        """Note the chunks of a locked row that is about to be deleted."""
        self._dead += references_in(
            self._store.locker.newest_payload(self.codec.key_of(old))
        ).values()

    async def _delete_dead(self) -> None:
        storage_id, unpaused = self.codec.table.storage_id, 0
        for reference in self._dead:
            count = reference.chunk_count + reference.directory_count
            for start in range(0, count, STEP_CHUNKS):
                if unpaused >= STEP_CHUNKS:
                    unpaused = 0
                    await self._store.let_others_run()
                keys = chunk_keys(
                    storage_id, reference.name, start, min(start + STEP_CHUNKS, count)
                )
                self._buffer.put_all(keys, [b""] * len(keys), [reference.vshard] * len(keys))
                unpaused += len(keys)

    async def _put(
        self, value: str | bytes, position: int, name: bytes, vshard: int
    ) -> ValueReference:
        self._buffer.has_chunks = True
        blocks = BlockWriter() if self._compresses(value, position) else None
        count, byte_count, widest = await self._put_chunks(value, name, vshard, 0, blocks)
        more = 0
        if isinstance(value, str) and self.codec.table.columns[position].type.base is JSONB:
            directory = object_directory(value)
            if directory and blocks is not None:
                directory = blocks.offsets() + directory
            more, _, _ = await self._put_chunks(directory, name, vshard, count, None)
        head, is_compressed = _bytes(value[:HEAD_LENGTH]), blocks is not None
        return ValueReference(
            name, vshard, count, more, byte_count, len(value), widest, head, is_compressed
        )

    def _compresses(self, value: str | bytes, position: int) -> bool:
        """Tell by a sample from its middle whether a value is to be compressed."""
        if position in self.codec.uncompressed:
            return False
        sample = _bytes(value[len(value) // 2 : len(value) // 2 + BLOCK_BYTES])
        return is_worthwhile(compress(sample), sample)

    async def _put_chunks(
        self, value: str | bytes, name: bytes, vshard: int, first: int, blocks: BlockWriter | None
    ) -> tuple[int, int, int]:
        """Buffer chunks from the number ``first`` on; returns their count.

        It also returns the value's own bytes and its ``widest``.
        """
        number, byte_count, widest, rest = first, 0, 0, b""
        for start in range(0, len(value), STEP_LENGTH):
            await self._store.let_others_run()
            part = value[start : start + STEP_LENGTH]
            if isinstance(part, str):
                widest = max(widest, widest_in(part))
            data, is_last = _bytes(part), start + STEP_LENGTH >= len(value)
            byte_count += len(data)
            data = rest + (data if blocks is None else blocks.add(data, is_last=is_last))
            end = len(data) if is_last else len(data) - len(data) % CHUNK_BYTES
            chunks = [data[at : at + CHUNK_BYTES] for at in range(0, end, CHUNK_BYTES)]
            keys = chunk_keys(self.codec.table.storage_id, name, number, number + len(chunks))
            if chunks:
                self._buffer.put_all(keys, chunks, [vshard] * len(keys))
            number, rest = number + len(chunks), data[end:]
        return number - first, byte_count, widest


def _bytes(value: str | bytes) -> bytes:
    return value.encode() if isinstance(value, str) else value


def _changed_meanwhile() -> TriggeredDataChangeViolation:
    return TriggeredDataChangeViolation(
        "tuple to be updated was already modified by an operation triggered by the current command",
        hint="Consider using an AFTER trigger instead of a BEFORE trigger to propagate "
        "changes to other rows.",
    )
