"""A table for each kind of key. Each has a column ``n``, which numbers its rows from 1."""

from __future__ import annotations

from typing import Final, NamedTuple


class KeyedTable(NamedTuple):
    """Statements that make the table ``t``; ``{numbers}`` is a FROM entry with the column ``i``."""

    script: str
    has_binary_ctids: bool

    def statements(self, count: int) -> str:
        """Return what makes the table anew, with so many rows."""
        numbers = f"generate_series(1, {count}) i"
        return "DROP TABLE IF EXISTS t CASCADE;" + self.script.format(numbers=numbers)


def _plain(key_type: str, key: str, *, has_binary_ctids: bool) -> KeyedTable:
    return KeyedTable(
        f"CREATE TABLE t (k {key_type} PRIMARY KEY, n int, v int DEFAULT 0);"
        f"INSERT INTO t SELECT {key}, i FROM {{numbers}}",
        has_binary_ctids,
    )


def _partitioned(key: str, *, has_binary_ctids: bool) -> KeyedTable:
    return KeyedTable(
        f"CREATE TABLE t (k {key}, n int, v int DEFAULT 0) PARTITION BY HASH (k);"
        "CREATE TABLE t0 PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER 0);"
        "CREATE TABLE t1 (v int, n int, k int NOT NULL);"
        "ALTER TABLE t ATTACH PARTITION t1 FOR VALUES WITH (MODULUS 2, REMAINDER 1);"
        "INSERT INTO t SELECT i * 997 - 9000, i FROM {numbers}",
        has_binary_ctids,
    )


KEYED_TABLES: Final = {
    "none": KeyedTable(
        "CREATE TABLE t (n int, v int DEFAULT 0); INSERT INTO t SELECT i FROM {numbers}",
        has_binary_ctids=False,
    ),
    "smallint": _plain("smallint", "i * 16 - 32784", has_binary_ctids=True),
    "integer": _plain("int", "(2147483648 - i * 40009) * (1 - i % 2 * 2)", has_binary_ctids=True),
    "bigint": _plain(
        "bigint", "i * 1000003::bigint + 1200000000 * (1 - i % 2 * 2)", has_binary_ctids=True
    ),
    "wide_bigint": _plain("bigint", "(i - 9) * 2000000000000003", has_binary_ctids=False),
    "uuid": _plain("uuid", "md5(i::text)::uuid", has_binary_ctids=False),
    "text": _plain("text", "to_hex(i)", has_binary_ctids=False),
    "composite": KeyedTable(
        "CREATE TABLE t (a int, b text, n int, v int DEFAULT 0, PRIMARY KEY (a, b));"
        "INSERT INTO t SELECT i % 7, i / 7, i FROM {numbers}",
        has_binary_ctids=False,
    ),
    "partitioned": _partitioned("int PRIMARY KEY", has_binary_ctids=True),
    "partitioned_without_key": _partitioned("int", has_binary_ctids=False),
    "inherited": KeyedTable(  # The parent and its child have the same keys.
        "CREATE TABLE t (k int PRIMARY KEY, n int, v int DEFAULT 0);"
        "CREATE TABLE t0 (PRIMARY KEY (k)) INHERITS (t);"
        "INSERT INTO t SELECT i / 2, i FROM {numbers} WHERE i % 2 = 0;"
        "INSERT INTO t0 SELECT i / 2, i FROM {numbers} WHERE i % 2 = 1",
        has_binary_ctids=True,
    ),
}
