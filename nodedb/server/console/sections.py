"""The sections of the pages. Each is one statement, run with the visitor's privileges.

To show something new, add its statement here and name it in its file of ``static/pages``.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.server.console import direct, relations, statements
from nodedb.server.console.direct import ROWS_MAX, TEXT_LENGTH_MAX

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.server.console.client import StatementAnswer
    from nodedb.session.session import Session


class Section(NamedTuple):
    """A statement, and how often it is asked at most; ``read`` answers in its place.

    One that ``is_of_database`` runs in the database that the page has chosen. One that ``is_late``
    is asked when the others of its page have answered, and may take longer.
    """

    text: str
    period_seconds: float = 1.0
    read: Callable[[Session], Awaitable[StatementAnswer]] | None = None
    is_of_database: bool = False
    is_late: bool = False


def _moments(*names: str) -> str:
    """Select times as seconds since 1970, which a browser reads whatever the DateStyle is."""
    return ", ".join(f"extract(epoch FROM {name})::float8 AS {name}" for name in names)


def _shown(text: str, period_seconds: float) -> Section:
    return Section(text, period_seconds, partial(direct.shown, text))


def _history(span: str, step: str, period_seconds: float) -> Section:
    return _shown(f"SHOW NODE HISTORY FOR '{span}' STEP '{step}'", period_seconds)


def _statements(window_seconds: int, longest_ms: float = 0.0) -> Section:
    read = partial(statements.costliest, window_seconds, longest_ms)
    return Section("TABLE nodedb_internal.statement_costs", 3.0, read)


SECTIONS: Final[dict[str, Section]] = {
    "cluster": Section("SELECT property, value FROM nodedb_internal.cluster"),
    "nodes": Section(
        "SELECT n.node_id, n.liveness, n.state, n.address, n.raft_groups, p.round_trip_ms,"
        " p.circuit, p.failures, n.last_error, n.role, n.locality, n.sql_address, n.http_address"
        " FROM nodedb_internal.nodes n LEFT JOIN nodedb_internal.peer_health p"
        " ON p.node_id = n.node_id ORDER BY n.node_id"
    ),
    "health": Section(
        "SELECT node_id, address, state, liveness, answers, ready, reasons, version, processes,"
        " cpu_count, cpu_percent, memory_bytes, memory_limit_bytes, query_memory_bytes,"
        " disk_total_bytes, disk_free_bytes, store_bytes, room_level, descriptors,"
        " descriptors_limit, connections, connections_limit, longest_transaction_seconds,"
        " replication_lag_entries, groups_leading, certificate, data_bytes, cache_room_bytes,"
        " disk_read_bytes_per_second, disk_read_ms, disk_read_waiters, log_flush_ms,"
        " log_flush_percent, disk_overloaded_percent, disk_writes_per_second,"
        " forwarded_batches, replica_reads, replica_reads_missed, replica_miss_reason,"
        " blocks_recovered, blocks_lost, block_loss_reason,"
        f" {_moments('started_at', 'certificate_expires_at')}"
        " FROM nodedb_internal.node_health ORDER BY node_id",
        period_seconds=2.0,
    ),
    "alerts": Section(
        f"SELECT name, severity, node_id, {_moments('since')}, summary, action"
        " FROM nodedb_internal.alerts",
        period_seconds=2.0,
    ),
    "events": Section(
        f"SELECT {_moments('at')}, node_id, severity, kind, subject, message"
        f" FROM nodedb_internal.events LIMIT {ROWS_MAX}",
        period_seconds=3.0,
    ),
    "history_recent": _history("15 minutes", "10 seconds", 5.0),
    "history_hour": _history("1 hour", "30 seconds", 10.0),
    "history_hours": _history("6 hours", "3 minutes", 30.0),
    "history_day": _history("1 day", "10 minutes", 30.0),
    "groups": Section("SELECT * FROM nodedb_internal.raft_groups ORDER BY group_id"),
    "migrations": Section(
        "SELECT source_group, target_group, count(*) AS vshards, sum(bytes)::int8 AS bytes,"
        " string_agg(DISTINCT phase, ', ') AS phase, max(last_error) AS last_error"
        " FROM nodedb_internal.migrations GROUP BY source_group, target_group"
        " ORDER BY source_group, target_group"
    ),
    "vshards": _shown("SHOW RANGES", 2.0),
    "hot_keys": Section(
        f"SELECT * FROM nodedb_internal.hot_keys LIMIT {ROWS_MAX}", 3.0, is_of_database=True
    ),
    "hottest_key": Section("SELECT * FROM nodedb_internal.hot_keys LIMIT 1", 3.0, is_late=True),
    "busy_tenants": Section(
        f"SELECT * FROM nodedb_internal.busy_tenants LIMIT {ROWS_MAX}", 3.0, is_of_database=True
    ),
    "databases": Section("TABLE nodedb_internal.database_usage", 2.0, direct.databases),
    "ceilings": Section(f"SELECT * FROM nodedb_internal.ceilings LIMIT {ROWS_MAX}", 5.0),
    "database_sizes": Section(
        "SELECT database, disk_bytes FROM nodedb_internal.database_usage", 30.0, is_late=True
    ),
    "sessions": Section(
        "SELECT pid, usename, datname, application_name, host(client_addr), state,"
        " wait_event_type || ' / ' || wait_event AS wait,"
        " CASE WHEN state <> 'idle' THEN extract(epoch FROM query_start) END AS running_since,"
        f" {_moments('xact_start')}, left(query, {TEXT_LENGTH_MAX}) AS query FROM pg_stat_activity"
        " WHERE pid <> pg_backend_pid() AND application_name <> 'nodedb console'"
        f" ORDER BY backend_start LIMIT {ROWS_MAX}"
    ),
    "running": Section(
        "SELECT pid, usename, datname, wait_event_type || ' / ' || wait_event AS wait,"
        " extract(epoch FROM query_start) AS running_since,"
        f" left(query, {TEXT_LENGTH_MAX}) AS query FROM pg_stat_activity"
        " WHERE state = 'active' AND application_name <> 'nodedb console'"
        " AND query_start < clock_timestamp() - interval '1 second'"
        f" ORDER BY query_start LIMIT {ROWS_MAX}"
    ),
    "statements": _statements(0),
    "statements_5m": _statements(300),
    "statements_1h": _statements(3600),
    "statements_24h": _statements(86400),
    "index_advice": Section(
        "SELECT statement_id::pg_catalog.text, database AS datname, username AS usename, command,"
        " cost_before, cost_after FROM nodedb_internal.index_advice ORDER BY cost_before DESC",
        period_seconds=3.0,
        is_late=True,
    ),
    "slowest": _statements(0, 100.0),
    "lock_waits": Section(
        "SELECT waiter_pid, waiter_user, waiter_application, database, locktype, mode, relation,"
        " blocker_pid, blocker_user, blocker_application, blocker_client, blocker_state,"
        f" blocker_is_waiting, {_moments('waiting_since', 'blocker_xact_start')},"
        f" left(waiter_query, {TEXT_LENGTH_MAX}) AS waiter_query,"
        f" left(blocker_query, {TEXT_LENGTH_MAX}) AS blocker_query FROM"
        # Of those that wait ahead of a session, one is enough to find the head of their queue.
        " (SELECT DISTINCT ON (waiter_pid, CASE WHEN NOT blocker_is_waiting THEN blocker_pid END) *"
        " FROM nodedb_internal.lock_waits) waits"
        f" ORDER BY blocker_is_waiting, waiting_since LIMIT {ROWS_MAX}"
    ),
    "locks": Section(
        "SELECT l.pid, a.usename, l.locktype, l.relation::regclass::text AS relation, l.mode,"
        " l.granted, array_to_string(pg_blocking_pids(l.pid), ', ') AS blocked_by,"
        " extract(epoch FROM l.waitstart) AS waiting_since,"
        f" left(a.query, {TEXT_LENGTH_MAX}) AS query"
        " FROM pg_locks l JOIN pg_stat_activity a ON a.pid = l.pid"
        " WHERE l.pid <> pg_backend_pid() AND l.locktype <> 'virtualxid'"
        f" ORDER BY l.granted, l.waitstart, l.pid LIMIT {ROWS_MAX}",
        is_late=True,
    ),
    "tables": Section("TABLE pg_stat_user_tables", 5.0, relations.tables, is_of_database=True),
    "indexes": Section("TABLE pg_stat_user_indexes", 5.0, relations.indexes, is_of_database=True),
    "sizes": Section(
        "SELECT oid, pg_table_size(oid) FROM pg_class",
        10.0,
        relations.sizes,
        is_of_database=True,
        is_late=True,
    ),
    "backups": Section(
        f"SELECT name, kind, {_moments('taken_at', 'restorable_until')}, parent, tables, rows,"
        " bytes, encrypted, location FROM nodedb_internal.backups",
        period_seconds=3.0,
    ),
    "backup_repository": Section("SELECT bytes FROM nodedb_internal.backup_repository", 3.0),
    "backup_jobs": Section(
        "SELECT kind, scheduled, description, status, node_id, progress, bytes, failures, error,"
        f" {_moments('started_at', 'succeeded_at', 'next_at')} FROM nodedb_internal.backup_jobs"
    ),
    "index_builds": Section(
        "SELECT pid, datname, command, phase, tuples_done, tuples_total, current_locker_pid,"
        " relid::regclass::text AS relation FROM pg_stat_progress_create_index"
    ),
    "schedules": Section(
        f"SELECT database, name, cron, last_status, {_moments('next_run')}, owner,"
        f" left(command, {TEXT_LENGTH_MAX}) AS command FROM nodedb_internal.all_schedules",
        period_seconds=3.0,
    ),
    "schedule_runs": Section(
        f"SELECT database, name, run_id, {_moments('started_at', 'ended_at')}, status, message,"
        f" node_id FROM nodedb_internal.all_schedule_runs ORDER BY run_id DESC LIMIT {ROWS_MAX}",
        period_seconds=3.0,
    ),
    "cluster_settings": Section(
        "SELECT name, value, default_value, node_id, fixed, description"
        " FROM nodedb_internal.settings ORDER BY name, node_id",
        period_seconds=5.0,
    ),
    "settings": Section(
        "SELECT name, setting, unit, boot_val AS default_value, category, short_desc"
        " FROM pg_settings WHERE name <> 'application_name' ORDER BY name",
        period_seconds=5.0,
    ),
}
