"""Verifies a table's secondary indexes against its rows, in many short transactions.

The first pass adds up, in buckets, the hashes of the entries that the rows call for, and subtracts
those of the entries that are stored. A bucket that ends at zero is right. The others hold a fault,
or a row that was written meanwhile. For these, the second pass compares each row with its entries,
and each entry with its row, at one snapshot. So no snapshot or lock is held for longer than a
batch, and a table that is right and at rest costs one scan and no look-up.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec
from msgspec.msgpack import Ext

from nodedb.derived.checks.findings import CheckFinding
from nodedb.derived.checks.pace import TOO_SLOW
from nodedb.derived.checks.verdict import named, qualified
from nodedb.kv.keys import vshard_of_key
from nodedb.kv.locks.table import ACCESS_SHARE, ROW_EXCLUSIVE
from nodedb.runtime.errors import DamagedValue
from nodedb.storage.long_values import MARK
from nodedb.txn.encoding.table_codec import codec_of, index_values
from nodedb.txn.encoding.token_entries import has_vshard_in_pointer
from nodedb.txn.giving_way import GaveWay, giving_way
from sql.errors import CannotConnectNow, SqlError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator

    from nodedb.derived.checks.pace import CheckPace
    from nodedb.kv.group import Item
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.txn.encoding.table_codec import IndexCodec, TableCodec
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.rows.store import StatementStore
    from sql.catalog.descriptor import Table
    from sql.executor.store import TableAccess
    from sql.types.base import Row

    _Visit = Callable[["_Batch", list[Item]], Awaitable[int]]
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


class _Batch(NamedTuple):
    """One transaction's view of the table, and when its time is up."""

    store: StatementStore
    codec: TableCodec
    makers: dict[int, object]
    indexes: list[IndexCodec]
    deadline: float


class _Entry(NamedTuple):
    """An entry that a row calls for."""

    index_id: int
    key: bytes
    pointer: bytes
    vshard: int
    row_key: bytes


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
            batch = _Batch(store, codec, dict(access.makers), indexes, deadline)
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

    async def _add_rows(self, batch: _Batch, items: list[Item]) -> int:
        entries, count = await self._entries_of_some(batch, items)
        for index_id, key, pointer, _, _ in entries:
            if (sums := self._sums.get(index_id)) is not None:
                sums[hash(key) & BUCKET_MASK] += hash((key, pointer))
        return count

    async def _subtract_entries(self, batch: _Batch, items: list[Item]) -> int:
        sums = self._sums[batch.indexes[0].index_id]
        for item in items:
            sums[hash(item[0]) & BUCKET_MASK] -= hash((item[0], item[1]))
        self.entry_count += len(items)
        return len(items)

    # The second pass

    def _is_suspect(self, index_id: int, key: bytes) -> bool:
        return index_id in self._sums and self._sums[index_id][hash(key) & BUCKET_MASK] != 0

    async def _find_missing(self, batch: _Batch, items: list[Item]) -> int:
        entries, count = await self._entries_of_some(batch, items)
        entries = [each for each in entries if self._is_suspect(each.index_id, each.key)]
        pointers = await _read(batch, [(each.key, each.vshard) for each in entries])
        for entry, pointer in zip(entries, pointers, strict=True):
            index = batch.codec.index_by_id[entry.index_id]
            place = None if pointer is None else _row_place(batch.codec, index, pointer)
            if place is None or place[0] != entry.row_key:
                self._missing[entry.index_id] += 1
        return count

    async def _find_superfluous(self, batch: _Batch, items: list[Item]) -> int:
        (index,) = batch.indexes
        places = {
            key: _row_place(batch.codec, index, pointer)
            for key, pointer in items
            if self._is_suspect(index.index_id, key)
        }
        wanted = list({place for place in places.values() if place is not None})
        payloads = dict(zip(wanted, await _read(batch, wanted), strict=True))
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

    async def _entries_of_some(self, batch: _Batch, items: list[Item]) -> tuple[list[_Entry], int]:
        """Return the entries of the first rows, and how many rows there was time for."""
        entries: list[_Entry] = []
        for count, (key, payload) in enumerate(items, 1):
            entries += await self._entries_of(batch, key, payload)
            if self._pace.now() > batch.deadline:
                return entries, count
        return entries, len(items)

    async def _entries_of(self, batch: _Batch, row_key: bytes, payload: bytes) -> list[_Entry]:
        """Return a row's entries. An index whose expressions fail is not checked further."""
        codec, entries = batch.codec, []
        row = codec.decode_unfetched(payload)
        if MARK in payload and any(_needs_long_values(index, row) for index in batch.indexes):
            (row,) = await batch.store.fetching(codec.table, [row]).all()
        for index in batch.indexes:
            try:
                if index.index_id in self._sums:
                    entries += _entries_in(batch, index, row_key, row)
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


def _needs_long_values(index: IndexCodec, row: Row) -> bool:
    return Ext in map(type, row if index.columns is None else index.columns(row))


def _entries_in(batch: _Batch, index: IndexCodec, row_key: bytes, row: Row) -> list[_Entry]:
    codec, values = batch.codec, index_values(index, batch.makers, row)
    if values is None:
        return []
    clustering = codec.clustering_of(row)
    vshard = codec.vshard(row_key, clustering)
    if index.tokens is not None:
        pointer, keys = index.tokens.pointer(row_key, vshard), index.tokens.keys(values, row_key)
        return [_Entry(index.index_id, key, pointer, vshard, row_key) for key in keys]
    key, is_alone = index.entry_key(values, clustering)
    if is_alone or (index.is_deferrable and index.shared_key(values) is not None):
        vshard = codec.entry_vshard(
            index, key if is_alone else index.shared_key(values), clustering
        )
    return [_Entry(index.index_id, key, codec.encode_clustering(clustering), vshard, row_key)]


def _row_place(codec: TableCodec, index: IndexCodec, pointer: bytes) -> tuple[bytes, int] | None:
    """Return the key and the vshard of the row that an entry points to; None for nonsense."""
    if index.tokens is None:
        try:
            clustering = codec.decode_clustering(pointer)
            key = codec.rows.key(clustering)
        except (msgspec.MsgspecError, ValueError, TypeError, LookupError, OverflowError):
            return None
        return key, codec.vshard(key, clustering)
    if has_vshard_in_pointer(codec.table):
        return codec.rows.prefix + pointer[:-2], int.from_bytes(pointer[-2:], "big")
    key = codec.rows.prefix + pointer
    return key, vshard_of_key(key, codec.home)


async def _read(batch: _Batch, places: list[tuple[bytes, int]]) -> list[bytes | None]:
    """Return the payloads of some keys, each given with its vshard."""
    if not places:
        return []
    keys, vshards = [key for key, _ in places], [vshard for _, vshard in places]
    values, skipped = await batch.store.read_at(keys, vshards)
    return [None if value is None else value[skipped:] for value in values]
