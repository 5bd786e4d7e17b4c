"""A statement's execution site: any process, or only one that has its epoch lease.

The rule is: when in doubt, under the lease. A statement runs without one if it is known to touch
nothing but its session and the catalog, so that sessions, catalogs and the state of the cluster can
be looked at without a leader. ``EFFECTS`` is everything that may not run twice.
"""

from __future__ import annotations

# It keeps only finished results of self-contained calls.
__suspension_class__ = "preparing"

from enum import IntEnum
from typing import TYPE_CHECKING, Any, Final

from sql.ast import utility as u
from sql.ast.query import Delete, Insert, Merge, Select, SetOperation, Update, Values
from sql.binder.bound import (
    CallExpr,
    CastExpr,
    DeletePlan,
    HierarchyScan,
    InsertPlan,
    LockPlan,
    MergePlan,
    SequenceScan,
    TableScan,
    UpdatePlan,
    VirtualScan,
)
from sql.binder.tree import walk
from sql.catalog.descriptor import FIRST_USER_ID
from sql.catalog.descriptors.routines import Routine, UserOperator
from sql.catalog.descriptors.user_types import Domain
from sql.catalog.lookup.row_types import types_within
from sql.functions.numbers.random_values import RANDOM_FUNCTIONS
from sql.types.catalog import JSON, type_by_oid

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from sql.ast.query import DmlStatement
    from sql.ast.utility import Statement
    from sql.binder.bound import BoundStatement
    from sql.catalog.catalog import Catalog
    from sql.types.base import SqlType

_QUERIES: Final = (Select, SetOperation, Values, Insert, Update, Delete, Merge)


class ExecutionSite(IntEnum):
    """In the order of what a batch of several statements needs: the highest counts."""

    HERE = 0
    """Touches the session and the catalog only."""
    ROWS = 1
    """Reads rows of tables, and nothing else of the leader: a replica may do for stale reads."""
    LEADER = 2
    """Needs what only the leader has; running it twice does no harm."""
    EFFECTS = 3
    """May write, or do what cannot be taken back, or nobody knows."""


# Volatile functions, and functions of the transaction, that need nothing but their node.
_HARMLESS: Final = frozenset(
    (
        "amvalidate",
        "brin_desummarize_range",
        "brin_summarize_new_values",
        "brin_summarize_range",
        "clock_timestamp",
        "current_query",
        "gin_clean_pending_list",
        "pg_available_wal_summaries",
        "pg_cancel_backend",
        "pg_collation_actual_version",
        "pg_control_checkpoint",
        "pg_control_init",
        "pg_control_recovery",
        "pg_control_system",
        "pg_current_wal_flush_lsn",
        "pg_current_wal_insert_lsn",
        "pg_current_wal_lsn",
        "pg_current_logfile",
        "pg_log_standby_snapshot",
        "pg_wal_summary_contents",
        "pg_database_collation_actual_version",
        "pg_database_size",
        "pg_extension_config_dump",
        "pg_get_aios",
        "pg_get_loaded_modules",
        "pg_get_wait_events",
        "pg_get_wal_replay_pause_state",
        "pg_get_wal_summarizer_state",
        "pg_indexes_size",
        "pg_is_in_recovery",
        "pg_is_wal_replay_paused",
        "pg_jit_available",
        "pg_last_wal_receive_lsn",
        "pg_last_wal_replay_lsn",
        "pg_last_xact_replay_timestamp",
        "pg_ls_archive_statusdir",
        "pg_ls_summariesdir",
        "pg_ls_tmpdir",
        "pg_ls_waldir",
        "pg_partition_ancestors",
        "pg_partition_tree",
        "pg_relation_size",
        "pg_sleep",
        "pg_sleep_for",
        "pg_sleep_until",
        "pg_stat_clear_snapshot",
        "pg_stat_force_next_flush",
        "pg_stat_get_backend_io",
        "pg_stat_get_backend_wal",
        "pg_stat_get_io",
        "pg_table_size",
        "pg_tablespace_size",
        "pg_terminate_backend",
        "pg_total_relation_size",
        "pg_wal_replay_pause",
        "pg_wal_replay_resume",
        *RANDOM_FUNCTIONS,
        "set_config",
        "setseed",
        "suppress_redundant_updates_trigger",
        "timeofday",
    )
)
# What looks at the leader's memory, or at the session's part of it, without changing it.
_READS_LEADER: Final = frozenset(
    (
        "currval",
        "lastval",
        "pg_blocking_pids",
        "pg_get_sequence_data",
        "pg_isolation_test_session_is_blocked",
        "pg_listening_channels",
        "pg_lock_status",
        "pg_notification_queue_usage",
        "pg_replication_origin_oid",
        "pg_safe_snapshot_blocking_pids",
        "pg_sequence_last_value",
        "pg_stat_get_xact_blocks_fetched",
        "pg_stat_get_xact_blocks_hit",
        "pg_stat_get_xact_function_calls",
        "pg_stat_get_xact_function_self_time",
        "pg_stat_get_xact_function_total_time",
        "pg_stat_get_xact_numscans",
        "pg_stat_get_xact_tuples_deleted",
        "pg_stat_get_xact_tuples_fetched",
        "pg_stat_get_xact_tuples_hot_updated",
        "pg_stat_get_xact_tuples_inserted",
        "pg_stat_get_xact_tuples_newpage_updated",
        "pg_stat_get_xact_tuples_returned",
        "pg_stat_get_xact_tuples_updated",
        "pg_current_snapshot",
        "pg_xact_status",
        "txid_current_snapshot",
        "txid_status",
    )
)
_NUMBERS_TRANSACTION: Final = frozenset(
    (
        "pg_current_xact_id",
        "pg_current_xact_id_if_assigned",
        "txid_current",
        "txid_current_if_assigned",
    )
)
# Functions beyond the harmless ones that use only the transaction, or state that moves with it.
_OF_ANY_PROCESS: Final = frozenset(
    (
        "currval",
        "lastval",
        "nextval",
        "pg_advisory_xact_lock",
        "pg_advisory_xact_lock_shared",
        "pg_logical_emit_message",
        "pg_notify",
        "pg_try_advisory_xact_lock",
        "pg_try_advisory_xact_lock_shared",
        "uuid_generate_v4",
    )
)
_RUN_QUERIES: Final = ("table_to_xml", "schema_to_xml", "database_to_xml")
# System views of what the leader's sessions and sequences are doing.
_LEADER_VIEWS: Final = frozenset(
    (
        "all_schedule_runs",
        "all_schedules",
        "pg_cursors",
        "pg_locks",
        "pg_replication_origin",
        "pg_replication_origin_status",
        "pg_sequences",
        "pg_stat_progress_create_index",
        "pg_stat_subscription_stats",
        "pg_stat_xact_all_tables",
        "pg_stat_xact_user_functions",
        "pg_stat_xact_user_tables",
        "pg_subscription_rel",
        "schedule_history",
        "schedules",
        "subscriptions",
    )
)
_WRITES: Final = (InsertPlan, UpdatePlan, DeletePlan, MergePlan, LockPlan)

_HERE: Final = (
    u.Begin,
    u.CommitStatement,
    u.Rollback,
    u.SetTransaction,
    u.SetVariable,
    u.ShowVariable,
    u.ShowCluster,
    u.KillConnection,
    u.ResetVariable,
    u.Deallocate,
    u.EmptyStatement,
    u.Load,
)
_AT_LEADER: Final = (u.Listen, u.Unlisten, u.SetConstraints, u.ImportSnapshot, u.LockStatement)
_SAVEPOINTS: Final = (u.Savepoint, u.ReleaseSavepoint, u.RollbackToSavepoint)


def site_of_bound(bound: BoundStatement) -> ExecutionSite:
    """Return where a bound query or DML statement may run."""
    # Whatever a routine is declared to be, it may call one that writes.
    if bound.kind != "select" or bound.runs_routines:
        return ExecutionSite.EFFECTS
    # An inlined one has to be the newest definition.
    site = ExecutionSite.ROWS if bound.routines else ExecutionSite.HERE
    for node in walk(bound.plan):
        found = _site_of_node(node)
        if found > site:
            site = found
            if site is ExecutionSite.EFFECTS:
                break
    if site is ExecutionSite.HERE and _reads_only_definitions(bound):
        return ExecutionSite.ROWS
    return site


def _reads_only_definitions(bound: BoundStatement) -> bool:
    """Tell whether a query without tables reads a user's view, whose definition is its data.

    A view over system tables shows what this node knows, as they do, and so answers in a minority.
    """
    return any(number >= FIRST_USER_ID for number in bound.relations) and not any(
        isinstance(node, VirtualScan) for node in walk(bound.plan)
    )


def reads_rows_and_catalog(bound: BoundStatement) -> bool:
    """Tell whether a statement scans both tables and system tables."""
    kinds = set(map(type, walk(bound.plan)))
    return VirtualScan in kinds and (TableScan in kinds or HierarchyScan in kinds)


def made_user_types(bound: BoundStatement) -> frozenset[SqlType]:
    """Return the users' types that a statement makes values of, and so may have to check."""
    made = (node.type for node in walk(bound.plan) if isinstance(node, (CastExpr, CallExpr)))
    return frozenset(sql_type for sql_type in made if sql_type.descriptor_id)


def checks_call_routines(catalog: Catalog, types: Iterable[SqlType]) -> bool:
    """Tell whether a domain in any of some types may call a user's function or operator.

    A check also gets at one through the types that it names: by their checks, or a cast to JSON.
    """
    find, cast = catalog.snapshot.get, catalog.snapshot.cast
    reached = [part for each in types for part in types_within(catalog, each)]
    for domain in (find(each.oid) for each in reached):
        if not isinstance(domain, Domain):
            continue
        for need in domain.needed:
            if isinstance(find(need.on), (Routine, UserOperator)):
                return True
            named = type_by_oid(need.on) if domain.checks else None
            for part in types_within(catalog, named) if named else ():
                if cast(catalog.database_id, part.oid, JSON.oid):
                    return True
                if part not in reached:
                    reached.append(part)
    return False


def depends_on_process(bound: BoundStatement) -> bool:
    """Tell whether a statement may need the process of its client, apart from what routines do."""
    for node in walk(bound.plan):
        if isinstance(node, CallExpr):
            function = node.function
            if function.call is None and function.name not in _OF_ANY_PROCESS:
                site = site_of_function(function.name, function.volatility)
                if site is not ExecutionSite.HERE or function.name == "setseed":
                    return True
        elif isinstance(node, VirtualScan) or _site_of_node(node) is ExecutionSite.LEADER:
            return True
    return False


def _site_of_node(node: Any) -> ExecutionSite:
    if isinstance(node, CallExpr):
        return site_of_function(node.function.name, node.function.volatility)
    if isinstance(node, TableScan | HierarchyScan):
        # A session's connections to foreign servers are where its transactions run.
        return ExecutionSite.LEADER if node.has_foreign_rows else ExecutionSite.ROWS
    if isinstance(node, SequenceScan):
        return ExecutionSite.LEADER
    if isinstance(node, VirtualScan):
        return ExecutionSite.LEADER if node.table.name in _LEADER_VIEWS else ExecutionSite.HERE
    if isinstance(node, _WRITES):
        return ExecutionSite.EFFECTS
    return ExecutionSite.HERE


def site_of_function(name: str, volatility: str) -> ExecutionSite:
    """Return where a built-in function may run."""
    if name in _READS_LEADER:
        return ExecutionSite.LEADER
    if name in _NUMBERS_TRANSACTION or name.startswith(_RUN_QUERIES):
        return ExecutionSite.EFFECTS
    if volatility != "volatile" or name in _HARMLESS:
        return ExecutionSite.HERE
    return ExecutionSite.EFFECTS


def site_of_statement(
    statement: Statement | None,
    place_query: Callable[[DmlStatement], ExecutionSite],
    site_of_prepared: Callable[[u.ExecutePrepared], ExecutionSite],
    *,
    is_in_block: bool,
) -> ExecutionSite:
    """Return where a statement may run outside a block, or in one that has touched no rows.

    ``place_query`` knows of queries and DML, ``site_of_prepared`` of what EXECUTE names; None is
    the empty statement.
    """
    if isinstance(statement, u.ShowCluster) and statement.what.startswith("schedule"):
        return ExecutionSite.LEADER
    if statement is None or isinstance(statement, _HERE):
        return ExecutionSite.HERE
    if isinstance(statement, _QUERIES):
        return place_query(statement)
    if isinstance(statement, u.PrepareStatement):
        place_query(statement.statement)  # Raises what PREPARE would.
        return ExecutionSite.HERE
    if isinstance(statement, u.ExecutePrepared):
        return site_of_prepared(statement)
    if isinstance(statement, u.Explain):
        return _site_of_explain(statement, place_query)
    if isinstance(statement, u.Copy) and not statement.is_from:
        query = ExecutionSite.ROWS if statement.query is None else place_query(statement.query)
        return max(query, ExecutionSite.LEADER)
    if isinstance(statement, _AT_LEADER):
        return ExecutionSite.LEADER
    if isinstance(statement, _SAVEPOINTS) and not is_in_block:
        return ExecutionSite.HERE  # It fails.
    if isinstance(statement, u.Discard) and statement.what == "plans":
        return ExecutionSite.HERE
    return ExecutionSite.EFFECTS


def _site_of_explain(
    statement: u.Explain, place_query: Callable[[DmlStatement], ExecutionSite]
) -> ExecutionSite:
    """Place EXPLAIN: what only plans may be repeated, but it plans like the leader."""
    if not isinstance(statement.statement, _QUERIES):
        return ExecutionSite.EFFECTS
    site = place_query(statement.statement)
    if site is ExecutionSite.HERE or is_analyzed(statement):
        return site
    return ExecutionSite.LEADER


def is_analyzed(statement: u.Explain) -> bool:
    """Tell whether an EXPLAIN may run its statement."""
    return any(option.name.lower() == "analyze" for option in statement.options)


def changes_transaction(statement: Statement | None) -> tuple[bool, bool]:
    """Tell whether a statement may begin a transaction block, and whether it may end one."""
    if isinstance(statement, u.Begin):
        return True, False
    if isinstance(statement, (u.CommitStatement, u.Rollback)):
        return statement.chain, True
    return False, isinstance(statement, u.PrepareTransaction)
