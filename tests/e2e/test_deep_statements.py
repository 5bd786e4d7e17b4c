"""Statements as long and as deep as PostgreSQL takes them, by every way a statement can go."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

import psycopg
import pytest

if TYPE_CHECKING:
    from collections.abc import Sequence

    from tests.lib.node_process import NodeProcess

pytestmark = pytest.mark.timeout(120)
TABLE = "CREATE TABLE t (a int, b int, c text); INSERT INTO t VALUES (2, -1, 'x')"

Rows = list[tuple[object, ...]]


def nested(before: str, value: str, after: str, count: int) -> str:
    return before * count + value + after * count


def chain(operator: str, items: Sequence[str]) -> str:
    return operator.join(items)


EACH = [str(number) for number in range(1000)]
STATEMENTS: dict[str, tuple[str, Rows]] = {
    "terms of a sum": (f"SELECT {chain('+', ['a'] * 1000)} FROM t", [(2000,)]),
    "concatenations": (f"SELECT length({chain('||', ['c'] * 1000)}) FROM t", [(1000,)]),
    "ANDs": (f"SELECT a FROM t WHERE {chain(' AND ', [f'a + {n} <> b' for n in EACH])}", [(2,)]),
    "ORs": (f"SELECT a FROM t WHERE {chain(' OR ', [f'a - {n} = b' for n in EACH])}", [(2,)]),
    "ANDs in ORs": (
        f"SELECT a FROM t WHERE {nested('b = 0 OR (a = 2 AND (', 'true', '))', 1000)}",
        [(2,)],
    ),
    "branches of a CASE": (
        f"SELECT CASE {' '.join(f'WHEN a + 1 = {n} THEN {n}' for n in EACH)} END FROM t",
        [(3,)],
    ),
    "CASEs in each other": (
        f"SELECT {nested('CASE WHEN a = 0 THEN 0 ELSE ', 'a', ' END', 1000)} FROM t",
        [(2,)],
    ),
    "values of an IN": (
        f"SELECT a FROM t WHERE a IN ({chain(',', [str(n) for n in range(10_000)])})",
        [(2,)],
    ),
    "expressions of an IN": (
        f"SELECT a FROM t WHERE a IN ({chain(',', [f'b + {n}' for n in EACH])})",
        [(2,)],
    ),
    "parentheses": (f"SELECT {nested('(', 'a', ' + 1)', 1000)} FROM t", [(1002,)]),
    "calls in each other": (f"SELECT {nested('abs(', 'a', ')', 1000)} FROM t", [(2,)]),
    "COALESCE": (f"SELECT {nested('coalesce(NULL + a, ', 'a', ')', 1000)} FROM t", [(2,)]),
    "NULLIF": (f"SELECT {nested('nullif(', 'a', ', b)', 1000)} FROM t", [(2,)]),
    "casts": (f"SELECT a{'::int8::int4' * 1000} FROM t", [(2,)]),
    "arrays": (
        f"SELECT cardinality({nested('array_append(', 'ARRAY[a]', ', 1)', 1000)}) FROM t",
        [(1001,)],
    ),
    "SELECTs in FROM": (
        f"SELECT * FROM {'(SELECT a + 1 AS a FROM ' * 300}t{') q' * 300}",
        [(302,)],
    ),
    "SELECTs with LIMIT": (
        f"SELECT * FROM {'(SELECT a + 1 AS a FROM ' * 300}t{' LIMIT 9) q' * 300}",
        [(302,)],
    ),
    "SELECTs as values": (f"SELECT {nested('(SELECT ', 'a', ')', 300)} FROM t", [(2,)]),
    "WITH in WITH": (nested("WITH q AS (", "SELECT a FROM t", ") SELECT * FROM q", 300), [(2,)]),
    "arms of UNION ALL": (chain(" UNION ALL ", ["SELECT a FROM t"] * 1000), [(2,)] * 1000),
    "arms of UNION": (chain(" UNION ", ["SELECT a FROM t"] * 1000), [(2,)]),
    "UNIONs in each other": (nested("(", "SELECT a FROM t", " UNION SELECT 2)", 300), [(2,)]),
    "columns": (
        f"SELECT {', '.join(f'a + {n} AS c{n}' for n in range(1600))} FROM t",
        [tuple(range(2, 1602))],
    ),
}  # fmt: skip


@pytest.fixture
def table(connection: psycopg.Connection) -> psycopg.Connection:
    connection.execute(TABLE)
    return connection


@pytest.mark.sample(1)
@pytest.mark.parametrize("what", STATEMENTS)
def test_a_long_or_deep_statement(table: psycopg.Connection, what: str) -> None:
    statement, rows = STATEMENTS[what]
    assert table.execute(statement).fetchall() == rows
    assert table.execute(statement, prepare=True).fetchall() == rows
    assert table.execute(f"EXPLAIN (VERBOSE) {statement}").fetchall()


@pytest.mark.sample(1)
@pytest.mark.parametrize("what", STATEMENTS)
def test_a_view_of_it(table: psycopg.Connection, what: str) -> None:
    """What ``pg_get_viewdef`` shows is read again, too."""
    statement, rows = STATEMENTS[what]
    table.execute(f"CREATE VIEW v AS {statement}")
    assert table.execute("SELECT * FROM v").fetchall() == rows
    for pretty in ("false", "true"):
        shown = table.execute(f"SELECT pg_get_viewdef('v'::regclass, {pretty})").fetchone()
        assert shown is not None
        assert table.execute(shown[0]).fetchall() == rows


def test_65535_parameters(standalone: NodeProcess) -> None:
    """On a busy machine this stalls a node for so long that a cluster would take it for hung."""
    table = standalone.connect()
    table.execute(TABLE)
    values = [2] * 65_535
    places = ["%s"] * len(values)
    found = table.execute(f"SELECT a FROM t WHERE a IN ({', '.join(places)})", values)
    assert found.fetchall() == [(2,)]
    inserted = table.execute(f"INSERT INTO t (a) VALUES ({'), ('.join(places)})", values)
    assert inserted.rowcount == len(values)


def test_a_table_of_1600_columns(table: psycopg.Connection) -> None:
    names = [f"c{number}" for number in range(1600)]
    table.execute(f"CREATE TABLE wide ({', '.join(f'{name} int' for name in names)})")
    table.execute(f"INSERT INTO wide VALUES ({', '.join(['%s'] * 1600)})", range(1600))
    table.execute(f"UPDATE wide SET {', '.join(f'{name} = {name} + 1' for name in names)}")
    assert table.execute("SELECT * FROM wide").fetchall() == [tuple(range(1, 1601))]
    with pytest.raises(psycopg.errors.TooManyColumns):
        table.execute("ALTER TABLE wide ADD more int")


@pytest.mark.sample(7)
@pytest.mark.parametrize("count", [2_500, 20_000])
@pytest.mark.parametrize(
    ("before", "value", "after"),
    [
        ("abs(", "a", ")"),
        ("", "a", " + a"),
        ("", "a", "::int8::int4"),
        ("nullif(0 + ", "a", ", b)"),
        ("(SELECT ", "a", ")"),
        ("CASE WHEN a = 0 THEN 0 ELSE ", "a", " END"),
        ("replace(", "c", "::text, 'a', 'b')"),
        ("concat('x', ", "c", ")"),
        ("array_append(", "ARRAY[1]", ", 1)"),
    ],
)
def test_beyond_what_is_possible(
    table: psycopg.Connection, before: str, value: str, after: str, count: int
) -> None:
    """An answer or 54001; the connection, and so the node, goes on."""
    statement = f"SELECT {nested(before, value, after, count)} FROM t"
    with contextlib.suppress(psycopg.errors.StatementTooComplex):
        assert len(table.execute(statement).fetchall()) == 1
    assert table.execute("SELECT 1").fetchone() == (1,)
