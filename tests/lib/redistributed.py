"""A table with every kind of key, and checks of what a change of its distribution has left."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import psycopg

LONG_LENGTH = 300_000
_SCHEMA = """
CREATE TABLE owner (id int PRIMARY KEY) WITH (distribution = '{start}');
INSERT INTO owner SELECT generate_series(0, 9);
CREATE TABLE t (
    id bigserial PRIMARY KEY, email text UNIQUE, owner int REFERENCES owner, amount numeric,
    code int, tags int[], body text, place int UNIQUE DEFERRABLE, UNIQUE (amount, code)
) WITH (distribution = '{start}');
CREATE INDEX ON t (owner);
CREATE UNIQUE INDEX ON t (upper(email)) WHERE code > 0;
CREATE INDEX ON t USING gin (tags);
INSERT INTO t (email, owner, amount, code, tags, place)
    SELECT nullif('e' || g, 'e5'), g % 10, g, nullif(g % 7, 0), ARRAY[g % 5, 100 + g], g
    FROM generate_series(1, {rows}) g;
ALTER TABLE t ADD later int DEFAULT 42;
CREATE TABLE child (t bigint REFERENCES t ON DELETE CASCADE) WITH (distribution = '{start}');
INSERT INTO child VALUES (1), (1), (2)
"""
_BY_INDEX = (
    "email = 'e7'",
    "email IS NULL",
    "email > ''",
    "owner = 3",
    "upper(email) = 'E8' AND code > 0",
    "amount = 14",
    "amount > 0",
    "tags @> ARRAY[2]",
    "place = 9",
    "place > 0",
)


def make_tables(connection: psycopg.Connection, start: str, rows: int) -> None:
    """Make ``t``, the table ``owner`` that it refers to, and ``child``, which refers to it."""
    connection.execute(_SCHEMA.format(start=start, rows=rows))


def rows_of(connection: psycopg.Connection, text: str, *values: Any) -> list[tuple[Any, ...]]:
    return connection.execute(text, values or None).fetchall()


def contents(connection: psycopg.Connection) -> list[tuple[Any, ...]]:
    """Return the rows of ``t``, after checking that each index finds what a scan finds."""
    rows = rows_of(connection, "SELECT id, md5(t::text) FROM t ORDER BY id")
    connection.execute("SET enable_seqscan = off")
    for condition in _BY_INDEX:
        found = rows_of(connection, f"SELECT id FROM t WHERE {condition} ORDER BY id + 0")
        scanned = f"SELECT id FROM (SELECT * FROM t OFFSET 0) t WHERE {condition} ORDER BY id"
        assert found == rows_of(connection, scanned), condition
    connection.execute("RESET enable_seqscan")
    return rows


def distribution_of(connection: psycopg.Connection, table: str) -> str:
    """Return "home" or "hash" for a table whose key is one integer."""
    vshard = rows_of(connection, f"SHOW ROUTING FOR TABLE {table} KEY (1)")[0][0]
    return "home" if vshard >= 1024 else "hash"


def change(connection: psycopg.Connection, table: str, distribution: str) -> None:
    connection.execute(f"ALTER TABLE {table} SET (distribution = '{distribution}')")
