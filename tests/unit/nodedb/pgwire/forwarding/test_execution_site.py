"""Where statements may run: what is not known to be harmless needs the lease."""

import pytest
from forwarding_world import Client, World

from nodedb.session.plans.execution_site import (
    _HARMLESS,
    _NUMBERS_TRANSACTION,
    _READS_LEADER,
    ExecutionSite,
)
from sql.functions.builtin import REGISTRY

HERE, ROWS, LEADER, EFFECTS = ExecutionSite


@pytest.fixture(scope="module")
def client() -> Client:
    """One client for all cases, since placing a statement changes nothing."""
    client = World().client(1)
    client.run("CREATE TABLE t (a int PRIMARY KEY, b text)")
    client.run("CREATE SEQUENCE s; CREATE VIEW v AS SELECT a FROM t")
    client.run("CREATE VIEW w AS SELECT nextval('s') AS n")
    client.run("PREPARE one AS SELECT 1; PREPARE rows AS SELECT a FROM t")
    client.run("PREPARE args (int) AS SELECT a FROM t WHERE a = $1")
    return client


@pytest.mark.parametrize(
    ("text", "site"),
    [
        ("SELECT 1", HERE),
        ("SELECT upper('a'), now(), current_user", HERE),
        ("SELECT * FROM generate_series(1, 3)", HERE),
        ("SELECT * FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace", HERE),
        ("SELECT * FROM information_schema.columns", HERE),
        ("SELECT * FROM pg_stat_activity", HERE),
        ("SELECT 't'::regclass", HERE),
        ("VALUES (1), (2)", HERE),
        ("SELECT * FROM t", ROWS),
        ("SELECT (SELECT max(a) FROM t)", ROWS),
        ("SELECT 1 UNION SELECT a FROM t", ROWS),
        ("WITH RECURSIVE r AS (SELECT 1 AS n UNION SELECT a FROM t, r) SELECT * FROM r", ROWS),
        ("SELECT * FROM v", ROWS),
        ("SELECT a FROM t ORDER BY random()", ROWS),
        ("SELECT count(*) FILTER (WHERE a > 1) OVER () FROM t", ROWS),
        ("SELECT currval('s')", LEADER),
        ("SELECT * FROM s", LEADER),
        ("SELECT * FROM pg_locks", LEADER),
        ("SELECT pg_blocking_pids(1)", LEADER),
        ("EXPLAIN UPDATE t SET b = ''", LEADER),
        ("COPY (SELECT 1) TO STDOUT", LEADER),
        ("UNLISTEN *", LEADER),
        ("SELECT nextval('s')", EFFECTS),
        ("SELECT CASE WHEN false THEN nextval('s') END", EFFECTS),
        ("SELECT a FROM t ORDER BY nextval('s')", EFFECTS),
        ("SELECT * FROM t LIMIT (SELECT nextval('s'))", EFFECTS),
        ("SELECT * FROM nextval('s')", EFFECTS),
        ("SELECT count(nextval('s'))", EFFECTS),
        ("SELECT 1 WHERE pg_try_advisory_lock(1)", EFFECTS),
        ("SELECT * FROM w", EFFECTS),
        ("SELECT pg_notify('a', 'b')", EFFECTS),
        ("SELECT txid_current()", EFFECTS),
        ("SELECT * FROM t FOR KEY SHARE", EFFECTS),
        ("SELECT * FROM (SELECT * FROM t FOR UPDATE) x", EFFECTS),
        ("WITH x AS (DELETE FROM t RETURNING a) SELECT 1", EFFECTS),
        ("INSERT INTO t VALUES (5, '')", EFFECTS),
        ("EXPLAIN ANALYZE DELETE FROM t", EFFECTS),
        ("EXPLAIN (ANALYZE) SELECT * FROM t", ROWS),
        ("COPY t FROM STDIN", EFFECTS),
        ("CREATE TABLE x (v int)", EFFECTS),
        ("VACUUM", EFFECTS),
        ("DECLARE c CURSOR FOR SELECT 1", EFFECTS),
        ("FETCH c", EFFECTS),
        ("CLOSE ALL", EFFECTS),
        ("DISCARD ALL", EFFECTS),
        ("DISCARD PLANS", HERE),
        ("EXECUTE one", HERE),
        ("EXECUTE rows", ROWS),
        ("EXECUTE args (nextval('s'))", EFFECTS),
        ("EXECUTE args (1)", ROWS),
        ("DO 'x'", EFFECTS),
    ],
)
def test_placement(client: Client, text: str, site: ExecutionSite) -> None:
    sited = client.session.place_text(text)
    assert [each.site for each in sited] == [site]


def test_functions_in_the_lists_exist() -> None:
    """A name that is written wrong would be forwarded, or worse, not."""
    for name in _HARMLESS | _READS_LEADER | _NUMBERS_TRANSACTION:
        assert REGISTRY.functions[name], name


def test_every_volatile_function_was_thought_of() -> None:
    """A new one goes to the leader until somebody says that it need not."""
    known = _HARMLESS | _READS_LEADER | _NUMBERS_TRANSACTION
    with_effects = {
        function.name
        for functions in REGISTRY.functions.values()
        for function in functions
        if function.volatility == "volatile" and function.name not in known
        if function.oid not in REGISTRY.support_oids  # These refuse, or read a newest definition.
    }
    assert with_effects == {
        "cursor_to_xml",
        "cursor_to_xmlschema",
        "lo_close",
        "lo_creat",
        "lo_create",
        "lo_export",
        "lo_from_bytea",
        "lo_get",
        "lo_import",
        "lo_lseek",
        "lo_lseek64",
        "lo_open",
        "lo_put",
        "lo_tell",
        "lo_tell64",
        "lo_truncate",
        "lo_truncate64",
        "lo_unlink",
        "loread",
        "lowrite",
        "nextval",
        "pg_advisory_lock",
        "pg_advisory_lock_shared",
        "pg_advisory_unlock",
        "pg_advisory_unlock_all",
        "pg_advisory_unlock_shared",
        "pg_advisory_xact_lock",
        "pg_advisory_xact_lock_shared",
        "pg_clear_attribute_stats",
        "pg_clear_relation_stats",
        "pg_copy_logical_replication_slot",
        "pg_copy_physical_replication_slot",
        "pg_create_logical_replication_slot",
        "pg_create_physical_replication_slot",
        "pg_drop_replication_slot",
        "pg_export_snapshot",
        "pg_logical_emit_message",
        "pg_logical_slot_get_binary_changes",
        "pg_logical_slot_get_changes",
        "pg_logical_slot_peek_binary_changes",
        "pg_logical_slot_peek_changes",
        "pg_notify",
        "pg_reload_conf",
        "pg_replication_origin_advance",
        "pg_replication_origin_create",
        "pg_replication_origin_drop",
        "pg_replication_origin_progress",
        "pg_replication_origin_session_is_setup",
        "pg_replication_origin_session_progress",
        "pg_replication_origin_session_reset",
        "pg_replication_origin_session_setup",
        "pg_replication_origin_xact_reset",
        "pg_replication_origin_xact_setup",
        "pg_replication_slot_advance",
        "pg_restore_attribute_stats",
        "pg_restore_relation_stats",
        "pg_show_replication_origin_status",
        "pg_stat_reset",
        "pg_stat_reset_backend_stats",
        "pg_stat_reset_replication_slot",
        "pg_stat_reset_shared",
        "pg_stat_reset_single_function_counters",
        "pg_stat_reset_single_table_counters",
        "pg_stat_reset_slru",
        "pg_stat_reset_subscription_stats",
        "pg_sync_replication_slots",
        "pg_try_advisory_lock",
        "pg_try_advisory_lock_shared",
        "pg_try_advisory_xact_lock",
        "pg_try_advisory_xact_lock_shared",
        "pg_xact_commit_timestamp",
        "query_to_xml",
        "query_to_xml_and_xmlschema",
        "query_to_xmlschema",
        "setval",
        "ts_rewrite",
        "ts_stat",
    }
