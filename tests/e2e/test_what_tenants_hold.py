"""Definitions, variables and all that a session keeps count against a tenant's ceilings."""

import base64
from random import Random

import pytest
from psycopg import errors

from tests.e2e.test_ceilings import Tenant, refused, server, tenant
from tests.e2e.test_session_limits import PILES
from tests.lib.node_process import running

__all__ = ["server", "tenant"]

LONG = "x" * 1_100_000
MEGABYTE = "(repeat('x', 1000000) || i)"
COMMENT = f"EXECUTE format('COMMENT ON TABLE t IS %L', {MEGABYTE})"


def loop(body, count=300):
    declared = "DECLARE a text[]; c refcursor;"
    return f"DO $${declared} BEGIN FOR i IN 1..{count} LOOP {body}; END LOOP; END$$"


def test_definitions_count_against_the_size(tenant):
    tenant.run("CREATE TABLE t (v text)")
    tenant.limit("database_size", "1MB")
    texts = (
        f"COMMENT ON TABLE t IS '{LONG}'",
        f"COMMENT ON COLUMN t.v IS '{LONG}'",
        f"COMMENT ON SCHEMA public IS '{LONG}'",
        f"ALTER TABLE t ALTER v SET DEFAULT '{LONG}'",
        f"CREATE TEMP TABLE u (v text CHECK (v <> '{LONG}'))",
        f"CREATE VIEW v AS SELECT '{LONG}'",
        f"CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1 -- {LONG}'",
        f"CREATE POLICY p ON t USING (v = '{LONG}')",
        loop("EXECUTE format('CREATE DOMAIN d%s text DEFAULT %L', i, repeat('x', 50000))"),
    )
    for at, text in enumerate(texts):
        refused(tenant.sessions[at % 3], text, errors.DiskFull, "database_size")
    for holder in ("ROLE", "DATABASE"):
        with pytest.raises(errors.ProgramLimitExceeded, match="is too large"):
            tenant.run(f"ALTER {holder} {tenant.name} SET local_preload_libraries = '{LONG}'")
    half = LONG[:600_000]
    comment = f"COMMENT ON TABLE t IS '{half}'"
    tenant.run(f"BEGIN; SAVEPOINT s; {comment}; ROLLBACK TO s; {comment}; COMMIT")
    noise = base64.b85encode(Random(1).randbytes(len(half))).decode()[: len(half)]
    for text in (f"COMMENT ON COLUMN t.v IS '{half}'", f"INSERT INTO t VALUES ('{noise}')"):
        refused(tenant.run, text, errors.DiskFull, "database_size")
    tenant.run("COMMENT ON TABLE t IS NULL")
    tenant.run(f"COMMENT ON COLUMN t.v IS '{half}'")


def test_a_catalog_above_the_ceiling_shrinks(tenant):
    tenant.run(f"CREATE TABLE t (a serial, b int); COMMENT ON TABLE t IS '{LONG * 2}'")
    tenant.limit("database_size", "1MB")
    for run in tenant.sessions:
        refused(run, "CREATE TABLE u ()", errors.DiskFull, "database_size")
    tenant.run(f"COMMENT ON TABLE t IS '{LONG}'")
    tenant.run("REVOKE ALL ON t FROM public; ALTER TABLE t DROP b; TRUNCATE t RESTART IDENTITY")
    tenant.run("DROP TABLE t")
    for at, run in enumerate(tenant.sessions):
        run(f"CREATE TABLE u{at} ()")


def test_definitions_have_a_share_of_the_memory_also_after_a_restart(tmp_path):
    with running(tmp_path / "store", "--memory-bytes", str(512 << 20)) as node:
        tenant = Tenant(node)
        tenant.limit("database_size", "20GB")
        tenant.run("CREATE TABLE t ()")
        with pytest.raises(errors.DiskFull, match="share of the node's memory"):
            tenant.run(loop(COMMENT))
        tenant.admin(f"COMMENT ON TABLE t IS '{LONG * 16}'")
        node.kill()
        node.start()
        run = tenant.connect().execute
        with pytest.raises(errors.DiskFull, match="share of the node's memory"):
            run("CREATE TABLE u ()")
        run(f"COMMENT ON TABLE t IS '{LONG}'")
        run("CREATE TABLE u ()")


HOLDERS = {
    "appended": loop(f"a := a || {MEGABYTE}"),
    "subscript": loop(f"a[i] := {MEGABYTE}"),
    "into": loop(f"SELECT a || ARRAY[{MEGABYTE}] INTO a"),
    "cursor parameters": loop(f"c := NULL; a := ARRAY[{MEGABYTE}]; OPEN c FOR SELECT a"),
    "recursion": f"""CREATE FUNCTION f(i int) RETURNS int LANGUAGE plpgsql AS $$DECLARE r record;
        BEGIN SELECT {MEGABYTE} INTO r; RETURN CASE WHEN i > 0 THEN f(i - 1) END; END$$;
        SELECT f(300)""",
    "arguments": """CREATE FUNCTION f(i int, t text) RETURNS int LANGUAGE sql
        AS $$SELECT CASE WHEN i > 0 THEN f(i - 1, t || 'x') END$$;
        SELECT f(300, repeat('x', 1000000))""",
    "like": """CREATE COLLATION c (provider = icu, locale = 'und', deterministic = false);
        SELECT repeat('a', 6000000) LIKE '%_%_' COLLATE c""",
}


@pytest.mark.parametrize("kind", HOLDERS)
def test_values_count_against_the_memory(tenant, kind):
    tenant.limit("query_memory", "8MB")
    for run in tenant.sessions:
        refused(run, HOLDERS[kind], errors.OutOfMemory, "query_memory")


@pytest.mark.parametrize("value", [f"array_agg({MEGABYTE})", "format('%900000000s', max(i))"])
def test_a_call_that_asks_for_no_memory_is_measured(tenant, value):
    tenant.limit("query_memory", "8MB")
    with pytest.raises(errors.OutOfMemory, match="One computation has taken"):
        tenant.run(f"SELECT {value} IS NULL FROM generate_series(1, 900) i")


def test_shared_and_replaced_values_count_once(tenant):
    tenant.limit("query_memory", "8MB")
    for body in (f"a[i % 3] := {MEGABYTE}", f"a[i] := coalesce(a[1], {MEGABYTE})"):
        assert tenant.run(loop(body)).statusmessage == "DO"


def test_a_new_ceiling_reaches_a_compiled_function(tenant):
    body = HOLDERS["appended"].removeprefix("DO").replace("300", "$1")
    tenant.run(f"CREATE FUNCTION f(int) RETURNS void LANGUAGE plpgsql AS {body}")
    tenant.run("SELECT f(20)")
    tenant.limit("query_memory", "8MB")
    refused(tenant.run, "SELECT f(300)", errors.OutOfMemory, "query_memory")


@pytest.mark.parametrize("kind", ["cursors", "notifications with texts", "prepared statements"])
def test_the_ceiling_bounds_what_a_session_keeps(tenant, kind):
    tenant.limit("query_memory", "16MB")
    with pytest.raises(errors.OutOfMemory, match=f"its limit of {16 << 20} bytes"):
        tenant.run(PILES[kind])
