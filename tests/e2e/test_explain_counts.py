"""EXPLAIN ANALYZE counts every node that ran, and no other."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from collections.abc import Iterator

    import psycopg


@pytest.fixture
def tables(connection: psycopg.Connection) -> psycopg.Connection:
    connection.execute("""
        SET nodedb.columns = off;
        CREATE TABLE a (id int PRIMARY KEY, g int);
        CREATE TABLE b (id int PRIMARY KEY, a_id int, g int);
        INSERT INTO a SELECT n, n % 10 FROM generate_series(1, 2000) n;
        INSERT INTO b SELECT n, n / 4, n % 4 FROM generate_series(1, 8000) n;
        CREATE INDEX ON b (a_id);
        ANALYZE""")
    return connection


def _nodes(node: dict[str, Any]) -> Iterator[dict[str, Any]]:
    yield node
    for child in node.get("Plans", ()):
        yield from _nodes(child)


def counts(connection: psycopg.Connection, query: str, name: str) -> tuple[Any, Any, Any]:
    """Return the rows, loops and removed rows of the node with an alias or a type."""
    explained = connection.execute(f"EXPLAIN (ANALYZE, FORMAT JSON) {query}".encode()).fetchall()
    nodes = _nodes(explained[0][0][0]["Plan"])
    (node,) = (each for each in nodes if name in (each.get("Alias"), each["Node Type"]))
    return node["Actual Rows"], node["Actual Loops"], node.get("Rows Removed by Filter")


def test_the_inner_side_of_an_index_join(tables: psycopg.Connection) -> None:
    joined = "SELECT * FROM a JOIN b ON b.a_id = a.id WHERE a.id IN (1, 2, 3)"
    assert counts(tables, joined, "b") == (4, 3, None)
    assert counts(tables, f"{joined} AND b.g = 1", "b") == (1, 3, 3)
    same_keys = "SELECT * FROM a JOIN b ON b.a_id = a.g WHERE a.id IN (1, 11, 21) AND b.g = 1"
    assert counts(tables, same_keys, "b") == (1, 3, 3)
    by_key = "SELECT * FROM b JOIN a ON a.id = b.a_id WHERE b.id IN (4, 5, 8)"
    assert counts(tables, by_key, "a") == (1, 3, None)
    assert counts(tables, "SELECT * FROM a JOIN b ON a_id = a.id WHERE a.id = 0", "b")[1] == 0


def test_a_join_into_a_system_table(tables: psycopg.Connection) -> None:
    query = """SELECT * FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
        WHERE relname IN ('a', 'b')"""
    assert counts(tables, query, "n")[:2] == (1, 2)


def test_a_scan_whose_rows_are_kept_by_key(tables: psycopg.Connection) -> None:
    query = "SELECT array(SELECT id FROM a x WHERE x.g = b.g) FROM b WHERE id <= 500"
    assert counts(tables, query, "x")[:2] == (200, 500)


def test_a_filter_above_another_node(tables: psycopg.Connection) -> None:
    query = "SELECT g FROM a GROUP BY g HAVING g + count(*) > 205"
    assert counts(tables, query, "HashAggregate") == (4, 1, 6)


def test_a_with_query_that_nobody_reads(tables: psycopg.Connection) -> None:
    query = "WITH w AS MATERIALIZED (SELECT * FROM b) SELECT (SELECT id FROM w) FROM a WHERE g < 0"
    assert counts(tables, query, "b")[1] == 0
