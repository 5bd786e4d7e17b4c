"""The statistics views of tables, indexes and functions: the sums of what all processes count.

The ``xact`` views show the running transaction's own counts. System tables are made from
descriptors and not stored, so nothing is counted of them, and they have no rows here.

Source: PostgreSQL docs, "The Cumulative Statistics System"; docs/adr/0080.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.kv.estimates.range_size import range_size
from nodedb.kv.keys import index_prefix
from nodedb.runtime.clock import sql_timestamp
from nodedb.session.context.reports import ObjectCounts
from nodedb.session.statements.admin.node_reports import Pacer, reports
from nodedb.session.statements.views.named_rows import named_row
from nodedb.session.statements.views.sizes import groups_led
from nodedb.txn.statistics import counts as c
from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.catalog.descriptors.restored_statistics import OF_TABLE
from sql.catalog.descriptors.routines import Routine
from sql.catalog.inheritance.partitioned_indexes import all_indexes
from sql.executor.scan_counts import FETCHED_ROWS, INDEX_ENTRIES, TABLE_ROWS
from sql.system_catalogs.catalog_view import catalog_view

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator, Sequence

    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.catalog.descriptor import Table
    from sql.system_catalogs.catalog_view import CatalogView
    from sql.types.base import Datum, Row

    Record = dict[str, Datum]
    Producer = Callable[[CatalogView, "_Sums"], Iterator[Record]]

_PACED_TALLIES: Final = 64
_GROWTH: Final = {c.INSERTED: 1, c.DELETED: -1}


async def report_objects(
    node: NodeContext, database_id: int, oids: tuple[int, ...] = (), *, with_dead: bool
) -> ObjectCounts:
    """Return what this process has counted of some of a database's objects, or else of all."""
    statistics, catalog = node.statistics[database_id], node.metadata.catalog
    pace = Pacer(node).checkpoint
    # No Counter, which takes ten times as long to make.
    counts: defaultdict[int, defaultdict[int, int]] = defaultdict(partial(defaultdict, int))
    for number, tally in enumerate(statistics.tallies_of(oids)):
        oid, kind, version = tally.key
        own = counts[oid]
        own[kind] += tally.count - tally.zero
        table = catalog.table(oid) if version else None
        if table is not None and version == c.version_of(table):
            is_new = kind == c.REWRITTEN and table.statistics is None
            own[c.GROWTH] += tally.count * _GROWTH.get(kind, is_new)
            own[c.CHANGES] += tally.count * (c.INSERTED <= kind <= c.DELETED)
        if not number % _PACED_TALLIES:
            await pace()
    view = catalog_view(catalog, database_id)
    tables = (_part(view, oids) if oids else view).tables
    groups = groups_led(node) if with_dead else []
    for table in tables:
        if inserted := node.transactions.written.own_inserts(table.id):
            counts[table.id][c.EVER_INSERTED] = inserted
        for group in groups:
            prefix = index_prefix(table.storage_id, PRIMARY_INDEX_ID)
            if dead := (await range_size(group.history, prefix, pace)).key_count:
                counts[table.id][c.DEAD_ROWS] += dead
            await pace()
    statistics.date_scans(sql_timestamp(node.clock.wall_us()), oids)
    latest, vacuumed = statistics.times_of(oids), statistics.inserted_at_vacuum
    latest += [(oid, c.EVER_INSERTED, vacuumed[oid]) for oid in oids or vacuumed if oid in vacuumed]
    return ObjectCounts({oid: dict(own) for oid, own in counts.items()}, latest)


def _part(view: CatalogView, ids: Sequence[int]) -> CatalogView:
    return view.part([each for each in map(view.snapshot.get, ids) if each and view.has(each)])


class _Sums:
    """Counts by OID and kind, and the highest of what was reported as the latest."""

    def __init__(self) -> None:
        self.counts: defaultdict[int, Counter[int]] = defaultdict(Counter)
        self.latest: defaultdict[tuple[int, int], int] = defaultdict(int)

    def last_scan(self, *oids: int) -> int | None:
        """Return when any of some relations was last scanned."""
        return max((self.latest[oid, c.SCANS] for oid in oids), default=0) or None


async def _of_cluster(
    session: SessionContext, oids: tuple[int, ...] = (), *, with_dead: bool
) -> _Sums:
    """Sum up the reports."""
    sums, database_id = _Sums(), session.database_id
    own = partial(report_objects, database_id=database_id, oids=oids, with_dead=with_dead)
    for report in await reports(session, "objects", own, (database_id, int(with_dead), *oids)):
        for oid, counts in report.counts.items():
            sums.counts[oid].update(counts)
            await session.checkpoint()
        for oid, kind, value in report.latest:
            sums.latest[oid, kind] = max(sums.latest[oid, kind], value)
    return sums


class RelationUse(NamedTuple):
    """What the views of tables and indexes are asked for most."""

    scans: int
    writes: int
    growth: int
    """Rows more than the last ANALYZE has counted."""
    changes: int
    """The updates and deletes among the ``writes``."""


async def uses(session: SessionContext) -> defaultdict[int, RelationUse]:
    """Return the use of the database's tables and indexes by OID, without making rows."""
    nothing = RelationUse(0, 0, 0, 0)
    found: defaultdict[int, RelationUse] = defaultdict(lambda: nothing)
    own = partial(report_objects, database_id=session.database_id, with_dead=False)
    for report in await reports(session, "objects", own, (session.database_id, 0)):
        for oid, counts in report.counts.items():
            scans, writes, growth, changes = found[oid]
            count = counts.get
            scans += count(c.SCANS, 0) + count(c.FOUND_KEYS, 0)
            writes += count(c.INSERTED, 0) + count(c.UPDATED, 0) + count(c.DELETED, 0)
            changes += count(c.UPDATED, 0) + count(c.DELETED, 0)
            found[oid] = RelationUse(scans, writes, growth + count(c.GROWTH, 0), changes)
        await session.checkpoint()
    return found


def _of_transaction(session: SessionContext) -> _Sums:
    sums, transaction = _Sums(), session.block.transaction
    for (oid, kind, _), count in transaction.counts.items() if transaction is not None else ():
        sums.counts[oid][kind] += count
    return sums


def _tables(view: CatalogView, sums: _Sums) -> Iterator[Record]:
    for table in view.tables:
        if table.foreign is not None:
            continue
        own = sums.counts[table.id]
        indexes = [_index_counts(sums.counts[index.id]) for index in all_indexes(table)]
        totals = {name: sum(each[name] for each in indexes) for name in next(iter(indexes), ())}
        read = own[TABLE_ROWS] + own[c.FOUND_KEYS]
        inserted = own[c.INSERTED] + own[c.INSERTED + c.UNDONE]
        since_vacuum = own[c.EVER_INSERTED] - sums.latest[table.id, c.EVER_INSERTED]
        counted = 0 if table.statistics is None or table.partitioning else table.statistics.rows
        yield {
            "relid": table.id,
            "schemaname": view.schema_names[table.schema_id],
            "relname": table.name,
            "seq_scan": own[c.SCANS] + own[c.FOUND_KEYS],
            "seq_tup_read": read,
            **totals,
            "last_seq_scan": sums.last_scan(table.id),
            "last_idx_scan": sums.last_scan(*(index.id for index in all_indexes(table))),
            "n_tup_ins": inserted,
            "n_tup_upd": own[c.UPDATED] + own[c.UPDATED + c.UNDONE],
            "n_tup_del": own[c.DELETED] + own[c.DELETED + c.UNDONE],
            "n_tup_hot_upd": 0,
            "n_tup_newpage_upd": 0,
            "n_live_tup": 0 if table.on_commit else max(0, counted + own[c.GROWTH]),
            "n_dead_tup": 0 if table.on_commit else own[c.DEAD_ROWS],
            "n_mod_since_analyze": own[c.CHANGES],
            "n_ins_since_vacuum": max(0, min(since_vacuum, inserted)),
            "heap_blks_read": 0,
            "heap_blks_hit": read + totals.get("idx_tup_fetch", 0),
            **_maintenance_columns(table, sums),
        }


def _stored_tables(view: CatalogView, sums: _Sums) -> Iterator[Record]:
    partitioned = {table.id for table in view.tables if table.partitioning is not None}
    return (row for row in _tables(view, sums) if row["relid"] not in partitioned)


def _maintenance_columns(table: Table, sums: _Sums) -> Record:
    """Return how often and when a table was vacuumed and analysed."""
    kinds = (c.VACUUMS, c.ANALYSES, c.AUTOMATIC_ANALYSES)
    counts = {kind: sums.counts[table.id][kind] for kind in kinds}
    times = {kind: sums.latest[table.id, kind] for kind in kinds}
    # The last ANALYZE is in the catalog, and so outlives the process that ran it.
    last, reset_at = table.statistics, max(sums.latest[oid, c.RESET] for oid in (0, table.id))
    is_gathered = OF_TABLE not in table.restored_relations
    if last is not None and is_gathered and (last.analyzed_at > reset_at or not reset_at):
        kind = c.AUTOMATIC_ANALYSES if last.is_automatic else c.ANALYSES
        counts[kind], times[kind] = max(counts[kind], 1), max(times[kind], last.analyzed_at)
    spent = {kind: sums.counts[table.id][c.SPENT_US[kind]] / 1000 for kind in kinds}
    return {
        "last_vacuum": times[c.VACUUMS] or None,
        "vacuum_count": counts[c.VACUUMS],
        "autovacuum_count": 0,
        "last_analyze": times[c.ANALYSES] or None,
        "analyze_count": counts[c.ANALYSES],
        "last_autoanalyze": times[c.AUTOMATIC_ANALYSES] or None,
        "autoanalyze_count": counts[c.AUTOMATIC_ANALYSES],
        "total_vacuum_time": spent[c.VACUUMS],
        "total_autovacuum_time": 0.0,
        "total_analyze_time": spent[c.ANALYSES],
        "total_autoanalyze_time": spent[c.AUTOMATIC_ANALYSES],
    }


def _index_counts(own: Counter[int]) -> dict[str, int]:
    fetched = own[FETCHED_ROWS] + own[c.FOUND_KEYS]
    return {
        "idx_scan": own[c.SCANS] + own[c.FOUND_KEYS],
        "idx_tup_read": fetched + own[INDEX_ENTRIES],
        "idx_tup_fetch": fetched,
        "idx_blks_read": 0,
        "idx_blks_hit": fetched + own[INDEX_ENTRIES],
    }


def _indexes(view: CatalogView, sums: _Sums) -> Iterator[Record]:
    for table in view.tables:
        for index in all_indexes(table) if table.partitioning is None else ():
            yield {
                "relid": table.id,
                "indexrelid": index.id,
                "schemaname": view.schema_names[table.schema_id],
                "relname": table.name,
                "indexrelname": index.name,
                "last_idx_scan": sums.last_scan(index.id),
                **_index_counts(sums.counts[index.id]),
            }


def _sequences(view: CatalogView, _sums: _Sums) -> Iterator[Record]:
    """List them; how often they are drawn from is not counted."""
    for sequence in view.sequences:
        schema = view.schema_names[sequence.schema_id]
        yield {"relid": sequence.id, "schemaname": schema, "relname": sequence.name, "blks_read": 0}


def _functions(view: CatalogView, sums: _Sums) -> Iterator[Record]:
    for oid, own in sorted(sums.counts.items()):
        routine = view.snapshot.get(oid)
        if isinstance(routine, Routine) and own[c.CALLS]:
            yield {
                "funcid": oid,
                "schemaname": view.schema_names.get(routine.schema_id, "pg_catalog"),
                "funcname": routine.name,
                "calls": own[c.CALLS],
                "total_time": own[c.TOTAL_US] / 1000,
                "self_time": own[c.SELF_US] / 1000,
            }


async def object_rows(
    session: SessionContext, name: str, ids: Sequence[int] | None = None
) -> list[Row]:
    """Return a view's rows: all, or those about some relations."""
    produce = _PRODUCERS[name]
    view = catalog_view(session.catalog().all_databases, session.database_id)
    oids: tuple[int, ...] = ()
    if ids is not None:
        view = _part(view, ids)
        oids = (*ids, *(index.id for table in view.tables for index in all_indexes(table)))
        if not oids:
            return []
    if "_xact_" in name:
        sums = _of_transaction(session)
    else:
        with_dead = produce is _tables and name.startswith("pg_stat_")
        sums = await _of_cluster(session, oids, with_dead=with_dead)
    rows = []
    for record in produce(view, sums):
        rows.append(named_row(name, record))
        await session.checkpoint()
    return rows


async def _reads(session: SessionContext, *, is_own: bool) -> list[Row]:
    """Return OID, scans, entries read, rows fetched, blocks asked for and found, the last scan."""
    sums = _of_transaction(session) if is_own else await _of_cluster(session, with_dead=False)
    rows: list[Row] = []
    catalog = session.catalog().snapshot
    for oid, own in list(sums.counts.items()):
        fetched = own[FETCHED_ROWS] + own[c.FOUND_KEYS]
        read = fetched + own[INDEX_ENTRIES] + own[TABLE_ROWS]
        table = catalog.table(oid)
        indexes = [] if table is None else [sums.counts[each.id] for each in all_indexes(table)]
        blocks = read + sum(_index_counts(each)["idx_tup_fetch"] for each in indexes)
        scans = own[c.SCANS] + own[c.FOUND_KEYS]
        rows.append((oid, scans, read, fetched, blocks, blocks, sums.last_scan(oid)))
    return rows


_PRODUCERS: Final[dict[str, Producer]] = {
    **{
        f"pg_{kind}_{whose}_tables": _tables
        for kind in ("stat", "stat_xact")
        for whose in ("all", "user")
    },
    **{f"pg_statio_{whose}_tables": _stored_tables for whose in ("all", "user")},
    **{
        f"pg_{kind}_{whose}_indexes": _indexes
        for kind in ("stat", "statio")
        for whose in ("all", "user")
    },
    "pg_statio_all_sequences": _sequences,
    "pg_statio_user_sequences": _sequences,
    "pg_stat_user_functions": _functions,
    "pg_stat_xact_user_functions": _functions,
}
OBJECT_VIEWS: Final[dict[str, Callable[[SessionContext], Awaitable[Sequence[Row]]]]] = {
    **{name: partial(object_rows, name=name) for name in _PRODUCERS},
    "reads": partial(_reads, is_own=False),
    "transaction's reads": partial(_reads, is_own=True),
}
