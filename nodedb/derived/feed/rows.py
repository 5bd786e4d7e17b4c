"""Decodes the stored rows of a journal, and fetches their long values."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.msgpack import Ext

from nodedb.derived.feed.events import ChangedRow
from nodedb.kv.keys import PREFIX
from nodedb.storage.codecs.long_values import MARK, NAME_BYTES
from nodedb.storage.codecs.packed_rows import plain_bytes
from nodedb.txn.encoding.table_codec import codec_of
from nodedb.txn.rows.cursors.long_reads import LongRows

if TYPE_CHECKING:
    from nodedb.derived.feed.source import JournalSource
    from nodedb.kv.group import Item
    from nodedb.runtime.waiter import Interrupts
    from sql.catalog.descriptor import Table
    from sql.types.base import Row

CHANGE_BYTES: Final = 600
"""What a change takes in memory besides its values, roughly."""
CHUNKS_AT_ONCE: Final = 256
_NUMBER_AT: Final = PREFIX.size + NAME_BYTES


class _JournalChunkScan:
    """A ``nodedb.txn.rows.cursors.long_reads.ChunkScan``."""

    def __init__(self, rows: JournalRows, keys: tuple[bytes, bytes], vshard: int) -> None:
        self._rows = rows
        self._prefix = keys[0][:_NUMBER_AT]
        self._numbers = range(*(int.from_bytes(key[_NUMBER_AT:], "big") for key in keys))
        self._vshard = vshard

    async def next_batch(self) -> list[Item]:
        """Return the next chunks, [] at the end."""
        numbers, self._numbers = self._numbers[:CHUNKS_AT_ONCE], self._numbers[CHUNKS_AT_ONCE:]
        keys = [self._prefix + number.to_bytes(4, "big") for number in numbers]
        chunks = await self._rows.source.chunks(keys, self._vshard, self._rows.interrupts)
        return list(zip(keys, chunks, strict=False))


class JournalRows:
    """Decodes rows; ``byte_count`` grows by what they take in memory."""

    def __init__(self, source: JournalSource, interrupts: Interrupts) -> None:
        self.source = source
        self.interrupts = interrupts
        self.byte_count = 0

    async def change(self, table: Table, old: bytes, new: bytes, lsn: int = 0) -> ChangedRow:
        """Return the change from one stored row to another; b"" is no row."""
        self.byte_count += CHANGE_BYTES + plain_bytes(old) + plain_bytes(new)
        if MARK not in old and MARK not in new:
            decode = codec_of(table).decode
            before, after = decode(old) if old else None, decode(new) if new else None
        else:
            fetched: dict[bytes, object] = {}
            before, after = [await self._whole(table, each, fetched) for each in (old, new)]
        return ChangedRow(table, before, after, lsn)

    async def _whole(self, table: Table, payload: bytes, known: dict[bytes, object]) -> Row | None:
        """Return a row; a value that an update has left as it was is fetched once."""
        if not payload:
            return None
        stored = codec_of(table).decode_unfetched(payload)
        names = {at: bytes(each.data) for at, each in enumerate(stored) if type(each) is Ext}
        row = [known.get(names[at], v) if at in names else v for at, v in enumerate(stored)]
        (whole,) = await LongRows(self, table, [tuple(row)], None).all()
        known.update((name, whole[at]) for at, name in names.items())
        return whole

    # As a ``nodedb.txn.rows.cursors.long_reads.ChunkSource``

    def scan_chunks(self, keys: tuple[bytes, bytes], vshard: int) -> _JournalChunkScan:
        """Scan a range of the chunks of one value."""
        return _JournalChunkScan(self, keys, vshard)

    async def let_others_run(self) -> None:
        """Pause amid a long value."""
        await self.source.pause(self.interrupts)

    def ensure_memory(self, byte_count: int) -> None:
        """Raise OutOfMemory (53200) unless the node has memory for a value."""
        self.byte_count += byte_count
        self.source.transactions.memory.ensure(byte_count)
