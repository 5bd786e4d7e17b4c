"""Random changes of rows and definitions, of every kind that an archived log has to follow."""

from __future__ import annotations

import contextlib
from collections import Counter
from random import Random
from typing import TYPE_CHECKING

import psycopg

if TYPE_CHECKING:
    from collections.abc import Callable

SETUP = """
CREATE EXTENSION citext;
CREATE TYPE mood AS ENUM ('low', 'high');
CREATE TYPE pair AS (n int, m mood);
CREATE DOMAIN code AS text CHECK (VALUE <> '');
CREATE COLLATION blind (provider = icu, locale = 'und-u-ks-level1', deterministic = false);
CREATE SEQUENCE tickets
"""
KEYS = {
    "int PRIMARY KEY": "{n}",
    "int": "{n}",
    "serial PRIMARY KEY": "nextval(pg_get_serial_sequence('{t}', 'k'))",
    "bigint PRIMARY KEY": "nextval('tickets')",
    "numeric PRIMARY KEY": "round({n} / 4.0, 2)",
    "citext PRIMARY KEY": "chr(65 + {n} % 2 * 32 + {n} % 26) || {n}",
    'text COLLATE "de-x-icu" PRIMARY KEY': "chr(220 + {n} % 9) || {n}",
    "text COLLATE blind PRIMARY KEY": "chr(220 + {n} % 9) || {n}",
    "code PRIMARY KEY": "'c' || {n}",
    "pair PRIMARY KEY": "ROW({n}, 'low')::pair",
    "mood[] PRIMARY KEY": "array_fill('high'::mood, ARRAY[1 + {n} % 40])",
    "int PRIMARY KEY DEFERRABLE": "{n}",
}
"""The definition of a table's column ``k``, and its value for a number."""
LONG = "repeat(md5('{r}') || 'é', 9000)"
INSERT = "INSERT INTO {t} (k, a, b) SELECT {key}, g, 'r{r}' FROM generate_series({r}, {r} + 25) g"
UPDATE = "UPDATE {t} SET a = a + 1 WHERE a % 3 = {r} % 3"
DELETE = "DELETE FROM {t} WHERE a % 7 = {r} % 7"
ON_ROWS = {
    "insert": INSERT,
    "update": UPDATE,
    "delete": DELETE,
    "two tables": f"{UPDATE}; UPDATE parted SET k = k + 1 WHERE a % 2 = 0",
    "new key": "UPDATE {t} SET k = {other_key} WHERE a = (SELECT max(a) FROM {t})",
    "respelled key": "UPDATE spelled SET k = round(k, {r} % 4), c = "
    "CASE {r} % 2 WHEN 0 THEN upper(c) ELSE lower(c) END",
    "long value": f"UPDATE {{t}} SET b = {LONG} WHERE a = (SELECT min(a) FROM {{t}})",
    "long row": f"INSERT INTO long VALUES ({{r}}, 0, {LONG}, convert_to({LONG}, 'UTF8'), "
    f"jsonb_build_object('x', {LONG}))",
    "beside long values": "UPDATE long SET a = a + 1",
    "long row moved": "UPDATE long SET k = k + 1000 WHERE k = (SELECT min(k) FROM long)",
    "long row deleted": "DELETE FROM long WHERE k < (SELECT max(k) FROM long) AND k % 2 = {r} % 2",
    "stamp": "SELECT xmin FROM {t}; UPDATE {t} SET a = a RETURNING xmin",
    "partition's rows": "INSERT INTO parted SELECT g, g FROM generate_series({r} % 90, 99, 7) g",
    "large object": "SELECT lo_put(lo_from_bytea(0, 'r{r}'), 5000, 'behind')",
    "large object gone": "SELECT lo_unlink(min(oid)) FROM pg_largeobject_metadata",
    "setval": "SELECT setval('tickets', nextval('tickets') + {r})",
    "undone": f"BEGIN; {DELETE}; SAVEPOINT s; TRUNCATE {{t}}; ROLLBACK TO s; COMMIT",
    "temporary": "CREATE TEMP TABLE IF NOT EXISTS mine (k serial); INSERT INTO mine DEFAULT VALUES",
}
ON_DEFINITIONS = {
    "truncate": "TRUNCATE {t}",
    "truncate amid rows": f"{UPDATE}; TRUNCATE {{t}} RESTART IDENTITY; {INSERT}",
    "alter type": "ALTER TABLE {t} ALTER a TYPE bigint USING a + 1",
    "rewrites amid rows": f"{DELETE}; ALTER TABLE {{t}} ALTER a TYPE int USING a + 1; {UPDATE}; "
    f"ALTER TABLE {{t}} ALTER a TYPE bigint USING a - 1; {DELETE}",
    "rewrite long values": "ALTER TABLE long ALTER a TYPE int USING a + 1; UPDATE long SET a = 0",
    "new primary key": "ALTER TABLE {t} DROP CONSTRAINT IF EXISTS {t}_pkey; "
    "ALTER TABLE {t} ADD COLUMN s{r} serial, ADD PRIMARY KEY (s{r}, a)",
    "add column": "ALTER TABLE {t} ADD COLUMN c{r} numeric DEFAULT {r}.50",
    "add column amid rows": f"{UPDATE}; ALTER TABLE {{t}} ADD COLUMN d{{r}} mood DEFAULT 'low'; "
    f"{INSERT}",
    "drop column": "ALTER TABLE {t} DROP COLUMN b, ADD COLUMN b text DEFAULT 'anew'",
    "drop long column": "ALTER TABLE long DROP COLUMN j, ADD COLUMN j jsonb",
    "swap names": "ALTER TABLE {t} RENAME TO {t}_old; CREATE TABLE {t} (LIKE {t}_old); "
    "INSERT INTO {t} SELECT * FROM {t}_old; DROP TABLE {t}_old CASCADE",
    "unlogged": "ALTER TABLE {t} SET UNLOGGED",
    "index": "CREATE INDEX CONCURRENTLY ON {t} (a)",
    "analyze": "ANALYZE {t}",
    "partition": "ALTER TABLE parted DETACH PARTITION part1; DELETE FROM part1 WHERE k % 2 = 0; "
    "ALTER TABLE parted ATTACH PARTITION part1 FOR VALUES FROM (0) TO (50)",
    "new partition": "DROP TABLE part2; CREATE TABLE part2 PARTITION OF parted DEFAULT",
    "materialized view": "DROP MATERIALIZED VIEW seen; CREATE MATERIALIZED VIEW seen AS "
    "SELECT k, sum(a) + {r} FROM parted GROUP BY k; CREATE UNIQUE INDEX ON seen (k)",
    "refresh": "REFRESH MATERIALIZED VIEW seen",
    "refresh concurrently": "REFRESH MATERIALIZED VIEW CONCURRENTLY seen",
    "restart sequence": "ALTER SEQUENCE tickets RESTART {r}00000",
    "enum": "ALTER TYPE mood ADD VALUE 'm{r}' BEFORE 'high'",
    "role": "CREATE ROLE r{r} PASSWORD 'x'; GRANT SELECT ON long TO r{r}",
    "made and dropped": "CREATE TABLE brief{r} AS SELECT * FROM long; DROP TABLE brief{r}; "
    "COMMENT ON TABLE long IS '{r}'",
    "schema": "CREATE SCHEMA s{r}; CREATE TABLE s{r}.copy AS SELECT * FROM parted",
}
FIXED = """
CREATE TABLE long (k int PRIMARY KEY, a int, t text, y bytea, j jsonb);
CREATE TABLE spelled (k numeric, c citext, PRIMARY KEY (k, c));
INSERT INTO spelled SELECT g, 'c' || g FROM generate_series(1, 5) g;
CREATE TABLE parted (k int, a int) PARTITION BY RANGE (k);
CREATE TABLE part1 PARTITION OF parted FOR VALUES FROM (0) TO (50);
CREATE TABLE part2 PARTITION OF parted DEFAULT;
CREATE MATERIALIZED VIEW seen AS SELECT k, sum(a) FROM parted GROUP BY k;
CREATE UNIQUE INDEX ON seen (k)
"""
KINDS = (*ON_ROWS, *ON_DEFINITIONS, "create", "drop", "template")


def set_up(connection: psycopg.Connection) -> None:
    """Make what the statements count on, and a template for databases."""
    connection.execute(SETUP)
    connection.execute(FIXED)
    for number, key in enumerate(KEYS):
        connection.execute(f"CREATE TABLE t{number} (k {key}, a int, b text)")
        connection.execute(INSERT.format(**_words(number, 1)))


def _words(number: int, r: int) -> dict[str, object]:
    value, table = list(KEYS.values())[number], f"t{number}"
    key, other = (value.format(n=n, t=table) for n in ("g", f"({r} + 5000)"))
    return {"t": table, "r": r, "key": key, "other_key": other}


class LogWorkload:
    """One session's. Statements may fail: ``done`` counts those of each kind that did not."""

    def __init__(self, connect: Callable[[], psycopg.Connection], seed: int) -> None:
        self.done: Counter[str] = Counter()
        self.failed: dict[str, str] = {}
        self._connect = connect
        self._random = Random(seed)
        self._connection: psycopg.Connection | None = None
        self._coming: list[str] = []

    def step(self) -> None:
        """Run a transaction; each kind has its turn before any has the next."""
        if not self._coming:
            self._coming = [*KINDS, *ON_ROWS, "insert", "insert", "long row"]
            self._random.shuffle(self._coming)
        kind = self._coming.pop()
        for _ in range(3):
            if self._try(kind):
                self.done[kind] += 1
                return

    def _try(self, kind: str) -> bool:
        number, r = self._random.randrange(len(KEYS)), self._random.randrange(1, 4000)
        try:
            if self._connection is None or self._connection.closed:
                self._connection = self._connect()
            for statement in self._statements(kind, number):
                self._connection.execute(statement.format(**_words(number, r)))
        except psycopg.Error as error:
            assert not (error.sqlstate or "").startswith("XX"), (kind, error)  # noqa: PT017
            self.failed[kind] = str(error)
            with contextlib.suppress(psycopg.Error):
                if self._connection is not None:
                    self._connection.rollback()
            return False
        return True

    def _statements(self, kind: str, number: int) -> list[str]:
        create = f"CREATE TABLE {{t}} (k {list(KEYS)[number]}, a int, b text)"
        if kind == "create":
            return [f"DROP TABLE IF EXISTS {{t}}; {create}; {INSERT}"]
        if kind == "drop":
            return ["DROP TABLE IF EXISTS {t}", create, INSERT]
        if kind == "template":
            return ["DROP DATABASE IF EXISTS copy", "CREATE DATABASE copy TEMPLATE nodedb"]
        return [(ON_ROWS | ON_DEFINITIONS)[kind]]

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()
