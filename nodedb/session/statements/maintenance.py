"""ANALYZE, VACUUM and CHECKPOINT. Source: PostgreSQL docs, under these names."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import msgspec

from nodedb.kv.locks.table import ACCESS_EXCLUSIVE, ACCESS_SHARE, SHARE_UPDATE_EXCLUSIVE
from nodedb.kv.metadata.claims import object_resource
from nodedb.kv.replication.applier import ROOM_SECONDS
from nodedb.runtime.timers import pause_for
from nodedb.session.context.api import Result
from nodedb.session.context.progress import in_progress, progress_of
from nodedb.session.context.roles import maintaining
from nodedb.session.execution import admission, tables_in_use
from nodedb.session.statements.ddl.ddl import locked_table
from nodedb.session.statements.maintenance_options import checked_options, vacuum_options
from nodedb.session.statements.sampled_scan import sample_stored
from nodedb.session.statements.table_maintenance import (
    hear_of_writes,
    vacuum_everywhere,
)
from nodedb.txn.locking.table_locks import Taken
from nodedb.txn.statistics.counts import ANALYSES, VACUUMS
from sql.ast import utility as u
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import IndexStatistics, StatisticsObject, Table, View
from sql.catalog.temporary import refuse_other_sessions
from sql.errors import (
    ActiveSqlTransaction,
    DuplicateColumn,
    InsufficientPrivilege,
    InvalidSchemaName,
    SqlError,
    UndefinedColumn,
    UndefinedTable,
)
from sql.executor.statistics.analyze import gather_statistics
from sql.executor.statistics.analyze_indexes import analyzed_indexes, index_statistics
from sql.executor.statistics.combinations import analyzed_object
from sql.executor.statistics.pooled_sample import PooledSample
from sql.functions.naming.reg import is_index_name
from sql.planner.compiler.tables import statistics_makers, table_access
from sql.versions import Change

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.txn.global_locks.message import GlobalResource
    from sql.access.session_catalog import SessionCatalog
    from sql.ast.query import QualifiedName
    from sql.types.base import Row


class _Skipping(NamedTuple):
    """How a statement passes over tables. It warns only of those that it names."""

    verb: str
    skips_locked: bool
    is_named: bool
    is_only: bool = False
    """Partitions are only read, for their parent's statistics."""

    def locked(self, session: SessionContext, table: Table) -> None:
        self._warn(session, table, "55P03", "lock not available")

    def dropped(self, session: SessionContext, table: Table) -> None:
        self._warn(session, table, "42P01", "relation no longer exists")

    def _warn(self, session: SessionContext, table: Table, code: str, why: str) -> None:
        if self.is_named:
            session.notice("WARNING", code, f'skipping {self.verb} of "{table.name}" --- {why}')


async def _is_free(
    session: SessionContext, resource: GlobalResource, mode: int, *, keeps: bool
) -> bool:
    """Tell whether a lock can be had without waiting; with ``keeps`` it is held from now on."""
    transaction = session.block.ensure_transaction(session.query_start)
    manager = session.node.transactions
    if manager.locks.holds(transaction, resource, mode):
        return True
    if await manager.table_locks.take(transaction, resource, mode, waits=False) is Taken.NOT:
        return False
    if not keeps:
        manager.table_locks.release(transaction, resource, mode)
    return True


def _tables(session: SessionContext, statement: u.Analyze | u.Vacuum) -> list[tuple[Table, bool]]:
    """Return the tables named, or all of the database that the role may maintain.

    Each comes with whether its partitions are left out. Others are skipped with a warning.
    """
    catalog = session.catalog()
    if not statement.tables:
        found = [table for table in catalog.snapshot.all(Table) if _may_maintain(session, table)]
        ids = {table.id for table in found}  # A partition is done with its parent.
        own = [t for t in found if not (t.is_partition and ids.issuperset(t.parent_ids))]
        return [
            (table, False) for table in own if not table.temporary_session and table.foreign is None
        ]
    tables: list[tuple[Table, tuple[str, ...], bool]] = []
    for position, (name, columns) in enumerate(statement.tables):
        relation = catalog.find_relation(name)
        if relation is None and not is_index_name(catalog, name):
            raise _undefined(catalog, name)
        verb = "analyze" if isinstance(statement, u.Analyze) else "vacuum"
        if isinstance(relation, (Table, View)) and not _may_maintain(session, relation):
            _warn_denied(session, name.name, verb, "table")
        elif isinstance(relation, VirtualTable) and not relation.is_view:
            # It is computed when it is read, so nothing is left to do; vacuumdb names each.
            if not _may_maintain(session, relation):
                _warn_denied(session, name.name, verb, "superuser")
        elif not isinstance(relation, Table) or (relation.foreign and not _analyzes(statement)):
            session.notice(
                "WARNING",
                "01000",
                f'skipping "{name.name}" --- cannot {verb} non-tables or special system tables',
            )
        else:
            is_only = position in statement.only
            tables.append((relation, columns, is_only))
            if not is_only:
                tables += ((child, columns, False) for child in _children(session, relation, verb))
            elif relation.partitioning and verb == "vacuum":
                text = f'VACUUM ONLY of partitioned table "{relation.name}" has no effect'
                session.notice("WARNING", "01000", text)
    for table, columns, _ in tables:
        _check_columns(table, columns)
    return [(table, is_only) for table, _, is_only in tables]


def _children(session: SessionContext, table: Table, verb: str) -> list[Table]:
    """Return the tables that inherit from one, if the version maintains them with it."""
    catalog = session.catalog()
    if table.partitioning or Change.MAINTAINED_CHILDREN not in catalog.postgres.changes:
        return []
    ids, found = [*table.child_ids], []
    for child in filter(None, map(catalog.snapshot.table, ids)):
        ids += [each for each in child.child_ids if each not in ids]
        if child.foreign is not None or child.temporary_session not in (0, session.process_id):
            continue
        if _may_maintain(session, child):
            found.append(child)
        else:
            _warn_denied(session, child.name, verb, "table")
    return found


def _warn_denied(session: SessionContext, name: str, verb: str, who: str) -> None:
    text = f'skipping "{name}" --- only {who} or database owner can {verb} it'
    if Change.MAINTAIN in session.catalog().postgres.changes:
        text = f'permission denied to {verb} "{name}", skipping it'
    session.notice("WARNING", "01000", text)


def _analyzes(statement: u.Analyze | u.Vacuum) -> bool:
    return isinstance(statement, u.Analyze) or any(o.name == "analyze" for o in statement.options)


def _undefined(catalog: SessionCatalog, name: QualifiedName) -> SqlError:
    if name.schema and catalog.schema_id(name.schema) is None:
        return InvalidSchemaName(f'schema "{name.schema}" does not exist')
    shown = f"{name.schema}.{name.name}" if name.schema else name.name
    return UndefinedTable(f'relation "{shown}" does not exist')


def _check_columns(table: Table, columns: tuple[str, ...]) -> None:
    for position, name in enumerate(columns):
        what = f'column "{name}" of relation "{table.name}"'
        if name not in table.column_by_name:
            raise UndefinedColumn(f"{what} does not exist")
        if name in columns[:position]:
            raise DuplicateColumn(f"{what} appears more than once")


def _may_maintain(session: SessionContext, table: Table | View | VirtualTable) -> bool:
    return session.catalog().may_maintain(table) or _owns_database(session)


def _owns_database(session: SessionContext) -> bool:
    catalog = session.catalog()
    database = catalog.snapshot.get(catalog.database_id)
    return database is not None and catalog.owns(database)


async def analyze(session: SessionContext, statement: u.Analyze) -> Result:
    """Gather statistics and store them in the tables' descriptors."""
    chosen = checked_options("ANALYZE", statement.options)
    tables = _tables(session, statement)
    if not all(table.temporary_session for table, _ in tables):
        await hear_of_writes(session.node, session.interrupts)
    skipping = _Skipping("analyze", bool(chosen.get("skip_locked")), bool(statement.tables))
    for table, is_only in tables:
        await _analyze_table(session, table, skipping._replace(is_only=is_only))
    return Result("ANALYZE")


async def _analyze_table(
    session: SessionContext, table: Table, skipping: _Skipping, pools: tuple[PooledSample, ...] = ()
) -> None:
    """Gather one table's statistics and its partitions', unless it is dropped meanwhile.

    ``pools`` are the samples of the partitioned tables above it. As in PostgreSQL, a partition
    that is skipped for its lock is still read for those, which may have to wait.
    """
    is_left_out = table.is_partition and not skipping.is_named and skipping.is_only
    if not (is_left_out or _may_maintain(session, table)):
        _warn_denied(session, table.name, "analyze", "table")
        is_left_out = True
    is_skipped = is_left_out or (
        skipping.skips_locked
        and not (
            await _is_free(session, table.id, SHARE_UPDATE_EXCLUSIVE, keeps=True)
            and await _is_free(
                session, object_resource(table.id), SHARE_UPDATE_EXCLUSIVE, keeps=True
            )
        )
    )
    if is_skipped:
        skipping.locked(session, table)
        if not pools and not (
            table.partitioning and await _is_free(session, table.id, ACCESS_SHARE, keeps=True)
        ):
            return
    mode = "access share" if is_skipped else "share update exclusive"
    current = await locked_table(session, table, mode)
    if current is None:
        skipping.dropped(session, table)
        return
    pool = None if current.partitioning is None else PooledSample(current)
    if pool is not None:
        silently, below = skipping._replace(is_named=False), pools if is_skipped else (*pools, pool)
        for partition_id in current.child_ids:
            partition = session.catalog().snapshot.table(partition_id)
            if partition is not None:
                await _analyze_table(session, partition, silently, below)
        if is_skipped:
            return
    with tables_in_use.reading_newest(session):
        context = await admission.new_context(session, (), None)
    written = session.node.transactions.written
    before, began_at = written.total(table.id), session.now()
    objects: list[StatisticsObject] = []
    indexes: list[IndexStatistics] = []

    async def look_further(sample: list[Row], count: int) -> None:
        progress_of(session)["analyze"]["phase"] = "computing statistics"
        for above in pools if pool is None else ():
            await above.add(current, sample, count, context)
        makers = statistics_makers(session.catalog(), current) if current.statistics_objects else []
        for each, make in zip(current.statistics_objects, makers, strict=True):
            found = await analyzed_object(current, each, make, sample, count, context.checkpoint)
            objects.append(found)
        if wanted := analyzed_indexes(current):
            access = table_access(session.catalog(), current)
            for index in wanted:
                known = await index_statistics(access, index, sample, count, context.checkpoint)
                indexes.append(known)

    progress = in_progress(session, "analyze", relid=table.id, phase="acquiring sample rows")
    with maintaining(session, current), progress:
        if pool is None:
            statistics = await gather_statistics(current, context, look_further, sample_stored)
        else:
            statistics = await pool.statistics(context)
            await look_further(pool.rows, pool.count)
    if is_skipped:
        return
    statistics = msgspec.structs.replace(
        statistics, analyzed_at=session.now(), indexes=tuple(indexes)
    )
    overlay = session.block.ensure_overlay()
    overlay.put(
        msgspec.structs.replace(current, statistics=statistics, statistics_objects=tuple(objects))
    )
    written.note_analyzed(table.id, before, statistics.analyzed_at)
    session.block.statistics.note(table.id, ANALYSES, statistics.analyzed_at, began_at)
    overlay.statements.append("ANALYZE")


async def lock_statistics(session: SessionContext, table: Table) -> Table | None:
    """Lock a table whose statistics a function sets; None if it is dropped meanwhile."""
    session.check_writable("a change of statistics")
    if not _may_maintain(session, table):
        raise InsufficientPrivilege(f"permission denied for table {table.name}")
    refuse_other_sessions(table, session.process_id, "access")
    return await locked_table(session, table, "share update exclusive")


async def checkpoint(session: SessionContext) -> None:
    """Commit this process's engine, at a moment when that does not stop the loop for long."""
    replicator = session.node.transactions.replicator
    while not replicator.applier.may_stand_still():
        await pause_for(session.node.timers, session.interrupts, ROOM_SECONDS)
    replicator.commit()


async def vacuum(
    session: SessionContext, statement: u.Vacuum, *, in_multi_statement: bool
) -> Result:
    """Collect garbage down to the watermark that old readers allow."""
    chosen = vacuum_options(statement)
    if session.block.state == "open" or in_multi_statement or session.batch.is_pipelined:
        raise ActiveSqlTransaction("VACUUM cannot run inside a transaction block")
    tables = _tables(session, statement)
    if (statement.tables and not tables) or chosen.get("only_database_stats"):
        return Result("VACUUM")
    # Garbage is collected in all tables at once.
    relid = tables[0][0].id if len(tables) == 1 else 0
    is_collecting = chosen.get("process_main", True)
    # A node has one data file for all databases, and FULL copies it.
    shrinks = bool(chosen.get("full")) and not statement.tables and session.catalog().is_superuser
    if is_collecting:
        with in_progress(session, "vacuum", relid=relid, phase="vacuuming heap"):
            warnings = await vacuum_everywhere(session.node, session.interrupts, is_full=shrinks)
        for text in warnings:
            session.notice("WARNING", "01000", text)
    await hear_of_writes(session.node, session.interrupts)
    skipping = _Skipping("vacuum", bool(chosen.get("skip_locked")), bool(statement.tables))
    mode = ACCESS_EXCLUSIVE if chosen.get("full") else SHARE_UPDATE_EXCLUSIVE
    for table, is_only in tables:
        skipping = skipping._replace(is_only=is_only)
        is_done = not is_collecting or await _note_vacuumed(session, table, skipping, mode)
        if chosen.get("analyze") and (is_done or table.partitioning):
            warning = skipping._replace(is_named=skipping.is_named and is_done)
            await _analyze_table(session, table, warning)
    return Result("VACUUM")


async def _note_vacuumed(
    session: SessionContext, table: Table, skipping: _Skipping, mode: int
) -> bool:
    """Count a VACUUM of a table and its partitions; False if the table is skipped.

    Collecting garbage needs no lock. SKIP_LOCKED looks at the one that PostgreSQL would take.
    """
    if session.catalog().snapshot.table(table.id) is None:
        skipping.dropped(session, table)
        return False
    is_free = not skipping.skips_locked or await _is_free(session, table.id, mode, keeps=False)
    if is_free:
        statistics, written = session.block.statistics, session.node.transactions.written
        statistics.note(table.id, VACUUMS, session.now(), session.query_start)
        statistics.inserted_at_vacuum[table.id] = written.total(table.id).inserted
    else:
        skipping.locked(session, table)
    for partition_id in table.child_ids if table.partitioning and not skipping.is_only else ():
        if (partition := session.catalog().snapshot.table(partition_id)) is not None:
            await _note_vacuumed(session, partition, skipping._replace(is_named=False), mode)
    return is_free
