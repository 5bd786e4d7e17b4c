"""The extension pg_stat_statements: what is counted as one, and for whom."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import psycopg
import pytest

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.node_process import NodeProcess
    from tests.lib.servers import Serve


@pytest.fixture(scope="module")
def own_node(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    with serve(tmp_path_factory.mktemp("statements")) as node:
        node.connect().execute(
            "CREATE EXTENSION pg_stat_statements; CREATE TABLE t (id int PRIMARY KEY, v text);"
            " INSERT INTO t VALUES (1, 'a'), (2, 'b'); CREATE ROLE plain; GRANT ALL ON t TO plain"
        )
        yield node


@pytest.fixture
def admin(own_node: NodeProcess) -> Iterator[psycopg.Connection]:
    with own_node.connect() as connection:
        connection.execute("SELECT pg_stat_statements_reset()")
        yield connection


def counted(connection: psycopg.Connection, columns: str = "calls, rows") -> dict[str, Any]:
    rows = connection.execute(
        f"SELECT query, {columns} FROM pg_stat_statements WHERE query !~ 'pg_stat_statements'"
    ).fetchall()
    found = {row[0]: row[1:] for row in rows}
    assert len(found) == len(rows), rows
    return found


def test_statements_are_counted_without_their_constants(admin: psycopg.Connection) -> None:
    admin.execute("SELECT v FROM t WHERE id = 1")
    admin.execute("select v /* again */ from T where id=-7;")
    for _ in range(3):
        admin.execute("SELECT v FROM t WHERE id = %s", (2,), prepare=True)
    admin.execute("SELECT id FROM t WHERE v LIKE 'a%'; SELECT id FROM t WHERE v LIKE E'_'")
    admin.execute("PREPARE p(int) AS SELECT $1, 5 FROM t")
    admin.execute("EXECUTE p(1)")
    admin.execute("DEALLOCATE p")
    with pytest.raises(psycopg.errors.DivisionByZero):
        admin.execute("SELECT id / 0 FROM t")
    assert counted(admin) == {
        "SELECT v FROM t WHERE id = $1": (5, 4),
        "SELECT id FROM t WHERE v LIKE $1": (2, 3),
        "PREPARE p(int) AS SELECT $1, $2 FROM t": (1, 2),
    }
    sums = "min_exec_time <= mean_exec_time AND mean_exec_time <= max_exec_time, plans, toplevel"
    assert set(counted(admin, sums).values()) == {(True, 0, True)}


def test_the_variables_hold_on_the_fast_path_too(admin: psycopg.Connection) -> None:
    def work() -> None:
        for text in ("BEGIN", "SELECT v FROM t WHERE id = 1", "COMMIT") * 3:
            admin.execute(text, prepare=False)

    work()
    admin.execute("SET pg_stat_statements.track_utility = off")
    work()
    admin.execute("SET pg_stat_statements.track = none")
    work()
    admin.execute("SET pg_stat_statements.track = top")
    admin.execute("SET pg_stat_statements.track_planning = on")
    work()
    assert counted(admin, "calls, plans") == {
        "BEGIN": (3, 0),
        "SELECT v FROM t WHERE id = $1": (9, 3),
        "COMMIT": (3, 0),
    }


def test_nested_statements_are_counted_when_asked_for(admin: psycopg.Connection) -> None:
    block = "DO $$ BEGIN UPDATE t SET v = v WHERE id > 0; END $$"
    admin.execute(block)
    admin.execute("SET pg_stat_statements.track = 'all'")
    admin.execute(block)
    assert counted(admin, "toplevel, calls, rows") == {
        block: (True, 2, 0),
        "UPDATE t SET v = v WHERE id > $1": (False, 1, 2),
    }


def test_rights(admin: psycopg.Connection) -> None:
    admin.execute("SET ROLE plain")
    admin.execute("TABLE t")
    others = (
        "SELECT DISTINCT queryid, query FROM pg_stat_statements WHERE userid <> 'plain'::regrole"
    )
    assert admin.execute(others).fetchall() == [(None, "<insufficient privilege>")]
    assert counted(admin)["TABLE t"] == (1, 2)
    for text in ("SELECT pg_stat_statements_reset()", "SET pg_stat_statements.track = none"):
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            admin.execute(text)


def test_a_reset_of_a_part(admin: psycopg.Connection) -> None:
    since = admin.execute("TABLE pg_stat_statements_info").fetchall()
    admin.execute("SELECT 1 AS kept; SELECT 1 AS gone; SET ROLE plain; TABLE t")
    admin.execute("RESET ROLE")
    admin.execute("SELECT pg_stat_statements_reset(userid => 'plain'::regrole)")
    admin.execute("SELECT pg_stat_statements_reset(dbid => 1)")
    admin.execute(
        "SELECT pg_stat_statements_reset(0, 0, queryid) FROM pg_stat_statements"
        " WHERE query ~ 'gone$'"
    )
    assert set(counted(admin)) == {"SELECT $1 AS kept", "RESET ROLE"}
    assert admin.execute("TABLE pg_stat_statements_info").fetchall() == since
    admin.execute("SELECT pg_stat_statements_reset()")
    assert admin.execute("TABLE pg_stat_statements_info").fetchall() > since


def test_the_nodes_own_view_stays(admin: psycopg.Connection) -> None:
    assert len(admin.execute("TABLE pg_stat_statements").description or ()) == 43
    own = "SELECT count(*) > 0, max(p99_exec_time) >= 0 FROM pg_catalog.pg_stat_statements"
    assert admin.execute(own).fetchall() == [(True, True)]
    texts = admin.execute("SELECT DISTINCT query FROM pg_stat_statements(false)").fetchall()
    assert texts == [(None,)]


def test_each_statement_of_a_pipeline_counts(admin: psycopg.Connection) -> None:
    with admin.pipeline():
        admin.execute("SELECT id FROM t")
        admin.execute("SELECT v FROM t WHERE id = %s", (1,))
    assert counted(admin) == {"SELECT id FROM t": (1, 2), "SELECT v FROM t WHERE id = $1": (1, 1)}
