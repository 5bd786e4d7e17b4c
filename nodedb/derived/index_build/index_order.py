"""The rows of a stretch of a table, in the order of the index that is being built.

Entries that come in the order of the rows lie all over the index: each commit of the engine then
writes most of its pages again. So the backfill first reads as many rows as it has memory for, and
sorts their entries. Each row is still locked and read again when its entry is written
(``nodedb.derived.index_build.backfill``).
"""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final

from nodedb.runtime.memory import STEP_BYTES
from nodedb.storage.long_values import HasLongValues
from nodedb.txn.buffer.sliced_sort import in_sorted_chunks, untracked
from nodedb.txn.rows.scan import BATCH_BYTES

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.runtime.memory import NodeMemory
    from nodedb.txn.encoding.table_codec import IndexCodec, TableCodec
    from nodedb.txn.rows.routed_keys import ShardedKey
    from nodedb.txn.rows.store import StatementStore

STRETCH_BYTES_MAX: Final = 256 << 20
STRETCH_SHARE: Final = 16
"""At most one part in so many of the node's memory is for one stretch."""
_ROW_BYTES: Final = 48
"""What a row takes here besides its bytes."""
_TAIL: Final = struct.Struct(">IH")
"""Behind an entry's key and its row's key: where the first ends, and the row's vshard."""


class OrderedStretch:
    """Rows from a key on. ``position`` is the key behind those read, None at the table's end."""

    def __init__(
        self,
        codec: TableCodec,
        index: IndexCodec,
        position: bytes,
        memory: NodeMemory,
    ) -> None:
        self.position: bytes | None = position
        self.row_count = 0
        self._codec = codec
        self._index = index
        self._memory = memory
        self._bytes_left = min(STRETCH_BYTES_MAX, memory.limit_bytes // STRETCH_SHARE)
        self._widest = 1
        self._read: list[tuple[bytes, ...]] = []

    async def read_some(self, store: StatementStore, limit: int) -> bool:
        """Read up to so many rows more; False when the stretch is complete. It may be retried."""
        if self.position is None:
            return False
        codec, index = store.codec_of(self._codec.table), self._index
        start, end = codec.rows.whole()
        scan = store.scan_keys([(max(start, self.position), end)], limit=limit)
        items = await scan.next_batch()
        if not items:
            self.position = None
            return False
        keys, payloads = [key for key, _ in items], [payload for _, payload in items]
        try:
            rows = codec.batch_decoder(frozenset(index.positions))(payloads, 0)
        except HasLongValues as long:
            rows = await store.fetching(codec.table, long.rows).all()
        self.position = None if scan.is_done else keys[-1] + b"\0"
        entries, vshards = (
            index.entries.keys_of(rows, index.positions),
            codec.vshards_of(keys, rows),
        )
        read = [
            b"".join((entry, key, _TAIL.pack(len(entry), vshard)))
            for entry, key, vshard in zip(entries, keys, vshards, strict=True)
        ]
        self._read.append(untracked(read))
        self.row_count += len(read)
        self._widest = max(self._widest, sum(map(len, payloads)) // len(read))
        self._bytes_left -= sum(map(len, read)) + _ROW_BYTES * len(read)
        return (
            self.position is not None and self._bytes_left > 0 and self._memory.has_room(STEP_BYTES)
        )

    def batches(self, limit: int) -> Iterator[list[ShardedKey] | None]:
        """Yield up to so many rows at a time, and None for each step of sorting."""
        limit = max(1, min(limit, BATCH_BYTES // self._widest))
        for chunk in in_sorted_chunks(self._taken()):
            yield None
            for start in range(0, len(chunk), limit):
                yield list(map(_row_of, chunk[start : start + limit]))

    def _taken(self) -> Iterator[bytes]:
        self._read.reverse()
        while self._read:
            yield from self._read.pop()


def _row_of(read: bytes) -> ShardedKey:
    start, vshard = _TAIL.unpack_from(read, -_TAIL.size)
    return read[start : -_TAIL.size], vshard
