"""Session variables that nodes of earlier releases do not know.

A forwarded session on an earlier release refuses a session if RESET would go back to a value of a
variable that it has never heard of. So a gateway leaves those out until the cluster's version says
that all nodes know them. Variables with a dot in their names are nobody's, and every release takes
them, except for those that begin with ``nodedb.``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster import features
from nodedb.session.variables.settings import BY_NAME
from nodedb.session.variables.since_16 import ADDED_VARIABLES
from sql.catalog.options.ceilings import CEILINGS
from sql.catalog.options.localities import LOCALITY_SETTINGS
from sql.catalog.options.shares import SHARE_SETTINGS

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cluster.metadata.data import ClusterData

_NEWER: Final = frozenset(
    """
    archive_cleanup_command archive_command archive_library archive_timeout
    authentication_timeout backtrace_functions bgwriter_flush_after bgwriter_lru_maxpages
    bgwriter_lru_multiplier bonjour bonjour_name checkpoint_completion_target
    checkpoint_flush_after checkpoint_warning data_directory_mode data_sync_retry
    db_user_namespace default_with_oids dynamic_shared_memory_type external_pid_file
    hot_standby_feedback huge_page_size ident_file ignore_invalid_pages jit_debugging_support
    jit_profiling_support jit_provider krb_caseins_users krb_server_keyfile
    log_autovacuum_min_duration log_checkpoints log_directory log_file_mode log_filename
    log_hostname log_recovery_conflict_waits log_rotation_age log_rotation_size
    log_startup_progress_interval log_truncate_on_rotation max_logical_replication_workers
    max_pred_locks_per_page max_pred_locks_per_relation max_pred_locks_per_transaction
    max_slot_wal_keep_size max_standby_archive_delay max_standby_streaming_delay
    max_sync_workers_per_subscription min_dynamic_shared_memory min_wal_size
    old_snapshot_threshold post_auth_delay pre_auth_delay primary_slot_name promote_trigger_file
    recovery_end_command recovery_init_sync_method recovery_min_apply_delay recovery_prefetch
    recovery_target recovery_target_action recovery_target_inclusive recovery_target_lsn
    recovery_target_name recovery_target_time recovery_target_timeline recovery_target_xid
    remove_temp_files_after_crash restart_after_crash seed shared_memory_size
    shared_memory_size_in_huge_pages shared_memory_type ssl_ca_file ssl_cert_file ssl_ciphers
    ssl_crl_dir ssl_crl_file ssl_dh_params_file ssl_ecdh_curve ssl_key_file
    ssl_max_protocol_version ssl_min_protocol_version ssl_passphrase_command
    ssl_passphrase_command_supports_reload ssl_prefer_server_ciphers syslog_facility
    syslog_ident syslog_sequence_numbers syslog_split_messages trace_recovery_messages
    unix_socket_group unix_socket_permissions wal_decode_buffer_size wal_keep_size wal_log_hints
    wal_receiver_create_temp_slot wal_receiver_status_interval wal_receiver_timeout
    wal_retrieve_retry_interval wal_sync_method wal_writer_delay wal_writer_flush_after
    """.split()  # noqa: SIM905  a list of them has a line for each
)
FEATURE_OF_VARIABLE: Final = {
    **dict.fromkeys(_NEWER, features.SERVER_VARIABLES),
    "nodedb.run_as_owner": features.RUN_AS_OWNER,
    "nodedb.compiled_plans": features.COMPILED_PLANS,
    **dict.fromkeys(("nodedb.distribution", "nodedb.forwarding", "nodedb.home"), features.HOMES),
    **dict.fromkeys(LOCALITY_SETTINGS, features.LOCALITIES),
    **dict.fromkeys((*SHARE_SETTINGS, *CEILINGS), features.SHARES_AND_CEILINGS),
    "nodedb.statistics_window": features.STATEMENT_FORMS,
    "nodedb.distribute_by": features.TENANTS,
    **dict.fromkeys(
        ("nodedb.distribute_also_by", "nodedb.distribute_nullable"), features.NULL_TENANTS
    ),
    "nodedb.replica_reads": features.REPLICA_READS,
    "nodedb.strategies": features.STRATEGY_MODES,
    "nodedb.blocking_rewrites": features.TURNSTILE,
    "nodedb.postgres_version": features.SQL_18,
    "restrict_nonsystem_relation_kind": features.SQL_18,
    **{row[0]: features.SQL_18 for row in ADDED_VARIABLES},
}
"""The feature that a variable came with. Every release knows the variables that are not here."""
NEEDED_EVERYWHERE: Final = (
    "nodedb.postgres_version",
    "createrole_self_grant",
    "event_triggers",
    "scram_iterations",
    "transaction_timeout",
)
"""An older node would ignore these, so they keep their defaults until ``features.SQL_18``."""
SET_BY_NEWER_DUMPS: Final = ("transaction_timeout", "check_function_bodies", "xmloption")
"""pg_dump and pg_restore begin by setting these. The first came with 17, as MAINTAIN did."""


def known_everywhere(defaults: Mapping[str, str], cluster: ClusterData) -> dict[str, str]:
    """Return the values that any node of the cluster may be told of."""
    return {
        name: value
        for name, value in defaults.items()
        if name not in FEATURE_OF_VARIABLE or FEATURE_OF_VARIABLE[name].is_usable_in(cluster)
    }


def known_here(defaults: Mapping[str, str]) -> dict[str, str]:
    """Return the values of those that this release knows: the sender's may be a newer one."""
    return {name: value for name, value in defaults.items() if name in BY_NAME or "." in name}
