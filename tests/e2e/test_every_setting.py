"""Every variable there is does something that a client can see, or is listed as without effect.

A new variable without either fails here. ``EFFECTS`` has a statement whose answer another value
changes; ``ELSEWHERE`` the tests of what takes more than one connection, or a node of its own. The
others are facts: the node shows them, and no client can set them.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

import pytest
from psycopg.pq import ConnStatus, DiagnosticField, ExecStatus

from nodedb.session.variables.since_16 import ADDED_VARIABLES
from nodedb.session.variables.variable_table import VARIABLES, WITHOUT_EFFECT

if TYPE_CHECKING:
    import psycopg

    from tests.lib.node_process import NodeProcess

TESTS: Final = Path(__file__).parent


class Effect(NamedTuple):
    """A value, and a statement with its answers before it is set and after."""

    value: str
    statement: str
    before: str
    after: str


_RANDOM: Final = (
    "CREATE TEMP TABLE s AS SELECT random() AS r; SET seed = 0.5; SELECT r = random() FROM s"
)
_PLAN: Final = "EXPLAIN (COSTS off) SELECT a FROM t"
_PARTED: Final = (
    "CREATE TEMP TABLE p (a int) PARTITION BY LIST (a); "
    "CREATE TEMP TABLE p1 PARTITION OF p FOR VALUES IN (1); "
    "CREATE TEMP TABLE p2 PARTITION OF p FOR VALUES IN (2); EXPLAIN (COSTS off) SELECT"
)

EFFECTS: Final = {
    "constraint_exclusion": Effect(
        "off",
        "CREATE TEMP TABLE h (a int); CREATE TEMP TABLE h1 (CHECK (a = 1)) INHERITS (h); "
        "EXPLAIN (COSTS off) SELECT a FROM h WHERE a = 2",
        "Seq Scan on h",
        "Seq Scan on h1",
    ),
    "enable_partition_pruning": Effect("off", f"{_PARTED} a FROM p WHERE a = 1", "on p1", "on p2"),
    "enable_partitionwise_aggregate": Effect(
        "on", f"{_PARTED} a FROM p GROUP BY a", "->  Append", "Append\n  ->  HashAggregate"
    ),
    "enable_partitionwise_join": Effect(
        "on", f"{_PARTED} a FROM p JOIN p q USING (a)", "->  Append", "Append\n  ->  Hash Join"
    ),
    "row_security": Effect(
        "off",
        "CREATE TEMP TABLE s AS SELECT 1; GRANT SELECT ON s TO PUBLIC; "
        "ALTER TABLE s ENABLE ROW LEVEL SECURITY; SET ROLE other; SELECT count(*) FROM s",
        "0",
        "42501",
    ),
    "lo_compat_privileges": Effect(
        "on",
        "BEGIN; SELECT lo_create(1); SET LOCAL ROLE other; SELECT lo_unlink(1) + 6",
        "42501",
        "7",
    ),
    "xmlbinary": Effect("hex", "SELECT xmlelement(NAME a, 'A'::bytea)", "<a>QQ==</a>", "<a>41</a>"),
    "xmloption": Effect("document", "SELECT 'a'::xml", "a", "2200M"),
    "session_replication_role": Effect(
        "replica",
        "CREATE TEMP TABLE k (a int PRIMARY KEY, b int REFERENCES k); "
        "INSERT INTO k VALUES (1, 2) RETURNING b",
        "23503",
        "2",
    ),
    "default_text_search_config": Effect(
        "simple", "SELECT to_tsvector('Foxes')", "'fox':1", "'foxes':1"
    ),
    "random_seed": Effect("0.5", _RANDOM, "f", "t"),
    "application_name": Effect(
        "'x'",
        "SELECT application_name FROM pg_stat_activity WHERE pid = pg_backend_pid()",
        "",
        "x",
    ),
    "array_nulls": Effect("off", "SELECT ('{NULL}'::text[])[1] IS NULL", "t", "f"),
    "backslash_quote": Effect("off", r"SELECT E'\''", "'", "22P06"),
    "bytea_output": Effect("escape", r"SELECT 'A'::bytea", r"\x41", "A"),
    "client_min_messages": Effect(
        "error",
        "DROP TABLE IF EXISTS nosuch",
        'NOTICE: table "nosuch" does not exist, skipping',
        "",
    ),
    "DateStyle": Effect("'SQL, DMY'", "SELECT date '2020-01-02'", "2020-01-02", "02/01/2020"),
    "default_read_consistency": Effect(
        "eventual", "SHOW nodedb.read_consistency", "strong", "eventual"
    ),
    "default_transaction_deferrable": Effect("on", "SHOW transaction_deferrable", "off", "on"),
    "default_transaction_isolation": Effect(
        "serializable", "SHOW transaction_isolation", "read committed", "serializable"
    ),
    "default_transaction_read_only": Effect("on", "CREATE TABLE made ()", "", "25006"),
    "enable_bitmapscan": Effect(
        "off", f"{_PLAN} WHERE a = 1 OR b = 1", "Bitmap Heap Scan", "Seq Scan"
    ),
    "enable_hashjoin": Effect(
        "off", f"{_PLAN} JOIN (SELECT c FROM t) u USING (c)", "Hash Join", "Nested Loop"
    ),
    "enable_incremental_sort": Effect(
        "off", f"{_PLAN} ORDER BY b, c LIMIT 1", "Incremental Sort", "Seq Scan"
    ),
    "enable_indexonlyscan": Effect("off", f"{_PLAN} WHERE b = 1", "Index Only Scan", "Index Scan"),
    "enable_nestloop": Effect(
        "off",
        f"{_PLAN} JOIN (SELECT a AS x FROM t WHERE b = 1) s ON x = a",
        "Nested Loop",
        "Hash Join",
    ),
    "enable_seqscan": Effect("off", f"{_PLAN} WHERE b > 0", "Seq Scan", "Index"),
    "enable_sort": Effect("off", f"{_PLAN} WHERE c > 0 ORDER BY b", "Sort", "Index Scan"),
    "enable_indexscan": Effect("off", f"{_PLAN} WHERE b = 1 AND c > 0", "Index Scan", "Seq Scan"),
    "escape_string_warning": Effect(
        "off",
        r"SET standard_conforming_strings = off; SELECT 'a\tb'",
        "WARNING: nonstandard use of escape in a string literal\na\tb",
        "a\tb",
    ),
    "exit_on_error": Effect("on", "SELECT 1 / 0; SELECT 1", "1", "gone"),
    "extra_float_digits": Effect("0", "SELECT 0.1::float8 + 0.2", "0.30000000000000004", "0.3"),
    "IntervalStyle": Effect("iso_8601", "SELECT interval '1 day 2:00'", "1 day 02:00:00", "P1DT2H"),
    "lock_timeout": Effect("'1s'", "SHOW lock_timeout", "0", "1s"),
    "nodedb.as_of_system_time": Effect("'-1ms'", "CREATE TABLE made ()", "", "25006"),
    "nodedb.inject_retry_errors": Effect("on", "BEGIN; SELECT 1", "1", "40001"),
    "query_memory_limit": Effect(
        "64", "SELECT count(*) FROM (SELECT DISTINCT generate_series(1, 5000)) s", "5000", "53200"
    ),
    "quote_all_identifiers": Effect(
        "on",
        "SELECT quote_ident('a'), format('%I', 'a'), 'pg_class'::regclass",
        "a|a|pg_class",
        '"a"|"a"|"pg_class"',
    ),
    "seed": Effect(
        "0.5",
        _RANDOM,
        "f",
        "t",
    ),
    "role": Effect("pg_monitor", "SELECT current_user", "nodedb", "pg_monitor"),
    "search_path": Effect("pg_catalog", "SELECT current_schema", "public", "pg_catalog"),
    "session_authorization": Effect("other", "SELECT session_user", "nodedb", "other"),
    "standard_conforming_strings": Effect(
        "off",
        r"SET escape_string_warning = off; SELECT length('a\\b')",
        "4",
        "3",
    ),
    "statement_timeout": Effect("20", "SELECT pg_sleep(0.1)", "", "57014"),
    "TimeZone": Effect(
        "'Asia/Tokyo'",
        "SELECT timestamptz '2020-01-01 00:00Z'",
        "2020-01-01 00:00:00+00",
        "2020-01-01 09:00:00+09",
    ),
    "timezone_abbreviations": Effect(
        "'Australia'",
        "SELECT timestamptz '2020-01-01 10:00 EST'",
        "2020-01-01 15:00:00+00",
        "2020-01-01 00:00:00+00",
    ),
    "track_activities": Effect(
        "off",
        "SELECT state FROM pg_stat_activity WHERE pid = pg_backend_pid()",
        "active",
        "disabled",
    ),
    "transform_null_equals": Effect("on", "SELECT 1 WHERE (SELECT NULL) = NULL", "", "1"),
}

ELSEWHERE: Final = {
    "track_functions": "../oracle/corpus/218_table_statistics.sql",
    "default_table_access_method": "../oracle/corpus/243_access_methods.sql",
    "icu_validation_level": "../oracle/corpus/since_16/494_builtin_collations.sql",
    "nodedb.blocking_rewrites": "../simulation/whole/directed/test_migrating_fills.py",
    "nodedb.columns": "test_columns.py",
    "nodedb.strategies": "../unit/nodedb/session/execution/test_strategies.py",
    "nodedb.compiled_plans": "../unit/nodedb/session/execution/test_compiled.py",
    "nodedb.distribute_also_by": "../unit/nodedb/session/statements/ddl/test_new_tenant_tables.py",
    "nodedb.distribute_by": "../unit/nodedb/session/statements/ddl/test_new_tenant_tables.py",
    "nodedb.distribute_nullable": "../unit/nodedb/session/statements/ddl/test_new_tenant_tables.py",
    "nodedb.distribution": "../cluster/test_homes.py",
    "nodedb.forwarding": "../simulation/whole/directed/test_home_forwarding.py",
    "nodedb.home": "../cluster/test_homes.py",
    "nodedb.postgres_version": "test_postgres_version.py",
    "nodedb.replica_reads": "../simulation/whole/directed/test_replica_reads.py",
    "createrole_self_grant": "../oracle/corpus/since_16/541_membership_options.sql",
    **dict.fromkeys(
        ("allow_alter_system", "event_triggers", "reserved_connections", "scram_iterations"),
        "test_newer_rights.py",
    ),
    "restrict_nonsystem_relation_kind": "../oracle/corpus/since_16/538_restricted_kinds.sql",
    "transaction_timeout": "test_transaction_timeout.py",
    "nodedb.leader_locality": "../cluster/test_localities.py",
    "nodedb.replica_locality": "../cluster/test_localities.py",
    **dict.fromkeys(("nodedb.weight", "nodedb.queue_timeout"), "test_fair_shares.py"),
    "nodedb.run_as_owner": "test_restored_functions.py",
    "nodedb.statistics_window": "test_statement_costs.py",
    "wal_sender_timeout": "test_replication_protocol.py",
    **dict.fromkeys(
        (
            "check_function_bodies",
            "plpgsql.extra_errors",
            "plpgsql.extra_warnings",
            "plpgsql.variable_conflict",
        ),
        "../oracle/corpus/87_plpgsql_syntax.sql",
    ),
    "plpgsql.print_strict_params": "../oracle/corpus/89_plpgsql_queries.sql",
    "plpgsql.check_asserts": "../oracle/corpus/90_plpgsql_errors.sql",
    "transaction_deferrable": "../oracle/corpus/64_settings_that_act.sql",
    "nodedb.read_consistency": "../fault/test_cluster_partition.py",
    "transaction_isolation": "../oracle/corpus/54_transactions.sql",
    "transaction_read_only": "../cluster/test_operator.py",
    "authentication_timeout": "test_connection_places.py",
    **dict.fromkeys(
        (
            "auto_explain.log_analyze",
            "auto_explain.log_format",
            "auto_explain.log_level",
            "auto_explain.log_min_duration",
            "auto_explain.log_parameter_max_length",
            "auto_explain.log_timing",
            "auto_explain.log_verbose",
            "auto_explain.sample_rate",
        ),
        "test_plan_log.py",
    ),
    **dict.fromkeys(("auto_explain.log_buffers", "track_io_timing"), "test_shown_reads.py"),
    "autovacuum": "test_auto_analyze.py",
    "autovacuum_analyze_threshold": "test_auto_analyze.py",
    "autovacuum_naptime": "test_auto_analyze.py",
    "client_connection_check_interval": "test_lost_clients.py",
    "client_encoding": "test_encodings.py",
    "deadlock_timeout": "test_lock_views.py",
    "idle_in_transaction_session_timeout": "test_timeouts.py",
    "idle_session_timeout": "test_timeouts.py",
    "log_autovacuum_min_duration": "test_auto_analyze.py",
    "log_duration": "test_statement_log.py",
    "log_lock_failures": "test_lock_views.py",
    "log_lock_waits": "test_lock_views.py",
    "log_min_duration_statement": "test_statement_log.py",
    "log_min_error_statement": "test_statement_log.py",
    "log_parameter_max_length": "test_statement_log.py",
    "log_statement": "test_statement_log.py",
    "max_snapshot_age": "test_snapshot_age.py",
    "max_transaction_bytes": "test_node_memory.py",
    "plan_cache_mode": "test_query_plans.py",
    "tcp_keepalives_count": "test_lost_clients.py",
    "tcp_keepalives_idle": "test_lost_clients.py",
    "tcp_keepalives_interval": "test_lost_clients.py",
    "tcp_user_timeout": "test_lost_clients.py",
    "temp_file_limit": "test_memory_limit.py",
}
WITHOUT: Final = {name for _, names in WITHOUT_EFFECT for name in names.split()}
SETTABLE: Final = {"user", "superuser"}


def answer(connection: psycopg.Connection, statements: str) -> str:
    """Return notices and rows as psql prints them, or the error's code."""
    notices: list[str] = []
    connection.add_notice_handler(
        lambda notice: notices.append(f"{notice.severity}: {notice.message_primary}")
    )
    for statement in statements.split("; "):  # By itself each is read as those before it say.
        if connection.pgconn.status == ConnStatus.BAD:
            return "gone"
        result = connection.pgconn.exec_(statement.encode())
    if result.status == ExecStatus.FATAL_ERROR:
        return (result.error_field(DiagnosticField.SQLSTATE) or b"").decode()
    rows = [
        "|".join((result.get_value(row, at) or b"").decode() for at in range(result.nfields))
        for row in range(result.ntuples)
    ]
    return "\n".join([*notices, *rows])


@pytest.mark.parametrize("name", EFFECTS)
def test_another_value_changes_an_answer(node: NodeProcess, name: str) -> None:
    effect = EFFECTS[name]
    with node.connect() as connection:
        connection.execute("DROP ROLE IF EXISTS other")
        connection.execute("CREATE ROLE other")
        connection.execute("CREATE TABLE t (a int PRIMARY KEY, b int, c int)")
        connection.execute("CREATE INDEX ON t (b)")
        connection.execute("INSERT INTO t SELECT g, g, g FROM generate_series(1, 3000) g")
        connection.execute("ANALYZE t")
    for value, expected in ((None, effect.before), (effect.value, effect.after)):
        with node.connect() as connection:
            if value is not None:
                connection.execute(f"SET {name} = {value}")
            found = answer(connection, effect.statement)
        if "EXPLAIN" in effect.statement:
            assert expected in found
            assert value is not None or effect.after in effect.before or effect.after not in found
        else:
            assert found == expected


def test_every_variable_is_accounted_for(node: NodeProcess) -> None:
    assert not WITHOUT & (EFFECTS.keys() | ELSEWHERE.keys())
    for name, test in ELSEWHERE.items():
        assert name.rpartition(".")[2] in (TESTS / test).read_text(encoding="utf-8"), (
            f"{test} does not try {name}"
        )
    untried = []
    with node.connect() as connection:
        for name, *_, context, _category, _description in (*VARIABLES, *ADDED_VARIABLES):
            if name in WITHOUT or name in EFFECTS or name in ELSEWHERE:
                continue
            shown = answer(connection, f'SHOW "{name}"')
            assert shown != "42704", name
            refused = answer(connection, f"SET \"{name}\" = '{shown}'")
            if refused != "55P02":
                untried.append(f"{name} ({context})")
    assert not untried, "these can be set, and nothing tries them"
