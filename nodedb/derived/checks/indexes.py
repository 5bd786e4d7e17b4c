"""Verifies a table's secondary indexes against its rows, in many short transactions.

The first pass adds up, in buckets, the hashes of the entries that the rows call for, and subtracts
those of the entries that are stored. A bucket that ends at zero is right. The others hold a fault,
or a row that was written meanwhile. For these, the second pass compares each row with its entries,
and each entry with its row, at one snapshot. So no snapshot or lock is held for longer than a
batch, and a table that is right and at rest costs one scan and no look-up.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from nodedb.derived.checks.entries import (
    CheckBatch,
    ExpectedEntry,
    entries_in,
    missing_among,
    read_places,
    row_for_entries,
    row_place,
)
from nodedb.derived.checks.findings import CheckFinding
from nodedb.derived.checks.pace import TOO_SLOW
from nodedb.derived.checks.verdict import named, qualified
from nodedb.kv.locks.table import ACCESS_SHARE, ROW_EXCLUSIVE
from nodedb.runtime.errors import DamagedValue
from nodedb.txn.encoding.table_codec import codec_of
from nodedb.txn.giving_way import GaveWay, giving_way
from sql.errors import CannotConnectNow, SqlError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator

    from nodedb.derived.checks.pace import CheckPace
    from nodedb.kv.group import Item
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.txn.manager import TransactionManager
    from sql.catalog.descriptor import Table
    from sql.executor.store import TableAccess

    _Visit = Callable[[CheckBatch, list[Item]], Awaitable[int]]
    """Handles the first items of a batch, and returns how many: at least one."""

BATCH_KEYS: Final = 512
BATCH_SECONDS: Final = 0.005
BUCKET_MASK: Final = (1 << 14) - 1
RETRY_SECONDS: Final = 0.1
_PASSING: Final = ("40", "72000", CannotConnectNow.sqlstate)
"""Errors after which a batch is tried again."""
_OPERATORS: Final = "57"
"""The class of the errors that cancel a statement."""


def checked_indexes(table: Table) -> list[int]:
    """Return the ids of the indexes that queries may use, if the table stores rows for good."""
    if table.temporary_session or table.partitioning is not None or table.foreign is not None:
        return []
    return [index.index_id for index in codec_of(table).indexes if index.is_public]


class TableCheck:
    """Checks one table. ``access_of`` compiles its expressions with the rights of its owner.

    An index that is dropped or rebuilt meanwhile is not checked further.
    """

    def __init__(
        self,
        table: Table,
        transactions: TransactionManager,
        metadata: MetadataState,
        access_of: Callable[[Table], TableAccess],
        pace: CheckPace,
        process_id: int,
    ) -> None:
        self.entry_count = 0
        self._table = table
        self._transactions = transactions
        self._metadata = metadata
        self._access_of = access_of
        self._access: TableAccess | None = None
        self._pace = pace
        self._process_id = process_id
        self._sums: dict[int, Counter[int]] = {each: Counter() for each in checked_indexes(table)}
        """The buckets of each index that is still being checked."""
        self._missing: Counter[int] = Counter()
        self._superfluous: Counter[int] = Counter()
        self._failures: dict[int, str] = {}

    async def run(self) -> list[CheckFinding]:
        """Return what is wrong. Raises what interrupts the pace."""
        try:
            await self._walk(None, self._add_rows, ACCESS_SHARE)
            for index_id in list(self._sums):
                await self._walk(index_id, self._subtract_entries, ACCESS_SHARE)
            self._sums = {each: sums for each, sums in self._sums.items() if any(sums.values())}
            # This lock also waits for a CREATE INDEX whose entries appear after its definition.
            await self._walk(None, self._find_missing, ROW_EXCLUSIVE)
            for index_id in list(self._sums):
                await self._walk(index_id, self._find_superfluous, ROW_EXCLUSIVE)
        except GaveWay as error:
            self._failures |= dict.fromkeys(self._sums, error.message)
        except (SqlError, DamagedValue) as error:
            self._failures |= dict.fromkeys(self._sums, _reason(error))
        return list(self._findings())

    def _findings(self) -> Iterator[CheckFinding]:
        catalog, table = self._metadata.catalog, self._table
        for index in table.indexes:
            name = named(catalog, table, index.name)
            missing, superfluous = self._missing[index.index_id], self._superfluous[index.index_id]
            if missing or superfluous:
                detail = f"{name} has {missing} missing and {superfluous} superfluous entries"
                cure = f"REINDEX INDEX {qualified(catalog, table, index.name)}"
                action = f"Run {cure} in that database, then CHECK CLUSTER INDEXES."
                yield CheckFinding("wrong index", 0, detail, action)
            elif (reason := self._failures.get(index.index_id)) is not None:
                yield CheckFinding("unchecked", 0, f"{name} was not checked: {reason}")

    # Batches

    async def _walk(self, index_id: int | None, visit: _Visit, lock_mode: int) -> None:
        """Visit all entries of an index, or with None all rows."""
        start, limit = b"", BATCH_KEYS
        deadline = self._pace.now() + self._pace.patience_seconds
        while self._sums if index_id is None else index_id in self._sums:
            began = self._pace.now()
            try:
                done = await self._step(index_id, visit, lock_mode, start, limit)
            except SqlError as error:
                is_passing = isinstance(error, GaveWay) or error.sqlstate.startswith(_PASSING)
                if not is_passing or self._pace.now() > deadline:
                    raise
                await self._pace.pause(RETRY_SECONDS)
                continue
            await self._pace.rest_after(self._pace.now() - began)
            if not done:
                return
            start, limit = done[-1][0] + b"\0", min(2 * len(done), BATCH_KEYS)
            deadline = self._pace.now() + self._pace.patience_seconds

    async def _step(
        self, index_id: int | None, visit: _Visit, lock_mode: int, start: bytes, limit: int
    ) -> list[Item]:
        """Visit one batch in a transaction of its own; returns the items, none at the end."""
        manager, interrupts = self._transactions, self._pace.interrupts
        transaction = manager.begin(self._process_id, interrupts)
        try:
            await manager.table_locks.take(transaction, self._table.id, lock_mode)
            await manager.catch_up(interrupts)
            access = self._current_access()
            if access is None or not (index_id is None or index_id in self._sums):
                return []
            store = manager.statement_store(transaction)
            codec = store.codec_of(access.table)
            indexes = [codec.index_by_id[each] for each in self._sums if index_id in (None, each)]
            first, end = (codec.rows if index_id is None else indexes[0].entries).whole()
            items = await store.scan_keys([(max(start, first), end)], limit=limit).next_batch()
            deadline = self._pace.now() + BATCH_SECONDS
            batch = CheckBatch(store, codec, dict(access.makers), indexes, deadline)
            # A user's function may never return.
            with self._pace.impatiently(), giving_way(manager, interrupts):
                return items and items[: await visit(batch, items)]
        finally:
            manager.rollback(transaction)

    def _current_access(self) -> TableAccess | None:
        """Follow the table's definition. Returns None if no index is left to check."""
        table = self._metadata.catalog.table(self._table.id)
        if table is None or table.storage_id != self._table.storage_id:
            self._sums.clear()
        elif self._access is None or self._access.table is not table:
            self._sums = {i: self._sums[i] for i in checked_indexes(table) if i in self._sums}
            self._access = self._access_of(table)
        return self._access if self._sums else None

    # The first pass

    async def _add_rows(self, batch: CheckBatch, items: list[Item]) -> int:
        entries, count = await self._entries_of_some(batch, items)
        for index_id, key, pointer, _, _ in entries:
            if (sums := self._sums.get(index_id)) is not None:
                sums[hash(key) & BUCKET_MASK] += hash((key, pointer))
        return count

    async def _subtract_entries(self, batch: CheckBatch, items: list[Item]) -> int:
        sums = self._sums[batch.indexes[0].index_id]
        for item in items:
            sums[hash(item[0]) & BUCKET_MASK] -= hash((item[0], item[1]))
        self.entry_count += len(items)
        return len(items)

    # The second pass

    def _is_suspect(self, index_id: int, key: bytes) -> bool:
        return index_id in self._sums and self._sums[index_id][hash(key) & BUCKET_MASK] != 0

    async def _find_missing(self, batch: CheckBatch, items: list[Item]) -> int:
        entries, count = await self._entries_of_some(batch, items)
        entries = [each for each in entries if self._is_suspect(each.index_id, each.key)]
        self._missing.update(each.index_id for each in await missing_among(batch, entries))
        return count

    async def _find_superfluous(self, batch: CheckBatch, items: list[Item]) -> int:
        (index,) = batch.indexes
        places = {
            key: row_place(batch.codec, index, pointer)
            for key, pointer in items
            if self._is_suspect(index.index_id, key)
        }
        wanted = list({place for place in places.values() if place is not None})
        payloads = dict(zip(wanted, await read_places(batch, wanted), strict=True))
        deadline, count, wrong_count = self._pace.now() + BATCH_SECONDS, 0, 0
        for key, _ in items:
            count += 1
            if key not in places:
                continue
            place = places[key]
            payload = None if place is None else payloads[place]
            if place is None or payload is None:
                wrong_count += 1
                continue
            entries = await self._entries_of(batch, place[0], payload)
            if index.index_id not in self._sums:
                break
            wrong_count += all(entry.key != key for entry in entries)
            if self._pace.now() > deadline:
                break
        self._superfluous[index.index_id] += wrong_count
        return count

    # The entries that rows call for

    async def _entries_of_some(
        self, batch: CheckBatch, items: list[Item]
    ) -> tuple[list[ExpectedEntry], int]:
        """Return the entries of the first rows, and how many rows there was time for."""
        entries: list[ExpectedEntry] = []
        for count, (key, payload) in enumerate(items, 1):
            entries += await self._entries_of(batch, key, payload)
            if self._pace.now() > batch.deadline:
                return entries, count
        return entries, len(items)

    async def _entries_of(
        self, batch: CheckBatch, row_key: bytes, payload: bytes
    ) -> list[ExpectedEntry]:
        """Return a row's entries. An index whose expressions fail is not checked further."""
        row, entries = await row_for_entries(batch, payload), []
        for index in batch.indexes:
            try:
                if index.index_id in self._sums:
                    entries += entries_in(batch, index, row_key, row)
            except SqlError as error:
                self._failures[index.index_id] = _reason(error)
                del self._sums[index.index_id]
        return entries


def _reason(error: SqlError | DamagedValue) -> str:
    """Return why an index cannot be checked. Raises the error if it cancels the whole check."""
    if not isinstance(error, SqlError):
        return str(error)
    is_raised_by_user = error.routine == "exec_stmt_raise"
    is_cancel = error.sqlstate.startswith(_OPERATORS) and not isinstance(error, CannotConnectNow)
    if is_cancel and not is_raised_by_user and error.message != TOO_SLOW:
        raise error
    return f"{error.message}. {error.hint}" if error.hint else error.message
