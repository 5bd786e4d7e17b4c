"""Which of PostgreSQL's own tables, views and functions are not everybody's, and whose they are.

Superusers may use all of them, pg_read_all_data read all. The implementation of a function that is
listed here need not think of it: ``sql.access`` and the calls' code ask this list.

Source: PostgreSQL 15's system_functions.sql and system_views.sql, and ``relacl``, ``proacl`` there.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.errors import InsufficientPrivilege

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.context import ExecutionContext

NOBODY: Final = -1
PG_MONITOR: Final = 3373
PG_READ_ALL_STATS: Final = 3375

RELATION_READERS: Final[dict[str, int]] = {
    **dict.fromkeys(
        (
            "_pg_foreign_data_wrappers",
            "_pg_foreign_servers",
            "_pg_foreign_table_columns",
            "_pg_foreign_tables",
            "_pg_user_mappings",
            "pg_authid",
            "pg_config",
            "pg_file_settings",
            "pg_hba_file_rules",
            "pg_ident_file_mappings",
            "pg_largeobject",
            "pg_replication_origin_status",
            "pg_shadow",
            "pg_statistic",
            "pg_statistic_ext_data",
            "pg_subscription",
            "pg_user_mapping",
            "sql_parts",
            "transforms",
        ),
        NOBODY,
    ),
    **dict.fromkeys(("pg_backend_memory_contexts", "pg_shmem_allocations"), PG_READ_ALL_STATS),
    **dict.fromkeys(("pg_aios", "pg_shmem_allocations_numa"), PG_READ_ALL_STATS),
}
"""The role that may read each system table or view."""

UPDATABLE_VIEW: Final = "pg_settings"
"""The system view that everybody may update."""

SECRET_COLUMNS: Final = {"pg_subscription": "subconninfo"}
"""Of these tables everybody may read the other columns."""

FUNCTION_USERS: Final[dict[str, int]] = {
    **dict.fromkeys(
        (
            "lo_export",
            "lo_import",
            "pg_backup_start",
            "pg_backup_stop",
            "pg_config",
            "pg_create_restore_point",
            "pg_current_logfile",
            "pg_hba_file_rules",
            "pg_ident_file_mappings",
            "pg_log_backend_memory_contexts",
            "pg_log_standby_snapshot",
            "pg_ls_dir",
            "pg_promote",
            "pg_read_binary_file",
            "pg_read_file",
            "pg_reload_conf",
            "pg_replication_origin_advance",
            "pg_replication_origin_create",
            "pg_replication_origin_drop",
            "pg_replication_origin_oid",
            "pg_replication_origin_progress",
            "pg_replication_origin_session_is_setup",
            "pg_replication_origin_session_progress",
            "pg_replication_origin_session_reset",
            "pg_replication_origin_session_setup",
            "pg_replication_origin_xact_reset",
            "pg_replication_origin_xact_setup",
            "pg_rotate_logfile",
            "pg_show_all_file_settings",
            "pg_show_replication_origin_status",
            "pg_stat_file",
            "pg_stat_have_stats",
            "pg_stat_reset",
            "pg_stat_reset_backend_stats",
            "pg_stat_reset_replication_slot",
            "pg_stat_reset_shared",
            "pg_stat_reset_single_function_counters",
            "pg_stat_reset_single_table_counters",
            "pg_stat_reset_slru",
            "pg_stat_reset_subscription_stats",
            "pg_stat_statements_reset",
            "pg_switch_wal",
            "pg_wal_replay_pause",
            "pg_wal_replay_resume",
        ),
        NOBODY,
    ),
    **dict.fromkeys(
        (
            "pg_ls_archive_statusdir",
            "pg_ls_logdir",
            "pg_ls_logicalmapdir",
            "pg_ls_logicalsnapdir",
            "pg_ls_replslotdir",
            "pg_ls_summariesdir",
            "pg_ls_tmpdir",
            "pg_ls_waldir",
        ),
        PG_MONITOR,
    ),
    **dict.fromkeys(
        ("pg_get_aios", "pg_get_backend_memory_contexts", "pg_get_shmem_allocations"),
        PG_READ_ALL_STATS,
    ),
}
"""The role that may call each function."""


def may_call(context: ExecutionContext, role_id: int, name: str) -> bool:
    """Tell whether a role may call a built-in function."""
    user = FUNCTION_USERS.get(name)
    if user is None or user in context.catalog.roles_of(role_id):
        return True
    role = context.catalog.snapshot.role_by_id(role_id)
    return role is not None and role.superuser


def guarded(name: str, function: Callable[..., Any], *, with_context: bool) -> Callable[..., Any]:
    """Return a function that takes the context and calls another, if the role may; 42501."""

    def call(context: ExecutionContext, *arguments: Any) -> Any:
        if not may_call(context, context.catalog.user_id, name):
            raise InsufficientPrivilege(f"permission denied for function {name}")
        return function(context, *arguments) if with_context else function(*arguments)

    return call
