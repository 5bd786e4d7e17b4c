"""What tools ask that help to write queries: pgcli's completion, and sqlx's checks of queries."""

from typing import Any

import psycopg
import pytest

from tests.lib.node_process import NodeProcess

SHOP = """
CREATE SCHEMA shop;
CREATE TYPE shop.size AS ENUM ('s', 'l');
CREATE TABLE shop.customer (id int PRIMARY KEY, name text NOT NULL);
CREATE TABLE shop.sale (id int PRIMARY KEY, customer int NOT NULL REFERENCES shop.customer,
  note text NOT NULL DEFAULT '');
CREATE VIEW shop.names AS SELECT name FROM shop.customer;
CREATE FUNCTION shop.twice(n int DEFAULT 1) RETURNS int RETURN n * 2;
"""


@pytest.fixture
def shop(node: NodeProcess) -> Any:
    with node.connect() as connection:
        connection.execute(SHOP)
        yield connection
        connection.execute("DROP SCHEMA shop CASCADE")


@pytest.mark.usefixtures("shop")
def test_pgcli_finds_what_it_completes(node: NodeProcess) -> None:
    pgcli = pytest.importorskip("pgcli.pgexecute").PGExecute(dsn=node.dsn())
    assert "shop" in pgcli.schemata()
    assert "public" in pgcli.search_path()
    assert "nodedb" in pgcli.databases()
    assert ("shop", "sale") in pgcli.tables()
    assert ("shop", "names") in pgcli.views()
    assert ("shop", "sale", "note", "text", True, "''::text") in pgcli.table_columns()
    assert ("shop", "names", "name", "text", False, None) in pgcli.view_columns()
    assert ("shop", "size") in pgcli.datatypes()
    assert ("shop", "customer", "id", "shop", "sale", "customer") in pgcli.foreignkeys()
    [twice] = (each for each in pgcli.functions() if each.schema_name == "shop")
    assert (twice.arg_names, twice.arg_types, twice.arg_defaults) == (("n",), ("integer",), ("1",))
    assert "twice" in pgcli.function_definition("shop.twice")
    assert "shop.customer" in pgcli.view_definition("shop.names")
    pgcli.conn.close()


def outer_joined(plan: dict[str, Any]) -> set[str]:
    """Return the outputs that sqlx takes for nullable, whatever their tables say."""
    is_optional = plan.get("Join Type") == "Full" or plan.get("Parent Relationship") == "Inner"
    below = plan.get("Plans", ()) if plan.get("Join Type") in ("Left", "Right") else ()
    return set(plan["Output"] if is_optional else ()).union(*map(outer_joined, below))


@pytest.mark.parametrize(
    ("join", "nullable"),
    [
        ("JOIN shop.sale s ON s.customer = c.id", [False, False, False]),
        ("LEFT JOIN shop.sale s ON s.customer = c.id", [True, False, False]),
        ("LEFT JOIN shop.sale s ON s.id = c.id", [True, False, False]),
        ("LEFT JOIN shop.sale s ON s.id < c.id", [True, False, False]),
        ("FULL JOIN shop.sale s ON s.customer = c.id", [True, True, True]),
    ],
)
def test_sqlx_finds_the_nullable_columns_of_a_join(
    shop: psycopg.Connection, join: str, nullable: list[bool]
) -> None:
    shop.execute(
        "PREPARE checked (int) AS SELECT s.note, coalesce(c.name, ''), c.name"
        f" FROM shop.customer c {join} WHERE c.id IS DISTINCT FROM $1"
    )
    [[[explained]]] = shop.execute("EXPLAIN (VERBOSE, FORMAT JSON) EXECUTE checked (NULL)")
    optional = outer_joined(explained["Plan"])
    assert [output in optional for output in explained["Plan"]["Output"]] == nullable
