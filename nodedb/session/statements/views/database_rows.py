"""pg_stat_database, the views of the log and of work in progress: sums over all processes.

And the resets, of these and of ``nodedb.session.statements.views.table_rows``.

Source: PostgreSQL docs, "The Cumulative Statistics System", "Progress Reporting"; docs/adr/0080.
"""

from __future__ import annotations

import resource
from collections import Counter, defaultdict
from decimal import Decimal
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from nodedb.runtime.clock import sql_timestamp
from nodedb.session.context.progress import progress_of
from nodedb.session.context.reports import DatabaseCounts, LogCounts, ProgressRow
from nodedb.session.statements.admin.node_reports import reports
from nodedb.session.statements.views.named_rows import named_row
from nodedb.session.statements.views.sizes import BLOCK_BYTES
from nodedb.txn.statistics import counts as c
from sql.catalog.descriptor import Database
from sql.executor.explaining.buffers import blocks
from sql.executor.scan_counts import FETCHED_ROWS, INDEX_ENTRIES, TABLE_ROWS
from sql.functions.information.system_acl import PG_READ_ALL_STATS

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.types.base import Row

SHARED_VIEWS: Final = ("archiver", "bgwriter", "recovery_prefetch", "wal", "checkpointer", "io")
"""What ``pg_stat_reset_shared`` takes; sent by position."""
_ROW_COUNTS: Final = {
    "tup_returned": (*c.READ_KINDS, c.FOUND_KEYS),
    "tup_fetched": (FETCHED_ROWS, c.FOUND_KEYS),
    "tup_inserted": (c.INSERTED, c.INSERTED + c.UNDONE),
    "tup_updated": (c.UPDATED, c.UPDATED + c.UNDONE),
    "tup_deleted": (c.DELETED, c.DELETED + c.UNDONE),
    # As in the tables' views a fetched row counts for its index and for its table.
    "blks_hit": (TABLE_ROWS, INDEX_ENTRIES, *(FETCHED_ROWS, c.FOUND_KEYS) * 2),
}
# Nothing recovers beside the sessions, so nothing conflicts with them; and no session writes.
_NEVER: Final = {
    "conflicts": 0,
    "blk_write_time": 0.0,
    "parallel_workers_to_launch": 0,
    "parallel_workers_launched": 0,
}
_FIRST_COLUMNS: Final = ("numbackends", "xact_commit", "xact_rollback", "deadlocks", "sessions")
"""The fields of ``DatabaseCounts`` that all releases send."""


# Databases


def _faults() -> tuple[int, int]:
    """Return the process's major faults and their bytes. The system does not say whose they are."""
    count = resource.getrusage(resource.RUSAGE_SELF).ru_majflt
    return count, count * resource.getpagesize()


def _figures(node: NodeContext, database_id: int, sessions: list[SessionContext]) -> dict[str, Any]:
    """Return a database's figures since the start, by their columns."""
    own, now = node.statistics[database_id], sql_timestamp(node.clock.wall_us())
    reads = node.transactions.group.cold.pages.counts
    kinds: defaultdict[int, int] = defaultdict(int)
    for key, tally in own.tallies.items():
        kinds[key[1]] += tally.count
    connected_us = sum(
        now - each.client.connected_at for each in sessions if each.remote_front_end is None
    )
    active_seconds = sum(each.block.times.active_seconds for each in sessions)
    return {
        "xact_commit": own.commits,
        "xact_rollback": own.rollbacks,
        "deadlocks": node.transactions.locks.deadlocks.get(database_id, 0),
        "sessions": own.sessions,
        **{name: sum(kinds[kind] for kind in summed) for name, summed in _ROW_COUNTS.items()},
        "blks_read": blocks(own.disk_bytes if database_id else reads.unowned_bytes + _faults()[1]),
        "blk_read_time": own.disk_wait_ms,
        "temp_files": own.temporary_files,
        "temp_bytes": own.temporary_bytes,
        "session_time": own.session_seconds * 1000 + connected_us / 1000,
        "active_time": (own.active_seconds + active_seconds) * 1000,
        "idle_in_transaction_time": own.idle_seconds * 1000,
        "sessions_abandoned": own.abandoned,
        "sessions_fatal": own.fatal,
        "sessions_killed": own.killed,
    }


def _sessions_by_database(node: NodeContext) -> defaultdict[int, list[SessionContext]]:
    found = defaultdict(list)
    for session in node.sessions.local_and_forwarded():
        found[session.database_id].append(session)
    return found


async def report_databases(node: NodeContext) -> list[DatabaseCounts]:
    """Return what a node has counted of each database; number 0 is of none."""
    sessions, result = _sessions_by_database(node), []
    for number in (0, *(database.id for database in node.metadata.catalog.all(Database))):
        own = node.statistics[number]
        figures = _figures(node, number, sessions[number])
        figures = {name: value - own.zero.get(name, 0) for name, value in figures.items()}
        figures["numbackends"] = sum(each.remote_front_end is None for each in sessions[number])
        first: Any = [figures.pop(name) for name in _FIRST_COLUMNS]
        reset_at = max(own.times.get((0, c.RESET), 0), node.statistics[0].lost_at)
        result.append(DatabaseCounts._make((number, *first, figures, reset_at)))
    return result


async def _databases(session: SessionContext) -> list[Row]:
    """Return a row for what belongs to no database, then one per database."""
    sums: defaultdict[int, Counter[str]] = defaultdict(Counter)
    resets: defaultdict[int, int] = defaultdict(int)
    # Release 0.6.0 sends the last fields only if there is an argument.
    for report in await reports(session, "databases", report_databases, (1,)):
        for each in report:
            sums[each.database_id].update(dict(zip(_FIRST_COLUMNS, each[1:], strict=False)))
            sums[each.database_id].update(each.figures)
            resets[each.database_id] = max(resets[each.database_id], each.reset_at)
    names: list[tuple[int, str | None]] = [(0, None)]
    names += [(d.id, d.name) for d in session.node.metadata.catalog.all(Database)]
    return [
        named_row(
            "pg_stat_database",
            {"datid": oid, "datname": name, "stats_reset": resets[oid] or None}
            | sums[oid]
            | _NEVER,
        )
        for oid, name in names
    ]


async def _conflicts(session: SessionContext) -> list[Row]:
    return [(d.id, d.name, *(0,) * 6) for d in session.node.metadata.catalog.all(Database)]


# The log and the engine


def _log_figures(node: NodeContext) -> dict[str, dict[str, Any]]:
    """Return the figures since the start by view and column. A checkpoint is a commit of LMDB."""
    replicator = node.transactions.replicator
    commits, reads = replicator.engine_commits, node.transactions.group.cold.pages.counts
    return {
        "bgwriter": {
            "checkpoints_timed": commits.timed_count,
            "checkpoints_req": replicator.commit_count - commits.timed_count,
            "checkpoint_write_time": commits.writeback_seconds * 1000,
            "checkpoint_sync_time": commits.seconds * 1000,
            "buffers_checkpoint": commits.byte_count // BLOCK_BYTES,
        },
        "checkpointer": {
            "num_timed": commits.timed_count,
            "num_requested": replicator.commit_count - commits.timed_count,
            "num_done": replicator.commit_count,
            "write_time": commits.writeback_seconds * 1000,
            "sync_time": commits.seconds * 1000,
            "buffers_written": commits.byte_count // BLOCK_BYTES,
        },
        "io": {
            "faults": _faults()[0],
            "fetches": reads.reads,
            "fetched_bytes": reads.byte_count,
            "fetch_ms": reads.read_seconds * 1000,
            "commits": replicator.commit_count,
            "committed_bytes": commits.byte_count,
            "commit_ms": commits.seconds * 1000,
            "flushes": replicator.flush_count,
            "flushed_bytes": replicator.flushed_bytes,
        },
        "wal": {
            "wal_records": replicator.entry_count,
            "wal_bytes": replicator.flushed_bytes,
            "wal_write": replicator.flush_count,
            "wal_sync": replicator.flush_count,
        },
    }


class _LogZeros(dict[str, LogCounts]):
    """Where the figures of each of ``SHARED_VIEWS`` stood at its last reset in this process."""


async def report_log(node: NodeContext) -> dict[str, LogCounts]:
    """Return what a node has counted for each of ``SHARED_VIEWS``."""
    figures, zeros, result = _log_figures(node), node.attached.ensure(_LogZeros), {}
    for name in SHARED_VIEWS:
        zero = zeros.get(name) or LogCounts({}, sql_timestamp(node.started_us))
        since = {k: value - zero.figures.get(k, 0) for k, value in figures.get(name, {}).items()}
        result[name] = LogCounts(since, zero.since)
    return result


# Of what nodedb has no such thing: full-page images, buffers, a background writer, an archiver.
_NONE_OF: Final[dict[str, dict[str, Any]]] = {
    "archiver": {"archived_count": 0, "failed_count": 0},
    "bgwriter": {
        **dict.fromkeys(("buffers_clean", "maxwritten_clean", "buffers_alloc"), 0),
        **dict.fromkeys(("buffers_backend", "buffers_backend_fsync"), 0),
    },
    "checkpointer": {
        **dict.fromkeys(("restartpoints_timed", "restartpoints_req", "restartpoints_done"), 0),
        "slru_written": 0,
    },
    "recovery_prefetch": {
        **dict.fromkeys(("prefetch", "hit", "skip_init", "skip_new", "skip_fpw", "skip_rep"), 0),
        **dict.fromkeys(("wal_distance", "block_distance", "io_depth"), 0),
    },
    "wal": {"wal_fpi": 0, "wal_buffers_full": 0, "wal_write_time": 0.0, "wal_sync_time": 0.0},
}


async def _summed(session: SessionContext, name: str) -> dict[str, Any]:
    # Amid an upgrade not all processes count the same things.
    found = [report[name] for report in await reports(session, "log", report_log) if name in report]
    columns = {column for each in found for column in each.figures}
    values = {column: sum(each.figures.get(column, 0) for each in found) for column in columns}
    return values | {"stats_reset": min(each.since for each in found)}


async def _shared(session: SessionContext, *, name: str) -> list[Row]:
    values = await _summed(session, name)
    if "wal_bytes" in values:
        values["wal_bytes"] = Decimal(values["wal_bytes"])
    return [named_row(f"pg_stat_{name}", values | _NONE_OF[name])]


async def _io(session: SessionContext) -> list[Row]:
    """Return all reads of the data file, the commits of LMDB, and the flushes of the log."""
    sums = await _summed(session, "io")
    by_worker = {
        ("client backend", "relation"): {
            "reads": sums["faults"] + sums["fetches"],
            "read_bytes": Decimal(sums["faults"] * resource.getpagesize() + sums["fetched_bytes"]),
            "read_time": sums["fetch_ms"],
        },
        ("checkpointer", "relation"): {
            "writes": sums["committed_bytes"] // BLOCK_BYTES,
            "write_bytes": Decimal(sums["committed_bytes"]),
            "fsyncs": sums["commits"],
            "fsync_time": sums["commit_ms"],
        },
        ("walwriter", "wal"): {
            "writes": sums["flushes"],
            "write_bytes": Decimal(sums["flushed_bytes"]),
            "fsyncs": sums["flushes"],
        },
    }
    common = {"context": "normal", "stats_reset": sums["stats_reset"]}
    return [
        named_row("pg_stat_io", {"backend_type": worker, "object": target, **common, **figures})
        for (worker, target), figures in by_worker.items()
    ]


# Resets


async def reset_here(node: NodeContext, arguments: tuple[int, ...]) -> None:
    """Count anew. Arguments: a database and an OID, 0 for all; or 0 and one of ``SHARED_VIEWS``."""
    database_id, which = arguments
    now = sql_timestamp(node.clock.wall_us())
    if not database_id:
        name = SHARED_VIEWS[which]
        node.attached.ensure(_LogZeros)[name] = LogCounts(_log_figures(node).get(name, {}), now)
        return
    own = node.statistics[database_id]
    own.reset(which, now)
    if not which:
        own.zero = _figures(node, database_id, _sessions_by_database(node)[database_id])


async def reset_everywhere(session: SessionContext, what: int | str) -> None:
    """Have all nodes count anew for an object, 0: for the database; or for a shared view."""
    if isinstance(what, str):
        arguments = 0, SHARED_VIEWS.index(what)
    else:
        arguments = session.database_id, what
    await reports(session, "reset", partial(reset_here, arguments=arguments), arguments)


# Progress


async def report_progress(node: NodeContext) -> list[ProgressRow]:
    """Return what the sessions here are amid."""
    return [
        ProgressRow(view, session.process_id, session.database_id, session.session_user_id, columns)
        for session in node.sessions.local_and_forwarded()
        for view, columns in progress_of(session).items()
    ]


async def _progress(session: SessionContext, *, name: str) -> list[Row]:
    """Return the rows; of other roles' sessions ordinary roles see only that there is one."""
    catalog = session.catalog()
    roles = catalog.roles_of(session.user_id)
    sees_all = catalog.is_superuser or PG_READ_ALL_STATS in roles
    rows = []
    for report in await reports(session, "progress", report_progress):
        for view, process_id, database_id, user_id, columns in report:
            database = catalog.snapshot.get(database_id)
            if view == name and isinstance(database, Database):
                values = {"pid": process_id, "datid": database_id, "datname": database.name}
                shown = {"delay_time": 0.0, **columns} if sees_all or user_id in roles else {}
                rows.append(named_row(f"pg_stat_progress_{name}", {**values, **shown}))
    return rows


DATABASE_VIEWS: Final[dict[str, Callable[[SessionContext], Awaitable[Sequence[Row]]]]] = {
    "pg_stat_database": _databases,
    "pg_stat_database_conflicts": _conflicts,
    **{f"pg_stat_{name}": partial(_shared, name=name) for name in _NONE_OF},
    "pg_stat_io": _io,
    **{
        f"pg_stat_progress_{name}": partial(_progress, name=name)
        for name in ("analyze", "copy", "vacuum")
    },
}
