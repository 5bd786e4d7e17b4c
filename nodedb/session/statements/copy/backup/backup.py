"""``COPY nodedb_internal.backup TO STDOUT``: the whole cluster as of one timestamp.

Catalog, sequences and snapshot are taken in one event-loop iteration, with every table locked
ACCESS SHARE: so nobody is amid a change that replaces or removes rows, and what the catalog says is
what the rows are. Each table is unlocked once its rows have been sent; until then DDL that needs it
for itself waits. Sessions that only read and write rows do not notice.

It also waits for online rewrites. Neither the backup nor the log after it would have the rows that
they have filled so far (PROTOCOL rule 139).

As a statement under READ COMMITTED it keeps its snapshot however long it takes.

Source: nodedb's own; docs/adr/0027.
"""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING, Final

from cluster.metadata.settings import SETTINGS
from nodedb.backup.catalog.restored_catalog import staged_tables
from nodedb.backup.catalog.saved import LogBase, SequenceValue, encode_saved, kept, withheld
from nodedb.backup.catalog.versions import saved_version
from nodedb.backup.status import BACKUP_PROGRESS, RESTORE_PROGRESS
from nodedb.backup.stream import (
    FORMAT_VERSION,
    BackupMessage,
    End,
    Header,
    TableEnd,
    TableName,
    TableRows,
    encode,
    join_rows,
)
from nodedb.kv.keys import TRANSACTION_STORAGE_ID
from nodedb.kv.locks.table import ACCESS_SHARE, SHARE_UPDATE_EXCLUSIVE
from nodedb.session.context.api import Result
from nodedb.session.context.progress import begin_progress
from nodedb.session.context.system_defaults import written_defaults
from nodedb.session.execution import admission, serving
from nodedb.session.statements.copy.backup.boundary import (
    archived_lines,
    reserved,
    settle,
)
from nodedb.session.statements.copy.backup.restored_rows import with_other_ids
from nodedb.storage.codecs.stamps import STAMP_MARK, unstamped
from nodedb.txn.global_locks.message import CATALOG_COMMIT
from nodedb.txn.locking.table_locks import Taken
from nodedb.txn.rows.store import StatementStore
from sql.catalog.descriptor import Database, Schema, Sequence, Table
from sql.errors import ActiveSqlTransaction, InsufficientPrivilege
from sql.release import RELEASE

if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any

    from cluster.metadata.data import ClusterData
    from nodedb.session.context.context import SessionContext
    from nodedb.txn.rows.cursors.scan import StoredScan
    from sql.catalog.snapshot import CatalogSnapshot

BACKUP: Final = "backup"
RESTORE: Final = "restore"
_PAUSE_SECONDS: Final = 0.005


def require_alone(session: SessionContext, what: str) -> None:
    """Refuse all but superusers (42501), and a transaction that has begun before (25001)."""
    if not session.catalog().is_superuser:
        raise InsufficientPrivilege(f"must be superuser to {what} a cluster")
    if session.block.state == "open" or session.block.is_touched or session.settings.is_snapshot:
        raise ActiveSqlTransaction(f"a {what} must be a READ COMMITTED transaction of its own")


async def send_backup(session: SessionContext) -> Result:
    """Begin to send a backup."""
    require_alone(session, BACKUP)
    snapshot, now = await _lock_all(session)
    catalog = kept(snapshot)
    transaction = session.block.transaction
    assert transaction is not None
    manager = session.node.transactions
    change_count = session.node.metadata.change_count
    await manager.catch_up(session.interrupts)
    store = manager.statement_store(transaction)
    had_lock = manager.table_locks.release(transaction, CATALOG_COMMIT, ACCESS_SHARE)
    if now:
        await settle(session, now)
        store = StatementStore(manager, transaction, now, transaction.buffer.command)
    for table in snapshot.all(Table):
        if manager.locks.holds(transaction, table.id, SHARE_UPDATE_EXCLUSIVE):
            manager.table_locks.release(transaction, table.id, SHARE_UPDATE_EXCLUSIVE)
    base = None
    if lines := archived_lines(session):
        base = LogBase(lines, change_count, withheld(snapshot, catalog), await reserved(store))
    # After the snapshot, so that none is behind a value that a row of it has.
    sequences = list(catalog.all(Sequence))
    states = await session.node.sequences.read_all(sequences)
    values = [SequenceValue(each.id, *state) for each, state in zip(sequences, states, strict=True)]
    last_id = await session.node.outcomes.counter.last_value()
    values.append(SequenceValue(TRANSACTION_STORAGE_ID, last_id, is_called=True))
    version = saved_version(session.node.metadata.cluster)
    header = Header(
        format=FORMAT_VERSION,
        release=RELEASE,
        timestamp=store.timestamp,
        schema_version=snapshot.schema_version,
        catalog=encode_saved(catalog, values, base if now or had_lock else None, version=version),
        databases=tuple(database.name for database in catalog.all(Database)),
        tables=tuple(_name(catalog, table) for table in catalog.all(Table)),
        settings=_settings(session.node.metadata.cluster),
    )
    session.work_in_background()
    tables = [(table.id, table) for table in catalog.all(Table)]
    return _result(session, _TablesOut(session, store, tables, header))


async def send_digests(session: SessionContext) -> Result:
    """Begin to send what a restore has loaded so far: counts and digests, without the rows."""
    require_alone(session, RESTORE)
    begin_progress(session, RESTORE_PROGRESS)
    context = await admission.new_context(session, (), None)
    staged = staged_tables(session.catalog().all_databases, "") or {}
    out = _TablesOut(session, context.store, sorted(staged.items()), None)
    return _result(session, out)


def _result(session: SessionContext, out: _TablesOut) -> Result:
    result = Result("COPY")
    result.copy_out = out
    session.block.has_snapshot = True
    return result


async def _lock_all(session: SessionContext) -> tuple[CatalogSnapshot, int]:
    """Lock all tables; returns the newest catalog in an iteration in which no DDL changes it.

    Where every process coordinates, it stays the newest until ``CATALOG_COMMIT`` is released. With
    one group it comes with that iteration's timestamp, unless the disk is too full to give one.
    """
    transaction = session.block.ensure_transaction(session.query_start)
    manager = session.node.transactions
    while True:
        if not session.leadership.may_serve:
            await serving.wait_until_served(session)
        if (now := await manager.coordination.ddl_exclusion.exclude_ddl(transaction)) is None:
            await manager.pause(_PAUSE_SECONDS)
            session.interrupts.check()
            continue
        snapshot = session.node.metadata.catalog
        held = next(
            (
                table.id
                for table in kept(snapshot).all(Table)
                if not manager.locks.holds(transaction, table.id, ACCESS_SHARE)
                and not manager.locks.try_acquire(transaction, table.id, ACCESS_SHARE)
            ),
            None,
        )
        mode = ACCESS_SHARE
        if held is None:
            mode, filled = SHARE_UPDATE_EXCLUSIVE, _being_rewritten(snapshot)
            held = next((t for t in filled if not manager.locks.holds(transaction, t, mode)), None)
            if held is None:
                return snapshot, now or 0
            if (
                await manager.table_locks.take(transaction, held, mode, waits=False)
                is not Taken.NOT
            ):
                continue
        # A waiter that holds no locks blocks no other transaction, and so cannot deadlock.
        manager.locks.release_since(transaction, 0)
        manager.table_locks.follow(transaction)
        await manager.table_locks.take(transaction, held, mode)


def _being_rewritten(snapshot: CatalogSnapshot) -> list[int]:
    return [table.id for table in snapshot.all(Table) if table.next_is_no_copy]


def _settings(cluster: ClusterData) -> tuple[str, ...]:
    changed = (
        f"ALTER CLUSTER: {each.name} = {value}"
        for each in SETTINGS
        if (value := cluster.settings.get((0, each.name))) not in {None, each.default}
    )
    defaults = written_defaults(cluster).items()
    return (*changed, *(f"ALTER SYSTEM: {name} = {value}" for name, value in defaults))


def _name(catalog: CatalogSnapshot, table: Table) -> TableName:
    schema = catalog.get(table.schema_id)
    assert isinstance(schema, Schema), table
    database = catalog.get(schema.database_id)
    assert isinstance(database, Database), schema
    return TableName(table.id, database.name, schema.name, table.name)


class _TablesOut:
    """One table after the other: with a header all of their rows, without one their digests."""

    format_binary = True
    column_count = 1

    def __init__(
        self,
        session: SessionContext,
        store: Any,
        tables: Iterable[tuple[int, Table]],
        header: Header | None,
    ) -> None:
        self._session = session
        self._store = store
        self._tables = iter(tables)
        self._with_rows = header is not None
        self._waiting: list[BackupMessage] = [] if header is None else [header]
        self._table_id = 0
        self._table: Table | None = None
        self._scan: StoredScan | None = None
        self._digest = hashlib.sha256()
        self._row_count = 0
        self._table_count = 0
        self._is_over = False
        self._shown: dict[str, int | str] = {"bytes": 0}
        if header is not None:
            self._shown = begin_progress(
                session,
                BACKUP_PROGRESS,
                started_us=session.node.clock.wall_us(),
                tables=len(header.tables),
                tables_done=0,
                bytes=0,
            )

    async def next_chunk(self) -> list[bytes]:
        """Return the next messages, [] at the end."""
        while not self._waiting and not self._is_over:
            await self._session.checkpoint()
            if self._scan is None:
                self._begin_table()
            else:
                await self._go_on(self._scan)
        messages, self._waiting = self._waiting, []
        return [encode(message) for message in messages]

    def _begin_table(self) -> None:
        self._table_id, self._table = next(self._tables, (0, None))
        if self._table is None:
            self._is_over = True
            self._waiting.append(End(self._table_count))
            self._session.end_command()
            return
        self._scan = self._store.scan_stored(self._table)
        self._digest = hashlib.sha256()
        self._row_count = 0

    async def _go_on(self, scan: StoredScan) -> None:
        rows = await scan.next_batch()
        if not rows:
            self._end_table()
            return
        if not self._with_rows and self._table is not None:
            snapshot = self._session.catalog().all_databases
            rows = with_other_ids(snapshot, self._table, rows, backwards=True)
        data = join_rows(rows)
        if self._with_rows and STAMP_MARK in data:  # Older backups have some, and digests of them.
            data = join_rows(map(unstamped, rows))
        self._digest.update(data)
        self._row_count += len(rows)
        self._shown["bytes"] = int(self._shown["bytes"]) + len(data)
        if self._with_rows:
            self._waiting.append(TableRows(self._table_id, data))

    def _end_table(self) -> None:
        assert self._table is not None
        self._scan = None
        self._table_count += 1
        self._shown["tables_done"] = self._table_count
        self._waiting.append(TableEnd(self._table_id, self._row_count, self._digest.digest()))
        transaction = self._session.block.transaction
        if self._with_rows and transaction is not None:
            locks = self._session.node.transactions.locks
            locks.release(transaction, self._table.id, ACCESS_SHARE)
