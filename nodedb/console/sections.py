"""What the pages show: one statement each, run as the visitor, so that SQL's rules hold.

To show something new, add its statement here and name the section in ``static/pages.js``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.console import direct
from nodedb.console.direct import ROWS_MAX, TEXT_LENGTH_MAX

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.console.client import StatementAnswer
    from nodedb.session.session import Session


class Section(NamedTuple):
    """A statement, and how often it is asked at most; ``read`` answers in its place."""

    text: str
    period_seconds: float = 1.0
    read: Callable[[Session], Awaitable[StatementAnswer]] | None = None


SECTIONS: Final[dict[str, Section]] = {
    "cluster": Section("SELECT property, value FROM nodedb_internal.cluster"),
    "nodes": Section(
        "SELECT n.node_id, n.liveness, n.state, n.address, n.raft_groups, p.round_trip_ms,"
        " p.circuit, p.failures, n.last_error, n.role, n.locality, n.sql_address, n.http_address"
        " FROM nodedb_internal.nodes n LEFT JOIN nodedb_internal.peer_health p"
        " ON p.node_id = n.node_id ORDER BY n.node_id"
    ),
    "groups": Section("SELECT * FROM nodedb_internal.raft_groups ORDER BY group_id"),
    "migrations": Section(
        "SELECT source_group, target_group, count(*) AS vshards, sum(bytes)::int8 AS bytes,"
        " string_agg(DISTINCT phase, ', ') AS phase, max(last_error) AS last_error"
        " FROM nodedb_internal.migrations GROUP BY source_group, target_group"
        " ORDER BY source_group, target_group"
    ),
    "vshards": Section("SHOW RANGES", 2.0, direct.vshards),
    "sessions": Section(
        "SELECT pid, usename, datname, application_name, host(client_addr), state,"
        " wait_event_type || ' / ' || wait_event AS wait,"
        " CASE WHEN state <> 'idle' THEN extract(epoch FROM query_start) END AS running_since,"
        f" left(query, {TEXT_LENGTH_MAX}) AS query FROM pg_stat_activity"
        " WHERE pid <> pg_backend_pid() AND application_name <> 'nodedb console'"
        f" ORDER BY backend_start LIMIT {ROWS_MAX}"
    ),
    "running": Section(
        "SELECT pid, usename, datname, wait_event_type || ' / ' || wait_event AS wait,"
        " extract(epoch FROM query_start) AS running_since,"
        f" left(query, {TEXT_LENGTH_MAX}) AS query FROM pg_stat_activity"
        " WHERE state = 'active' AND pid <> pg_backend_pid()"
        " AND query_start < clock_timestamp() - interval '1 second'"
        f" ORDER BY query_start LIMIT {ROWS_MAX}"
    ),
    "statements": Section("TABLE pg_stat_statements", 2.0, direct.statements),
    "slowest": Section("TABLE pg_stat_statements", 2.0, direct.slowest),
    "locks": Section(
        "SELECT l.pid, a.usename, l.locktype, l.relation::regclass::text AS relation, l.mode,"
        " l.granted, array_to_string(pg_blocking_pids(l.pid), ', ') AS blocked_by,"
        " extract(epoch FROM l.waitstart) AS waiting_since,"
        f" left(a.query, {TEXT_LENGTH_MAX}) AS query"
        " FROM pg_locks l JOIN pg_stat_activity a ON a.pid = l.pid"
        " WHERE l.pid <> pg_backend_pid() AND l.locktype <> 'virtualxid'"
        f" ORDER BY l.granted, l.waitstart, l.pid LIMIT {ROWS_MAX}"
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
