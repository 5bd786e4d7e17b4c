"""Domains, composite types and ranges: through drivers, beside other sessions, after a restart."""

from __future__ import annotations

import asyncio
from decimal import Decimal
from typing import TYPE_CHECKING

import asyncpg
import psycopg
import pytest
from psycopg import errors
from psycopg.types.composite import CompositeInfo, register_composite
from psycopg.types.range import Range, RangeInfo, register_range

from tests.e2e.test_backup import back_up, restore
from tests.lib.actors import Stage, play
from tests.lib.cluster_process import query
from tests.lib.node_process import running

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

SCHEMA = """
CREATE DOMAIN number AS int NOT NULL CHECK (VALUE > 0);
CREATE DOMAIN price AS numeric(6,2);
CREATE TYPE item AS (name text, count number);
CREATE TYPE letters AS RANGE (subtype = text);
CREATE TABLE orders (id number PRIMARY KEY, first item UNIQUE, rest item[], total price, shelf letters);
INSERT INTO orders VALUES (1, '(nail,5)', '{"(bolt,2)"}', 1.5, '[a,c)');
"""


@pytest.fixture
def shop(connection: psycopg.Connection) -> psycopg.Connection:
    connection.execute(SCHEMA)
    return connection


@pytest.mark.parametrize("mark", ["%t", "%b"])
def test_psycopg_registers_them(shop: psycopg.Connection, mark: str) -> None:
    shop.execute("CREATE TABLE part (name text, weight int)")
    part, letters = CompositeInfo.fetch(shop, "part"), RangeInfo.fetch(shop, "letters")
    register_composite(part, shop)
    register_range(letters, shop)
    value = part.python_type('a "b", c', None)
    text = f"SELECT {mark}, {mark}, shelf FROM orders"
    found = shop.execute(text, [value, [value]], binary=mark == "%b").fetchone()
    assert found == (value, [value], Range("a", "c"))


def test_asyncpg_finds_them_by_itself(node: NodeProcess, shop: psycopg.Connection) -> None:
    async def run() -> None:
        info = shop.info
        client = await asyncpg.connect(
            host=info.host, port=info.port, user=info.user, database=info.dbname
        )
        try:
            insert = await client.prepare(
                "INSERT INTO orders VALUES ($1, $2, $3, $4) RETURNING orders"
            )
            row = await insert.fetchval(2, ("nut", 1), [("pin", 3)], Decimal("0.125"))
            assert (row["rest"][0]["count"], row["total"]) == (3, Decimal("0.13"))
            with pytest.raises(asyncpg.CheckViolationError):
                await insert.fetch(3, None, [("pin", 0)], None)
            with pytest.raises(asyncpg.CheckViolationError):
                await insert.fetch(0, None, None, None)
        finally:
            await client.close()

    asyncio.run(run())


@pytest.mark.parametrize(
    ("line", "error", "place"),
    [
        ("0\t\\N", errors.CheckViolation, 'id: "0"'),
        ("\\N\t\\N", errors.NotNullViolation, "id: null input"),
        ("3\t(a,0)", errors.CheckViolation, 'first: "(a,0)"'),
    ],
)
def test_copy_checks_domains(
    shop: psycopg.Connection, line: str, error: type[psycopg.Error], place: str
) -> None:
    with pytest.raises(error) as caught:
        with shop.cursor().copy("COPY orders (id, first) FROM STDIN") as copy:
            copy.write(f"2\t(a,1)\n{line}\n")
    assert caught.value.diag.context == f"COPY orders, line 2, column {place}"


@pytest.mark.parametrize("condition", ["id = 7", "id IN (7, 8)", "first = '(a,7)'::item"])
def test_indexes_serve_them(shop: psycopg.Connection, condition: str) -> None:
    shop.execute("INSERT INTO orders SELECT g, ('a', g)::item FROM generate_series(2, 500) g")
    shop.execute("ANALYZE orders")
    plan = shop.execute(f"EXPLAIN SELECT * FROM orders WHERE {condition}").fetchall()
    assert "Index Cond" in str(plan)


def test_nobody_sees_uncommitted_changes(node: NodeProcess, shop: psycopg.Connection) -> None:
    seen = "SELECT to_json('(a,50)'::item), pg_typeof(1::number)::text"
    with shop.transaction(force_rollback=True):
        shop.execute("ALTER TYPE item ADD ATTRIBUTE colour text")
        shop.execute("ALTER DOMAIN number ADD CHECK (VALUE < 10) NOT VALID")
        shop.execute("ALTER DOMAIN number RENAME TO digit")
        assert shop.execute("SELECT first FROM orders").fetchall() == [("(nail,5,)",)]
        assert query(node, seen) == [({"name": "a", "count": 50}, "number")]
    assert shop.execute(seen).fetchall() == query(node, seen)
    assert query(node, "SELECT first FROM orders") == [("(nail,5)",)]


@pytest.mark.usefixtures("shop")
def test_a_writer_that_waited_obeys_the_new_constraint(node: NodeProcess) -> None:
    async def script(stage: Stage) -> None:
        changer, writer = await stage.cast(2)
        await changer.run("ALTER DOMAIN price ADD CHECK (VALUE < 10)")
        writer.start("UPDATE orders SET total = 20 WHERE id = 1")
        assert await stage.settle() == {writer.process_id}
        await changer.run("COMMIT")
        with pytest.raises(errors.CheckViolation):
            await writer.end()

    play(node, script)


@pytest.mark.usefixtures("shop")
@pytest.mark.parametrize("step", [1, -1])
def test_a_table_made_meanwhile_has_the_new_attribute(node: NodeProcess, step: int) -> None:
    statements = ["ALTER TYPE item ADD ATTRIBUTE colour text", "CREATE TABLE kept (o orders[])"]

    async def script(stage: Stage) -> None:
        first, second = await stage.cast(2)
        await first.run(statements[::step][0])
        second.start(statements[::step][1])
        assert await stage.settle() == {second.process_id}
        await first.run("COMMIT")
        await second.end()
        await second.run("COMMIT")
        await first.run("INSERT INTO kept (o[1].first.colour) VALUES ('red')")
        assert await first.run("SELECT o[1].first.colour FROM kept") == [("red",)]

    play(node, script)


def test_they_are_there_after_a_restart_and_a_restore(store: Path, tmp_path: Path) -> None:
    with running(store) as node, node.connect() as connection:
        connection.execute(SCHEMA)
        connection.execute("CREATE DOMAIN paid AS orders CHECK ((VALUE).total > 0)")
        connection.execute("CREATE TABLE kept AS SELECT o::paid, NULL::pg_am AS a FROM orders o")
        connection.execute("ALTER TYPE item DROP ATTRIBUTE name, ADD ATTRIBUTE cost price")
    with running(store) as node:
        assert_kept(node)
        back_up(node, tmp_path / "backup")
    with running(tmp_path / "other") as node:
        node.connect().execute("CREATE ROLE takes_an_oid; DROP ROLE takes_an_oid")
        restore(node, tmp_path / "backup")
        assert_kept(node)


def assert_kept(node: NodeProcess) -> None:
    assert query(node, "SELECT o, a FROM kept") == [('(1,"(5,)","{""(2,)""}",1.50,"[a,c)")', None)]
    assert query(node, "SELECT id FROM orders WHERE first = '(5,)'::item") == [(1,)]
    with pytest.raises(errors.CheckViolation):
        query(node, "UPDATE kept SET o.total = 0")
