"""Row security where a corpus cannot show it: among sessions, in the past, in dumps and backups."""

from __future__ import annotations

import subprocess
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.cluster.test_exclusion import behind
from tests.e2e.test_backup import back_up, restore
from tests.e2e.test_ddl_dump import PG_DUMP, dump
from tests.lib.node_process import running

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

    Connections = list[psycopg.Connection]

SCHEMA = """
CREATE TABLE doc (id int PRIMARY KEY, tenant int, body text);
CREATE TABLE member (tenant int, who name);
INSERT INTO doc SELECT n, n % 2, 'body ' || n FROM generate_series(1, 2000) n;
ANALYZE doc;
CREATE FUNCTION fail_on(text) RETURNS bool LANGUAGE plpgsql COST 0.001
    AS $$BEGIN ASSERT $1 <> 'hidden'; RETURN true; END$$;
GRANT ALL ON doc, member TO PUBLIC;
ALTER TABLE doc ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY tenants ON doc TO tenant USING (tenant = current_setting('app.tenant')::int);
CREATE POLICY members ON doc AS RESTRICTIVE FOR DELETE
    USING (EXISTS (SELECT FROM member WHERE member.tenant = doc.tenant AND fail_on(who)));
COMMENT ON POLICY tenants ON doc IS 'by a variable';
"""
AS_TENANT = "SET ROLE tenant; SET app.tenant = 1"


@pytest.fixture(scope="module")
def secured(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    with running(tmp_path_factory.mktemp("secured") / "store", groups="3") as node:
        node.connect().execute("CREATE ROLE tenant LOGIN")
        yield node


@pytest.fixture
def clients(secured: NodeProcess) -> Iterator[Connections]:
    """A superuser, a tenant, and another superuser in a new database."""
    secured.connect().execute("CREATE DATABASE shop")
    made = [secured.connect(dbname="shop") for _ in range(3)]
    made[0].execute(SCHEMA)
    made[1].execute(AS_TENANT)
    yield made
    secured.close_connections()
    secured.connect().execute("DROP DATABASE shop WITH (FORCE)")


def plan(connection: psycopg.Connection, query: str) -> str:
    return "\n".join(line for (line,) in connection.execute(f"EXPLAIN {query}"))


@pytest.mark.parametrize(
    "statement",
    [
        "UPDATE doc SET body = 'mine' WHERE id = 1 AND fail_on(body)",
        "UPDATE doc SET body = 'mine' WHERE id < 2 AND fail_on(body)",
        (
            "SELECT * FROM doc LEFT JOIN member ON false WHERE id = 1 AND fail_on(body)"
            " FOR UPDATE OF doc"
        ),
        (
            "MERGE INTO doc USING (VALUES (1)) s (n) ON id = n AND fail_on(body)"
            " WHEN MATCHED THEN UPDATE SET body = 'mine'"
        ),
    ],
)
def test_a_row_that_is_hidden_while_one_waits_for_it(clients: Connections, statement: str) -> None:
    clients[0].execute("BEGIN; UPDATE doc SET tenant = 0, body = 'hidden' WHERE id = 1")
    outcome = behind(clients, statement, "COMMIT")
    assert isinstance(outcome, tuple), outcome
    assert outcome[0] == f"{statement.split(maxsplit=1)[0]} 0"


def test_a_statement_that_waits_for_a_policy_gets_it(clients: Connections) -> None:
    query = "SELECT body FROM doc WHERE id = 1"
    assert clients[1].execute(query).fetchall() == [("body 1",)]
    clients[0].execute("BEGIN; CREATE POLICY closed ON doc AS RESTRICTIVE USING (false)")
    assert behind(clients, query, "COMMIT") == ("SELECT 0", [])


def test_kept_plans_follow_other_sessions(clients: Connections) -> None:
    admin, tenant, _ = clients

    def found(number: int) -> set[int]:
        query = "SELECT body FROM doc WHERE id = %s"
        return {tenant.execute(query, (number,), prepare=True).rowcount for _ in range(5)}

    assert (found(1), found(2)) == ({1}, {0})
    admin.execute("CREATE ROLE readers; CREATE POLICY readers ON doc TO readers USING (true)")
    for change, rows in [
        ("GRANT readers TO tenant", 1),
        ("REVOKE readers FROM tenant", 0),
        ("ALTER ROLE tenant BYPASSRLS", 1),
        ("ALTER ROLE tenant NOBYPASSRLS", 0),
    ]:
        admin.execute(change)
        assert found(2) == {rows}, change
    tenant.execute("SELECT set_config('app.tenant', '0', false)")
    assert (found(1), found(2)) == ({0}, {1})


def test_indexes_serve_leakproof_conditions(clients: Connections) -> None:
    tenant = clients[1]
    assert "Index Cond: (id = 5)" in plan(
        tenant, "SELECT * FROM doc WHERE id = 5 AND fail_on(body)"
    )
    joined = "SELECT * FROM (VALUES (1), (2)) v (n) JOIN doc ON id = n"
    assert "Index Cond" in plan(tenant, joined)
    assert tenant.execute(joined).fetchall() == [(1, 1, 1, "body 1")]


def test_columns_and_storage_keep_to_policies(clients: Connections) -> None:
    query = "SELECT count(*), sum(10 / (id - 2) * 0) FROM doc WHERE 10 / (id - 4) < 99"
    for columns in ("off", "always"):
        clients[1].execute(f"SET nodedb.columns = {columns}")
        assert clients[1].execute(query).fetchall() == [(1000, 0)]


def test_a_condition_that_contradicts_the_policy(clients: Connections) -> None:
    clients[0].execute(
        "CREATE TABLE keyed (tenant int, id int, PRIMARY KEY (tenant, id));"
        "GRANT ALL ON keyed TO PUBLIC;"
        "ALTER TABLE keyed ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON keyed USING (tenant = 1)"
    )
    assert clients[1].execute("SELECT count(*) FROM keyed WHERE tenant = 2").fetchall() == [(0,)]


def test_a_graph_proposes_only_what_policies_pass(clients: Connections) -> None:
    admin, tenant, _ = clients
    admin.execute(
        "CREATE EXTENSION vector; ALTER TABLE doc ADD place vector(2);"
        "UPDATE doc SET place = ARRAY[id, 0];"
        "CREATE INDEX near ON doc USING hnsw (place vector_l2_ops)"
    )
    tenant.execute("SET enable_seqscan = off")
    query = "SELECT id FROM doc WHERE 10 / (id - 2) < 99 ORDER BY place <-> '[0,0]' LIMIT 3"
    assert "near" in plan(tenant, query)
    assert tenant.execute(query).fetchall() == [(1,), (3,), (5,)]


def test_the_past_is_read_under_policies(clients: Connections) -> None:
    admin, tenant, _ = clients
    admin.execute("GRANT pg_read_past TO tenant")
    past = "SELECT count(*) FROM doc AS OF SYSTEM TIME '{}'"
    [(then,)] = admin.execute("SELECT clock_timestamp()::text FROM pg_sleep(0.01)")
    admin.execute("SELECT pg_sleep(0.01); DELETE FROM doc WHERE id < 100")
    assert tenant.execute(past.format(then)).fetchall() == [(1000,)]
    admin.execute("ALTER POLICY tenants ON doc USING (false)")
    assert tenant.execute(past.format(then)).fetchall() == [(0,)]


def test_a_new_foreign_key_is_checked_for_hidden_rows(clients: Connections) -> None:
    admin, tenant, _ = clients
    admin.execute("ALTER TABLE doc OWNER TO tenant; CREATE TABLE known (id int PRIMARY KEY)")
    admin.execute("INSERT INTO known VALUES (1); GRANT ALL ON known TO tenant")
    with pytest.raises(psycopg.errors.ForeignKeyViolation) as raised:
        tenant.execute("ALTER TABLE doc ADD FOREIGN KEY (tenant) REFERENCES known")
    assert raised.value.diag.message_detail == 'Key is not present in table "known".'


@pytest.mark.skipif(PG_DUMP is None, reason="pg_dump is not installed")
@pytest.mark.usefixtures("needs_psql", "clients")
def test_dumps_and_backups_keep_policies(secured: NodeProcess, tmp_path: Path) -> None:
    script = dump(secured, "shop")
    secured.connect().execute("CREATE DATABASE loaded")
    secured.psql("-q", "-d", secured.dsn(dbname="loaded"), script=script)
    assert "CREATE POLICY members" in script
    assert dump(secured, "loaded") == script
    partial = subprocess.run(
        [str(PG_DUMP), secured.dsn(dbname="shop", user="tenant")],
        capture_output=True,
        text=True,
        check=False,
    )
    assert "would be affected by row-level security policy" in partial.stderr
    back_up(secured, tmp_path / "backup")
    with running(tmp_path / "other") as other:
        restore(other, tmp_path / "backup", "--database", "shop")
        other.stop()
    with running(tmp_path / "other") as other:
        assert dump(other, "shop") == script
        tenant = other.connect(dbname="shop")
        tenant.execute(AS_TENANT)
        assert tenant.execute("SELECT count(*) FROM doc").fetchall() == [(1000,)]


@pytest.mark.parametrize("source", ["doc", "own_doc"])
def test_a_keyset_page_is_a_range_of_an_index(clients: Connections, source: str) -> None:
    admin, tenant, _ = clients
    admin.execute("""
        CREATE INDEX by_body ON doc (body, id);
        CREATE VIEW own_doc WITH (security_barrier) AS SELECT * FROM doc WHERE tenant = 1;
        GRANT SELECT ON own_doc TO PUBLIC""")
    page = f"SELECT id FROM {source} WHERE (body, id) > ('body 995', 995::int8)"
    assert "Index Cond: (ROW(" in plan(tenant, page)
    assert sorted(tenant.execute(page)) == [(997,), (999,)]
    # Rows 996 and 998 are hidden.
    failing = f"SELECT id FROM {source} WHERE (body, 1 / (id % 2)) > ('body 995', 1)"
    assert sorted(tenant.execute(failing)) == [(997,), (999,)]


def test_a_comparison_of_composite_values_sees_no_hidden_row(clients: Connections) -> None:
    admin, tenant, _ = clients
    admin.execute("""
        CREATE TYPE pair AS (secret int, rest json);
        CREATE TABLE pairs (p pair, is_shown bool);
        INSERT INTO pairs VALUES ('(1,{})', true), ('(2,{})', false);
        CREATE VIEW shown WITH (security_barrier) AS
            SELECT p FROM pairs WHERE is_shown::text = 'true';
        GRANT SELECT ON shown TO PUBLIC""")
    # The comparison fails at the second field, where the first ones are equal.
    assert tenant.execute("SELECT FROM shown WHERE p = '(2,{})'::pair").fetchall() == []
