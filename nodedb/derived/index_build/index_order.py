"""The rows of a stretch of a table, in the order of the index that is being built.

Entries that come in the order of the rows lie all over the index: each commit of the engine then
writes most of its pages again. So the backfill first reads as many rows as it has memory for, and
sorts their entries. Each row is still locked when its entry is written, and looked at again unless
nothing was written to the table meanwhile (``nodedb.derived.index_build.backfill``).
"""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.kv.keys import vshards_of_keys
from nodedb.runtime.memory import STEP_BYTES
from nodedb.storage.long_values import HasLongValues
from nodedb.txn.buffer.large_buffer import KeyBatch
from nodedb.txn.buffer.sliced_sort import in_sorted_chunks, untracked
from nodedb.txn.rows.scan import BATCH_BYTES

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.kv.group import DataGroup
    from nodedb.runtime.memory import NodeMemory
    from nodedb.txn.encoding.table_codec import IndexCodec, TableCodec
    from nodedb.txn.rows.store import StatementStore

STRETCH_BYTES_MAX: Final = 256 << 20
STRETCH_SHARE: Final = 16
"""At most one part in so many of the node's memory is for one stretch."""
_ROW_BYTES: Final = 48
"""What a row takes here besides its bytes."""
_TAIL: Final = struct.Struct(">IIHH")
"""Behind an entry's key, its row's key and its payload: where the first two end, both vshards."""


class OrderedRows(NamedTuple):
    """The keys and vshards of some rows, and their entries when their stretch was read."""

    keys: list[bytes]
    vshards: list[int]
    entries: KeyBatch


class OrderedStretch:
    """Rows from a key on. ``position`` is the key behind those read, None at the table's end.

    ``group`` is the one that has all rows, if its log orders the commits. Only then can the stretch
    tell that nothing was written meanwhile. It has to be closed.
    """

    def __init__(
        self,
        group: DataGroup | None,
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
        self._changes = None if group is None else group.changes
        self._is_in_doubt = index.is_deferrable
        if group is not None:
            self._owns_log = codec.rows.prefix not in group.changes.logs
            _, self._place = group.changes.read(codec.rows.prefix, None)
            # A commit amid its slices has written rows that neither the log nor a reader is shown.
            self._is_in_doubt |= bool(group.unseen_timestamp)

    def are_entries_right(self) -> bool:
        """Tell whether the entries that were read are those of the rows as they are now."""
        if self._changes is None or self._is_in_doubt:
            return False
        return self._changes.ends_at(self._codec.rows.prefix, self._place)

    def close(self) -> None:
        """Have the table's writers note their keys no longer."""
        if self._changes is not None and self._owns_log:
            self._changes.end(self._codec.rows.prefix)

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
        entries = index.keys_of(rows)
        if entries is None:  # Some are unique and some are not: these tell the order alone.
            entries, self._is_in_doubt = index.entries.keys_of(rows, index.positions), True
        of_rows = codec.vshards_of(keys, rows)
        vshards = vshards_of_keys(entries, codec.home) if index.is_unique else of_rows
        pointers, tail = codec.pointers_of(rows), _TAIL.pack
        read = [
            b"".join((entry, key, pointer, tail(len(entry), len(entry) + len(key), vshard, own)))
            for entry, key, pointer, vshard, own in zip(
                entries, keys, pointers, vshards, of_rows, strict=True
            )
        ]
        self._read.append(untracked(read))
        self.row_count += len(read)
        self._widest = max(self._widest, sum(map(len, payloads)) // len(read))
        self._bytes_left -= sum(map(len, read)) + _ROW_BYTES * len(read)
        return (
            self.position is not None and self._bytes_left > 0 and self._memory.has_room(STEP_BYTES)
        )

    def batches(self, limit: int) -> Iterator[OrderedRows | None]:
        """Yield up to so many rows at a time, and None for each step of sorting."""
        limit = max(1, min(limit, BATCH_BYTES // self._widest))
        for chunk in in_sorted_chunks(self._taken()):
            yield None
            for start in range(0, len(chunk), limit):
                yield _taken_apart(chunk[start : start + limit])

    def _taken(self) -> Iterator[bytes]:
        self._read.reverse()
        while self._read:
            yield from self._read.pop()


def _taken_apart(read: list[bytes]) -> OrderedRows:
    keys: list[bytes] = []
    entries: list[bytes] = []
    pointers: list[bytes] = []
    vshards: list[int] = []
    of_rows: list[int] = []
    unpack, tail = _TAIL.unpack_from, -_TAIL.size
    for each in read:
        entry_end, key_end, vshard, own = unpack(each, tail)
        entries.append(each[:entry_end])
        keys.append(each[entry_end:key_end])
        pointers.append(each[key_end:tail])
        vshards.append(vshard)
        of_rows.append(own)
    return OrderedRows(keys, of_rows, KeyBatch(entries, pointers, vshards))
