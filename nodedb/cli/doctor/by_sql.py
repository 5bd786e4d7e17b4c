"""Gathers the facts of a running node or cluster by SQL, as a superuser or ``pg_monitor``.

No statement reads a table's rows, and those that need a quorum are left out without one. Each is
asked separately: one that fails, as on an earlier release, costs only its own checks.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, TypeVar

import msgspec

from nodedb.cli.doctor import facts as f

if TYPE_CHECKING:
    from collections.abc import Callable

    Ask = Callable[[str | None, str], str]
    """Runs a query in a database (None: the first one) for its one value. Raises NotAnswered."""

Row = TypeVar("Row")
DATABASES_MAX: Final = 100
_BUSY_PERCENT: Final = 10
"""Below this use of a core, no check needs the costs of statements."""
_TRANSACTIONS: Final = """
    SELECT pid, usename, datname, application_name, state,
           extract(epoch FROM clock_timestamp() - xact_start)::float8 AS seconds
    FROM pg_stat_activity
    WHERE xact_start IS NOT NULL AND backend_type = 'client backend' AND pid <> pg_backend_pid()"""
_SLOTS: Final = """
    SELECT slot_name, database, active, wal_status, confirmed_flush_lsn::text AS position
    FROM pg_replication_slots WHERE NOT temporary"""
_QUERY_SHARE: Final = """
    SELECT sum(cpu_ms) FILTER (WHERE query !~* '(^|[^a-z_])(insert|update|delete|merge)[^a-z_]'
                                 AND query ~* '^[\\s(]*(select|table|with|begin|commit)')
           / nullif(sum(cpu_ms), 0) AS share
    FROM nodedb_internal.statement_costs"""
_DATABASES: Final = """
    SELECT datname AS name FROM pg_database WHERE datallowconn AND NOT datistemplate ORDER BY oid"""
_TABLES: Final = """
    SELECT c.relname AS name FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
    WHERE c.relkind = 'r' AND c.relpersistence <> 't'
      AND n.nspname !~ '^pg_' AND n.nspname <> 'information_schema' LIMIT 1"""
# Invalid as well, and no fault: one that is being built, and a partitioned one that awaits parts.
_INVALID_INDEXES: Final = """
    SELECT format('%I.%I', n.nspname, c.relname) AS name
    FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid
    JOIN pg_namespace n ON n.oid = c.relnamespace
    WHERE NOT i.indisvalid AND c.relkind = 'i' AND NOT EXISTS (
        SELECT FROM pg_stat_progress_create_index p
        WHERE p.relid = i.indrelid OR p.index_relid = i.indexrelid)"""
_OUTDATED_INDEXES: Final = """
    SELECT format('%I.%I', schema_name, index_name) AS name, reason
    FROM nodedb_internal.outdated_indexes"""
_SEQUENCES: Final = """
    SELECT format('%I.%I', schemaname, sequencename) AS name, data_type::text AS data_type,
           increment_by > 0 AS is_ascending,
           CASE WHEN increment_by > 0
                THEN (last_value::float8 - min_value) / (max_value::float8 - min_value)
                ELSE (max_value::float8 - last_value) / (max_value::float8 - min_value) END AS share
    FROM pg_sequences
    WHERE NOT cycle AND last_value IS NOT NULL AND max_value::float8 > min_value::float8"""
_SCHEDULES: Final = """
    SELECT name FROM nodedb_internal.schedules WHERE enabled AND last_status = 'failed'"""
_SCHEDULES_WITHOUT_LOGIN: Final = """
    SELECT name, owner FROM nodedb_internal.schedules
    WHERE enabled AND owner IN (SELECT rolname::text FROM pg_roles WHERE NOT rolcanlogin)"""
_CEILING_BYPASSES: Final = """
    WITH ceilings AS (
        SELECT setdatabase, setrole, split_part(s, '=', 1) AS name
        FROM pg_db_role_setting, unnest(setconfig) s WHERE s ~ '^nodedb[.]max_'),
    bound AS (
        SELECT DISTINCT r.oid, r.rolname, c.name
        FROM ceilings c JOIN pg_database own ON own.oid = c.setdatabase
        JOIN pg_roles r ON r.oid = coalesce(nullif(c.setrole, 0), own.datdba) AND NOT r.rolsuper
        WHERE (r.oid, c.name) NOT IN (SELECT setrole, name FROM ceilings WHERE setdatabase = 0))
    SELECT quote_ident(d.datname) AS database, quote_ident(min(b.rolname::text)) AS role
    FROM bound b, pg_database d
    WHERE d.datallowconn AND has_database_privilege('public', d.oid, 'CONNECT') AND NOT EXISTS (
        SELECT FROM ceilings c
        WHERE c.setdatabase = d.oid AND c.name = b.name AND c.setrole IN (0, b.oid))
    GROUP BY 1 ORDER BY 1"""

# A table with distribute_by was hashed on purpose, also by a release that did not note that.
_HASHED_TABLES: Final = """
    SELECT format('%I.%I', n.nspname, c.relname) AS name,
           pg_total_relation_size(c.oid) AS byte_count
    FROM nodedb_internal.table_distributions d JOIN pg_namespace n ON n.nspname = d.schema_name
    JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = d.table_name
    WHERE d.distribution = 'hash' AND NOT d.is_fixed AND c.relkind IN ('r', 'm')
      AND c.relpersistence <> 't'
      AND coalesce(array_to_string(c.reloptions, ' '), '') !~ 'distribute_by=' ORDER BY 1"""
_UNSHARDED_TABLES: Final = """
    SELECT format('%I.%I', schema_name, table_name) AS name, command
    FROM nodedb_internal.distribution_advice WHERE action = 'shard'"""


class NotAnswered(Exception):
    """A question got no answer; the message says why."""


class _Asker:
    def __init__(self, ask: Ask, unseen: list[str]) -> None:
        self.unseen = unseen
        self._ask = ask

    def must(self, query: str, kind: type[Row], database: str | None = None) -> list[Row]:
        text = self._ask(database, f"SELECT coalesce(json_agg(t), '[]') FROM ({query}) t")
        try:
            return [msgspec.convert(row, kind) for row in msgspec.json.decode(text)]
        except msgspec.MsgspecError as error:
            raise NotAnswered(f"the answer is of another release: {error}") from error

    def rows(
        self, what: str, query: str, kind: type[Row], database: str | None = None
    ) -> list[Row]:
        try:
            return self.must(query, kind, database)
        except NotAnswered as error:
            self.unseen.append(f"{what}: {error}")
            return []

    def view(self, what: str, name: str, kind: type[Row]) -> list[Row]:
        return self.rows(what, f"SELECT * FROM nodedb_internal.{name}", kind)


def gather_by_sql(ask: Ask, unseen: list[str]) -> f.ClusterFacts:
    """Ask everything. Raises NotAnswered if not even SHOW CLUSTER is."""
    asker = _Asker(ask, unseen)
    told = {
        row["property"]: row["value"]
        for row in asker.must("SELECT * FROM nodedb_internal.cluster", dict[str, Any])
    }
    cluster = f.ClusterFacts(
        asked_id=int(told["node_id"]),
        has_quorum=told["quorum"] == "yes",
        cluster_id=told.get("cluster_id") or "",
        cluster_version=int(told.get("cluster_version", 0)) if told.get("cluster_id") else 0,
    )
    _gather_nodes(asker, cluster)
    cluster.peers = asker.view("the network", "peer_health", f.ExaminedPeer)
    cluster.settings = {
        (row["node_id"] or 0, row["name"]): row["value"]
        for row in asker.view("settings of the cluster", "settings", dict[str, Any])
    }
    cluster.alerts = asker.view("alerts", "alerts", f.ExaminedAlert)
    cluster.transactions = asker.rows("transactions", _TRANSACTIONS, f.OpenTransaction)
    if any(node.locality for node in cluster.nodes):
        cluster.localities = asker.view("localities", "localities", f.ExaminedLocality)
    cluster.database_localities = asker.view(
        "localities of databases", "database_localities", f.ExaminedPlacement
    )
    if not cluster.has_quorum:
        unseen.append("locks, slots, backups and the databases' objects: there is no quorum")
        return cluster
    cluster.waits = asker.view("locks", "lock_waits", f.BlockedSession)
    cluster.slots = asker.rows("replication slots", _SLOTS, f.ExaminedSlot)
    cluster.ceiling_bypasses = asker.rows("ceilings", _CEILING_BYPASSES, f.CeilingBypass)
    if any(
        node.processes == 1 and (node.cpu_percent or 0) > _BUSY_PERCENT for node in cluster.nodes
    ):
        for row in asker.rows("costs of statements", _QUERY_SHARE, dict[str, float | None]):
            cluster.query_share = row["share"]
    cluster.jobs = asker.view("backups", "backup_jobs", f.ExaminedJob)
    names = [row["name"] for row in asker.rows("databases", _DATABASES, dict[str, str])]
    if len(names) > DATABASES_MAX:
        unseen.append(f"{len(names) - DATABASES_MAX} databases beyond the first {DATABASES_MAX}")
    cluster.databases = [_database(asker, name) for name in names[:DATABASES_MAX]]
    if cluster.cluster_id:
        for each in cluster.databases:
            what = f"distributions in database {each.name}"
            each.hashed_tables = asker.rows(what, _HASHED_TABLES, f.HashedTable, each.name)
            each.unsharded_tables = asker.rows(what, _UNSHARDED_TABLES, f.UnshardedTable, each.name)
    return cluster


def _gather_nodes(asker: _Asker, cluster: f.ClusterFacts) -> None:
    listed = asker.view("nodes", "nodes", dict[str, Any])
    health = {row["node_id"]: row for row in asker.view("figures", "node_health", dict[str, Any])}
    flags: dict[int, dict[str, list[str]]] = {}
    for row in asker.view("settings of the nodes", "node_settings", dict[str, Any]):
        own = flags.setdefault(row["node_id"], {})
        if not row["is_default"] and row["value"] is not None:
            own.setdefault(row["name"], []).append(row["value"])
    for row in listed:
        node_id = row["node_id"]
        if node_id is None:
            cluster.refusals.append((row["address"], row["last_error"]))
        elif row["state"] != "decommissioned":
            known = row | health.get(node_id, {}) | {"flags": flags.get(node_id)}
            node = msgspec.convert(
                {k: v for k, v in known.items() if v is not None}, f.ExaminedNode
            )
            cluster.nodes.append(node)
            if health and node.version is None:
                why = "it does not answer" if node.is_down else "its release does not tell"
                asker.unseen.append(f"figures and settings of node {node_id}: {why}")


def _database(asker: _Asker, name: str) -> f.ExaminedDatabase:
    found = f.ExaminedDatabase(name=name)
    try:
        found.has_tables = bool(asker.must(_TABLES, dict[str, str], name))
        invalid = asker.must(_INVALID_INDEXES, dict[str, str], name)
        found.invalid_indexes = [row["name"] for row in invalid]
        found.sequences = asker.must(_SEQUENCES, f.ExaminedSequence, name)
        found.failing_schedules = asker.must(_SCHEDULES, f.FailingSchedule, name)
        found.schedules_without_login = asker.must(_SCHEDULES_WITHOUT_LOGIN, f.OwnedSchedule, name)
        found.outdated_indexes = asker.must(_OUTDATED_INDEXES, f.OutdatedIndex, name)
    except NotAnswered as error:
        asker.unseen.append(f"database {name}: {error}")
    return found
