"""CREATE STATISTICS: what ANALYZE finds for it, and what the planner makes of that."""

from __future__ import annotations

import re
import time
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.lib.node_process import running

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

DEFINITIONS = "SELECT pg_get_statisticsobjdef(oid) FROM pg_statistic_ext ORDER BY stxname"


def values(connection: psycopg.Connection, query: str) -> list[object]:
    rows = connection.execute(query).fetchall()  # type: ignore[call-overload]
    return [value for (value,) in rows]


def estimate(connection: psycopg.Connection, query: str) -> int:
    plan = connection.execute(f"EXPLAIN {query}").fetchall()  # type: ignore[call-overload]
    found = re.search(r" rows=(\d+)", plan[0][0])
    assert found is not None, plan
    return int(found[1])


@pytest.fixture
def table(connection: psycopg.Connection) -> psycopg.Connection:
    """Two columns of which one decides the other: a hundred values together, not a thousand."""
    connection.execute("CREATE TABLE t (id int PRIMARY KEY, a int, b int, c text, j json)")
    connection.execute(
        "INSERT INTO t SELECT g, g % 100, g % 100 / 10, 'X' || g % 7 "
        "FROM generate_series(1, 5000) g"
    )
    connection.execute("ANALYZE t")
    return connection


def test_estimates(table: psycopg.Connection) -> None:
    both, grouped = "SELECT * FROM t WHERE a = 1 AND b = 0", "SELECT a, b FROM t GROUP BY a, b"
    expression = "SELECT * FROM t WHERE a % 10 = 1"
    before = [estimate(table, query) for query in (both, grouped, expression)]
    assert before == [5, 1000, 25]
    for kind in ("mcv", "dependencies"):
        table.execute(f"CREATE STATISTICS s ({kind}) ON a, b FROM t")  # type: ignore[call-overload]
        table.execute("ANALYZE t")
        assert estimate(table, both) == 50
        table.execute("PREPARE p (int, int) AS SELECT * FROM t WHERE a = $1 AND b = $2")
        assert estimate(table, "EXECUTE p (1, 0)") == 50
        table.execute("DEALLOCATE p")
        table.execute("DROP STATISTICS s")
    table.execute("CREATE STATISTICS s (ndistinct) ON a, b FROM t")
    table.execute("CREATE STATISTICS e ON (a % 10) FROM t")
    table.execute("ANALYZE t")
    assert estimate(table, grouped) == 100
    assert estimate(table, expression) == 500


def test_what_is_found(table: psycopg.Connection) -> None:
    table.execute("CREATE STATISTICS s ON (lower(c)), b, a FROM t")
    assert values(table, "SELECT count(*) FROM pg_stats_ext") == [0]
    table.execute("ANALYZE t")
    found = table.execute(
        "SELECT attnames, exprs, kinds, n_distinct, dependencies, most_common_vals[1:1] "
        "FROM pg_stats_ext"
    ).fetchone()
    assert found is not None
    assert found[:3] == (["a", "b"], ["lower(c)"], ["d", "f", "m", "e"])
    assert found[3] == '{"2, 3": 100, "2, -1": 700, "3, -1": 70, "2, 3, -1": 700}'
    assert '"2 => 3": 1.000000' in found[4]
    assert found[5][0][2].startswith("x")
    exprs = "SELECT expr, n_distinct FROM pg_stats_ext_exprs"
    assert table.execute(exprs).fetchall() == [("lower(c)", 7.0)]


def test_definitions_follow_their_table(table: psycopg.Connection) -> None:
    table.execute("CREATE STATISTICS s ON c, a, b FROM t")
    table.execute("CREATE STATISTICS e (mcv) ON (a + 1), id FROM t")
    table.execute("ALTER TABLE t RENAME COLUMN a TO first")
    assert values(table, DEFINITIONS) == [
        "CREATE STATISTICS public.e (mcv) ON id, (first + 1) FROM t",
        "CREATE STATISTICS public.s ON first, b, c FROM t",
    ]
    table.execute("CREATE TABLE like_t (x int, LIKE t INCLUDING ALL)")
    assert values(table, DEFINITIONS)[1:3] == [
        "CREATE STATISTICS public.like_t_first_b_c_stat ON first, b, c FROM like_t",
        "CREATE STATISTICS public.like_t_id_expr_stat (mcv) ON id, (first + 1) FROM like_t",
    ]
    table.execute("DROP TABLE like_t")
    table.execute("ALTER TABLE t ALTER first TYPE numeric")
    table.execute("ANALYZE t")
    table.execute("ALTER TABLE t DROP COLUMN b")
    table.execute("ALTER STATISTICS e RENAME TO other")
    assert values(table, "SELECT stxname FROM pg_statistic_ext") == ["other"]
    table.execute("DROP TABLE t")
    assert values(table, "SELECT count(*) FROM pg_statistic_ext") == [0]


def test_faults(table: psycopg.Connection) -> None:
    table.execute("CREATE STATISTICS s ON a, b FROM t")
    for statement, sqlstate in (
        ("CREATE STATISTICS s ON a, c FROM t", "42710"),
        ("CREATE STATISTICS e ON a FROM t", "42P17"),
        ("CREATE STATISTICS e (mcv) ON (a + 1) FROM t", "22023"),
        ("CREATE STATISTICS e ON a, a FROM t", "42701"),
        ("CREATE STATISTICS e ON a, nosuch FROM t", "42703"),
        ("CREATE STATISTICS e ON a, j FROM t", "0A000"),
        ("CREATE STATISTICS e (nosuch) ON a, b FROM t", "42601"),
        ("CREATE STATISTICS e ON (random()), a FROM t", "42P17"),
        ("CREATE STATISTICS e ON (sum(a)), a FROM t", "42803"),
        ("DROP STATISTICS nosuch", "42704"),
        ("ALTER STATISTICS s SET STATISTICS -2", "22023"),
    ):
        with pytest.raises(psycopg.Error) as caught:
            table.execute(statement)  # type: ignore[call-overload]
        assert caught.value.sqlstate == sqlstate, statement


def test_after_a_restart(store: Path) -> None:
    with running(store, "--set", "autovacuum_naptime=1") as node:
        with node.connect() as connection:
            connection.execute("CREATE TABLE t (a int, b int)")
            connection.execute("CREATE STATISTICS s ON a, b FROM t")
            connection.execute("INSERT INTO t SELECT g % 9, g % 9 FROM generate_series(1, 900) g")
            wait_for_findings(node)
        node.stop()
        node.start()
        with node.connect() as connection:
            assert values(connection, "SELECT n_distinct FROM pg_stats_ext") == ['{"1, 2": 9}']


def wait_for_findings(node: NodeProcess) -> None:
    """Have the node analyse by itself."""
    deadline = time.monotonic() + 60
    with node.connect() as connection:
        while not values(connection, "SELECT 1 FROM pg_stats_ext"):
            assert time.monotonic() < deadline
            time.sleep(0.05)
