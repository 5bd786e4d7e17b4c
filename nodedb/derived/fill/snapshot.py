"""A table at one timestamp, which is kept readable for as long as a fill needs it."""

from __future__ import annotations

from contextlib import closing
from functools import partial
from typing import TYPE_CHECKING, Final, Self

from nodedb.derived.fill.batches import BATCH_BYTES, BATCH_KEYS
from nodedb.storage.codecs.long_values import HasLongValues
from nodedb.txn.rows.writes.long_writes import references_in

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Sequence

    from nodedb.derived.fill.batches import FillBatches
    from nodedb.kv.group import Item
    from nodedb.txn.rows.cursors.routed_keys import ShardedKey
    from nodedb.txn.rows.cursors.scan import BufferedScan
    from nodedb.txn.rows.store import StatementStore
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import Table
    from sql.types.base import Row

READ_ROWS: Final = 1024
"""So many rows are asked for at a time."""
SMALL_BYTES: Final = 128 << 10
"""A table up to this size is rewritten in a moment, and needs no more space than a statement."""
RENEWAL_SECONDS: Final = 0.5


async def stored_rows(store: StatementStore, places: Sequence[ShardedKey]) -> list[Item]:
    """Return the rows that some keys have."""
    keys = [key for key, _ in places]
    found, skipped = await store.read_at(keys, [vshard for _, vshard in places])
    pairs = zip(keys, found, strict=True)
    return [(key, value[skipped:]) for key, value in pairs if value and len(value) > skipped]


async def is_large(batches: FillBatches) -> bool:
    """Tell whether a table's rows take more than ``SMALL_BYTES``."""
    return await first_bytes(batches) > SMALL_BYTES


async def first_bytes(batches: FillBatches) -> int:
    """Return the bytes of a table's rows, but stop reading once they exceed ``SMALL_BYTES``."""
    byte_count = 0
    with closing(await HeldSnapshot.take(batches, batches.table)) as snapshot:
        scan = SnapshotScan(snapshot)
        while byte_count <= SMALL_BYTES and (items := await scan.next_items()):
            for key, payload in items:
                outside = sum(each.byte_count for each in references_in(payload).values())
                byte_count += len(key) + len(payload) + outside
    return byte_count


class HeldSnapshot:
    """Its reads outlast changes of leaders, and ``max_snapshot_age``. It has to be closed."""

    def __init__(self, batches: FillBatches, table: Table, transaction: Transaction) -> None:
        transaction.is_snapshot = True
        self.batches = batches
        self.table = table
        self.store = batches.manager.statement_store(transaction)
        self.codec = self.store.codec_of(table)
        self._renew()

    @classmethod
    async def take(cls, batches: FillBatches, table: Table) -> Self:
        """Return one that has all commits so far."""
        return cls(batches, table, await batches.repeating(batches.begin))

    def _renew(self) -> None:
        manager = self.batches.manager
        self.store.transaction.began = manager.clock.monotonic()
        self._timer = manager.timers.later(RENEWAL_SECONDS, self._renew)

    def close(self) -> None:
        """Let garbage collection pass its timestamp."""
        self._timer.cancel()
        self.store.transaction.is_active = False  # So it does not count as rolled back.
        self.batches.manager.rollback(self.store.transaction)

    async def present(self, places: Sequence[ShardedKey]) -> list[Item]:
        """Return the stored rows that some keys have."""
        if not places:
            return []
        return await self.batches.repeating(partial(stored_rows, self.store, places))

    async def decoded(
        self, items: list[Item], columns: frozenset[int] | None = None
    ) -> AsyncIterator[tuple[list[bytes], list[Row]]]:
        """Yield keys with their rows, in portions whose long values fit into memory."""
        if not items:
            return
        keys = [key for key, _ in items]
        try:
            rows = self.codec.batch_decoder(columns)([payload for _, payload in items], 0)
        except HasLongValues as long:
            rows = list(long.rows)
        else:
            yield keys, rows
            return
        while rows:
            whole = await self.batches.repeating(partial(self._fetch_first, rows))
            yield keys[: len(whole)], whole
            del keys[: len(whole)], rows[: len(whole)]

    async def _fetch_first(self, rows: list[Row]) -> list[Row]:
        return await self.store.fetching(self.table, rows).next_batch()


class SnapshotScan:
    """All stored rows of a snapshot, in the order of their keys."""

    def __init__(self, snapshot: HeldSnapshot) -> None:
        self._snapshot = snapshot
        self._start, self._end = snapshot.codec.rows.whole()
        self._scan: BufferedScan | None = None

    async def next_items(self) -> list[Item]:
        """Return the next rows, or none at the end."""
        batches = self._snapshot.batches
        items: list[Item] = []
        byte_count = 0
        # Another process answers with few rows, and a commit for each answer would cost most.
        while some := await batches.repeating(self._read):
            await batches.owner.checkpoint()
            items += some
            byte_count += sum([len(payload) for _, payload in some])
            if len(items) + len(some) > BATCH_KEYS or 2 * byte_count > BATCH_BYTES:
                break
        return items

    async def _read(self) -> list[Item]:
        scan, self._scan = self._scan, None  # One that fails may have passed some rows.
        if scan is None:
            scan = self._snapshot.store.scan_keys([(self._start, self._end)], limit=READ_ROWS)
        if items := await scan.next_batch():
            self._start = items[-1][0] + b"\0"
        self._scan = scan
        return items
