"""Columns of the views in ``nodedb_internal``, and of the SHOW statements that they stand for.

The rows are the session's (``nodedb.session.statements.views.cluster_rows``), live at each
execution. pg_catalog and information_schema do not list these views: tools that copy or draw a
database would take them for the user's.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, cast

from sql.ast.utility import INTERNAL_SCHEMA
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import INTERNAL_SCHEMA_ID
from sql.types.catalog import BOOL, FLOAT8, INT4, INT8, INTERVAL, TEXT, TIMESTAMPTZ

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable
    from collections.abc import Sequence as SequenceOf

    from sql.functions.context import ExecutionContext
    from sql.types.base import Row, SqlType

Columns = tuple[tuple[str, "SqlType"], ...]
PROPERTIES: Final[Columns] = (("property", TEXT), ("value", TEXT))
INTERNAL_VIEWS: Final[dict[str, Columns]] = {
    "ranges": (
        ("vshard_id", INT8),
        ("group_id", INT8),
        ("leaseholder", INT8),
        ("replicas", TEXT),
        ("qps", FLOAT8),
        ("p99_latency_ms", FLOAT8),
        ("requests_total", INT8),
        ("keys", INT8),
        ("bytes", INT8),
        ("home", TEXT),
    ),
    "routing": (
        ("vshard_id", INT8),
        ("group_id", INT8),
        ("leaseholder_node_id", INT8),
        ("leaseholder_addr", TEXT),
        ("home", TEXT),
    ),
    "schema_version": PROPERTIES,
    "nodes": (
        ("node_id", INT8),
        ("address", TEXT),
        ("state", TEXT),
        ("raft_groups", TEXT),
        ("liveness", TEXT),
        ("sql_address", TEXT),
        ("http_address", TEXT),
        ("locality", TEXT),
        ("role", TEXT),
        ("last_error", TEXT),
    ),
    "cluster": PROPERTIES,
    "raft_groups": (
        ("group_id", INT8),
        ("role", TEXT),
        ("leader_id", INT8),
        ("term", INT8),
        ("commit_index", INT8),
        ("last_applied", INT8),
        ("members", INT8),
        ("vshards", INT8),
        ("learners", INT8),
        ("first_index", INT8),
        ("last_index", INT8),
        ("quiescent", BOOL),
    ),
    "peer_health": (
        ("node_id", INT8),
        ("address", TEXT),
        ("node_state", TEXT),
        ("circuit", TEXT),
        ("failures", INT8),
        ("round_trip_ms", FLOAT8),
        ("last_error", TEXT),
    ),
    "settings": (
        ("node_id", INT8),
        ("name", TEXT),
        ("value", TEXT),
        ("default_value", TEXT),
        ("type", TEXT),
        ("minimum", TEXT),
        ("maximum", TEXT),
        ("fixed", BOOL),
        ("description", TEXT),
    ),
    "migrations": (
        ("vshard_id", INT8),
        ("phase", TEXT),
        ("elapsed_ms", INT8),
        ("active", TEXT),
        ("source_group", INT8),
        ("target_group", INT8),
        ("bytes", INT8),
        ("last_error", TEXT),
    ),
    "connections": (
        ("peer_address", TEXT),
        ("transaction_state", TEXT),
    ),
    "schedules": (
        ("name", TEXT),
        ("cron", TEXT),
        ("scope", TEXT),
        ("target", TEXT),
        ("overlap", TEXT),
        ("missed_policy", TEXT),
        ("enabled", BOOL),
        ("last_status", TEXT),
        ("next_run", TIMESTAMPTZ),
        ("owner", TEXT),
        ("time_zone", TEXT),
        ("timeout", INTERVAL),
        ("history", INT8),
        ("command", TEXT),
        ("id", INT8),
        ("job_name", TEXT),
    ),
    "schedule_history": (
        ("name", TEXT),
        ("run_id", INT8),
        ("scheduled_at", TIMESTAMPTZ),
        ("started_at", TIMESTAMPTZ),
        ("ended_at", TIMESTAMPTZ),
        ("status", TEXT),
        ("message", TEXT),
        ("attempts", INT8),
        ("node_id", INT8),
        ("pid", INT4),
        ("database", TEXT),
        ("username", TEXT),
        ("command", TEXT),
        ("schedule_id", INT8),
    ),
    "collections": (
        ("name", TEXT),
        ("owner", TEXT),
        ("created_at", INT8),
        ("schema", TEXT),
    ),
    "node_health": (
        ("node_id", INT8),
        ("address", TEXT),
        ("state", TEXT),
        ("liveness", TEXT),
        ("answers", BOOL),
        ("ready", BOOL),
        ("reasons", TEXT),
        ("version", TEXT),
        ("build", TEXT),
        ("started_at", TIMESTAMPTZ),
        ("processes", INT8),
        ("cpu_count", INT8),
        ("cpu_percent", FLOAT8),
        ("cpu_starved", BOOL),
        ("memory_bytes", INT8),
        ("memory_limit_bytes", INT8),
        ("query_memory_bytes", INT8),
        ("disk_total_bytes", INT8),
        ("disk_free_bytes", INT8),
        ("store_bytes", INT8),
        ("store_room_bytes", INT8),
        ("room_level", TEXT),
        ("descriptors", INT8),
        ("descriptors_limit", INT8),
        ("connections", INT8),
        ("connections_limit", INT8),
        ("active_statements", INT8),
        ("longest_transaction_seconds", FLOAT8),
        ("replication_lag_entries", INT8),
        ("groups_leading", INT8),
        ("certificate", TEXT),
        ("certificate_expires_at", TIMESTAMPTZ),
        ("clock_offset_ms", FLOAT8),
        ("clock_uncertainty_ms", FLOAT8),
        ("store", TEXT),
        ("log_flush_ms", FLOAT8),
        ("wire_version", INT8),
    ),
    "lock_waits": (
        ("waiter_pid", INT4),
        ("waiter_node_id", INT8),
        ("waiter_user", TEXT),
        ("waiter_application", TEXT),
        ("waiter_query", TEXT),
        ("database", TEXT),
        ("locktype", TEXT),
        ("mode", TEXT),
        ("relation", TEXT),
        ("waiting_since", TIMESTAMPTZ),
        ("wait_seconds", FLOAT8),
        ("blocker_pid", INT4),
        ("blocker_node_id", INT8),
        ("blocker_user", TEXT),
        ("blocker_application", TEXT),
        ("blocker_client", TEXT),
        ("blocker_state", TEXT),
        ("blocker_query", TEXT),
        ("blocker_xact_start", TIMESTAMPTZ),
        ("blocker_is_waiting", BOOL),
    ),
    "statements": (
        ("queryid", INT8),
        ("database", TEXT),
        ("username", TEXT),
        ("query", TEXT),
        ("calls", INT8),
        ("rows", INT8),
        ("total_ms", FLOAT8),
        ("mean_ms", FLOAT8),
        ("min_ms", FLOAT8),
        ("max_ms", FLOAT8),
        ("nodes", INT8),
        ("p99_ms", FLOAT8),
    ),
    "node_history": (
        ("node_id", INT8),
        ("at", TIMESTAMPTZ),
        ("seconds", INT8),
        ("statements_per_second", FLOAT8),
        ("errors_per_second", FLOAT8),
        ("latency_mean_ms", FLOAT8),
        ("latency_p50_ms", FLOAT8),
        ("latency_p99_ms", FLOAT8),
        ("cpu_percent", FLOAT8),
        ("memory_bytes", INT8),
        ("disk_free_bytes", INT8),
        ("store_bytes", INT8),
        ("connections", INT8),
        ("lock_waits", INT8),
        ("replication_lag_entries", INT8),
    ),
    "events": (
        ("at", TIMESTAMPTZ),
        ("node_id", INT8),
        ("severity", TEXT),
        ("kind", TEXT),
        ("subject", TEXT),
        ("message", TEXT),
    ),
    "alerts": (
        ("name", TEXT),
        ("severity", TEXT),
        ("node_id", INT8),
        ("since", TIMESTAMPTZ),
        ("summary", TEXT),
        ("action", TEXT),
    ),
    "node_settings": (
        ("node_id", INT8),
        ("name", TEXT),
        ("value", TEXT),
        ("is_default", BOOL),
    ),
    "backups": (
        ("name", TEXT),
        ("kind", TEXT),
        ("taken_at", TIMESTAMPTZ),
        ("restorable_until", TIMESTAMPTZ),
        ("parent", TEXT),
        ("tables", INT8),
        ("rows", INT8),
        ("bytes", INT8),
        ("encrypted", BOOL),
        ("location", TEXT),
    ),
    "backup_jobs": (
        ("kind", TEXT),
        ("scheduled", BOOL),
        ("description", TEXT),
        ("status", TEXT),
        ("node_id", INT8),
        ("started_at", TIMESTAMPTZ),
        ("succeeded_at", TIMESTAMPTZ),
        ("next_at", TIMESTAMPTZ),
        ("progress", FLOAT8),
        ("bytes", INT8),
        ("failures", INT8),
        ("error", TEXT),
    ),
    "all_schedules": (
        ("database", TEXT),
        ("name", TEXT),
        ("cron", TEXT),
        ("last_status", TEXT),
        ("next_run", TIMESTAMPTZ),
        ("owner", TEXT),
        ("command", TEXT),
    ),
    "all_schedule_runs": (
        ("database", TEXT),
        ("name", TEXT),
        ("run_id", INT8),
        ("started_at", TIMESTAMPTZ),
        ("ended_at", TIMESTAMPTZ),
        ("status", TEXT),
        ("message", TEXT),
        ("node_id", INT8),
    ),
    "outdated_indexes": (("schema_name", TEXT), ("index_name", TEXT), ("reason", TEXT)),
}
"""By name; the order gives the OIDs, so new views come last."""


def internal_views() -> tuple[VirtualTable, ...]:
    """Return the views."""
    return tuple(
        VirtualTable(
            oid=INTERNAL_SCHEMA_ID + number,
            schema_id=INTERNAL_SCHEMA_ID,
            name=name,
            columns=columns,
            rows=_rows_of(f"{INTERNAL_SCHEMA}.{name}"),
            is_view=True,
        )
        for number, (name, columns) in enumerate(INTERNAL_VIEWS.items(), 1)
    )


def _rows_of(name: str) -> Callable[[Any], Awaitable[SequenceOf[Row]]]:
    def rows(context: object) -> Awaitable[SequenceOf[Row]]:
        return cast("ExecutionContext", context).cluster_rows(name)

    return rows
