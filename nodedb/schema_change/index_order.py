"""The rows of a stretch of a table, in the order of the index that is being built.

Entries that come in the order of the rows lie all over the index: each commit of the engine then
writes most of its pages again. So the backfill first reads as many rows as it has memory for, and
sorts their keys. That decides the order alone: each row is still locked, and looked at again, when
its entry is made (``nodedb.schema_change.backfill``).
"""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING, Final

from nodedb.memory import STEP_BYTES
from nodedb.storage.long_values import HasLongValues
from nodedb.txn.scan import BATCH_BYTES
from nodedb.txn.sliced_sort import in_sorted_pieces, untracked

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.memory import NodeMemory
    from nodedb.txn.store import StatementStore
    from nodedb.txn.table_codec import IndexCodec, TableCodec

STRETCH_BYTES_MAX: Final = 256 << 20
STRETCH_SHARE: Final = 16
"""At most one part in so many of the node's memory is for one stretch."""
_ROW_BYTES: Final = 64
"""What a row takes here besides its two keys."""
_LENGTH_BYTES: Final = 4


class OrderedStretch:
    """Rows from a key on. ``position`` is the key behind those read, None at the table's end."""

    def __init__(
        self, codec: TableCodec, index: IndexCodec, position: bytes, memory: NodeMemory
    ) -> None:
        self.position: bytes | None = position
        self.row_count = 0
        self._codec = codec
        self._index = index
        self._memory = memory
        self._bytes_left = min(STRETCH_BYTES_MAX, memory.limit_bytes // STRETCH_SHARE)
        self._widest = 1
        self._read: list[tuple[bytes, ...]] = []
        """For each row: its entry's key, its own key, and the length of that."""

    async def read_some(self, store: StatementStore, limit: int) -> bool:
        """Read up to so many rows more; False when the stretch is complete."""
        assert self.position is not None
        codec, index = self._codec, self._index
        start, end = codec.rows.whole()
        scan = store.scan_keys([(max(start, self.position), end)], limit=limit)
        items = await scan.next_batch()
        self.position = None if scan.is_done else items[-1][0] + b"\0"
        if not items:
            return False
        payloads = [payload for _, payload in items]
        try:
            rows = codec.batch_decoder(frozenset(index.positions))(payloads, 0)
        except HasLongValues as long:
            rows = await store.fetching(codec.table, long.rows).all()
        entries = index.entries.keys_of(rows, index.positions)
        read = [
            entry + key + len(key).to_bytes(_LENGTH_BYTES, "big")
            for entry, (key, _) in zip(entries, items, strict=True)
        ]
        self._read.append(untracked(read))
        self.row_count += len(read)
        self._widest = max(self._widest, sum(map(len, payloads)) // len(read))
        self._bytes_left -= sum(map(len, read)) + _ROW_BYTES * len(read)
        return (
            self.position is not None and self._bytes_left > 0 and self._memory.has_room(STEP_BYTES)
        )

    def batches(self, limit: int) -> Iterator[list[bytes]]:
        """Yield the rows' keys, up to so many at a time, and none for each step of sorting."""
        limit = max(1, min(limit, BATCH_BYTES // self._widest))
        for piece in in_sorted_pieces(self._taken()):
            yield []
            keys = (
                each[-_LENGTH_BYTES - int.from_bytes(each[-_LENGTH_BYTES:], "big") : -_LENGTH_BYTES]
                for each in piece
            )
            while batch := list(islice(keys, limit)):
                yield batch

    def _taken(self) -> Iterator[bytes]:
        self._read.reverse()
        while self._read:
            yield from self._read.pop()
