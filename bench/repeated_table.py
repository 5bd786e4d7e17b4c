"""The kinds of work of ``bench.repeated``: one step that is done again and again.

In a statement ``{i}`` is the number of the turn, from 1, ``{next}`` is one more, and ``{n}`` is the
number of turns.
"""

from typing import Final, NamedTuple


class Work(NamedTuple):
    """``before`` is not measured. A statement that has ``{i}`` is run for each turn."""

    name: str
    turns: int
    before: tuple[str, ...]
    measured: tuple[str, ...]


def statements(templates: tuple[str, ...], turns: int) -> list[str]:
    """Return the statements for a number of turns."""
    return [
        template.format(i=i, next=i + 1, n=turns)
        for template in templates
        for i in (range(1, turns + 1) if "{i}" in template else (0,))
    ]


def _block(*templates: str) -> tuple[str, ...]:
    return ("BEGIN", *templates, "COMMIT")


def _loop(body: str, declared: str = "") -> tuple[str, ...]:
    return (f"DO $$ DECLARE {declared} BEGIN FOR i IN 1..{{n}} LOOP {body}; END LOOP; END $$",)


_QUEUE: Final = (
    "CREATE TABLE t (id int PRIMARY KEY, due int, is_done bool)",
    "CREATE INDEX ON t (due)",
    "INSERT INTO t SELECT i, i, false FROM generate_series(1, {n}) i",
    "ANALYZE t",
)
_NUMBERS: Final = "(SELECT jsonb_agg(i) FROM generate_series(0, {n}) i)"
_PLAIN: Final = "CREATE TABLE t (id int PRIMARY KEY, v int)"
_TABLE: Final = "CREATE TABLE t{i} (id serial PRIMARY KEY, v text)"
_PARENT: Final = "CREATE TABLE p (id int PRIMARY KEY, v text) PARTITION BY RANGE (id)"
_PARTITION: Final = "CREATE TABLE p{i} PARTITION OF p FOR VALUES FROM ({i}) TO ({next})"
_ROLE: Final = "CREATE ROLE r{n}_{i}"
_GRANT: Final = "GRANT SELECT ON t TO r{n}_{i}"
_VIEW: Final = "CREATE VIEW v{i} AS SELECT id FROM t WHERE v = {i}"
_FUNCTION: Final = "CREATE FUNCTION f{i}(a int) RETURNS int LANGUAGE sql AS 'SELECT a + {i}'"
_ENUM: Final = "CREATE TYPE e{i} AS ENUM ('a', 'b')"

MAIN: Final = (
    Work("jsonb appended", 500, (), _loop("a := a || to_jsonb(i)", "a jsonb := '[]';")),
    Work(
        "least row deleted", 500, _QUEUE, _loop("DELETE FROM t WHERE id = (SELECT min(id) FROM t)")
    ),
    Work("tables in a block", 100, (), _block(_TABLE)),
    Work("partitions", 100, (_PARENT,), (_PARTITION,)),
    Work("roles with a grant", 200, (_PLAIN,), (_ROLE, _GRANT)),
)
NEIGHBOURS: Final = (
    Work(
        "jsonb keys added",
        300,
        (),
        _loop("a := a || jsonb_build_object(i, i)", "a jsonb := '{{}}';"),
    ),
    Work(
        "jsonb_set", 300, (), _loop("a := jsonb_set(a, ARRAY[i::text], '1')", "a jsonb := '{{}}';")
    ),
    Work("jsonb elements read", 500, (), _loop("v := a -> i", f"v jsonb; a jsonb := {_NUMBERS};")),
    Work("array appended", 1000, (), _loop("a := a || i", "a int[];")),
    Work("array assigned", 1000, (), _loop("a[i] := i", "a int[];")),
    Work("text appended", 1000, (), _loop("a := a || i", "a text := '';")),
    Work(
        "hstore keys added",
        300,
        ("CREATE EXTENSION hstore",),
        _loop("a := a || hstore(i::text, 'v')", "a hstore := '';"),
    ),
    Work(
        "greatest row deleted",
        200,
        _QUEUE,
        _loop("DELETE FROM t WHERE id = (SELECT max(id) FROM t)"),
    ),
    Work(
        "queue by an index",
        200,
        _QUEUE,
        _loop("DELETE FROM t WHERE id = (SELECT id FROM t ORDER BY due LIMIT 1)"),
    ),
    Work(
        "queue rescheduled",
        200,
        _QUEUE,
        _loop("UPDATE t SET due = due + {n} WHERE id = (SELECT id FROM t ORDER BY due LIMIT 1)"),
    ),
    Work(
        "queue in commits",
        200,
        _QUEUE,
        ("DELETE FROM t WHERE id = (SELECT min(id) FROM t) -- {i}",),
    ),
    Work(
        "next key inserted",
        200,
        (_PLAIN,),
        _loop("INSERT INTO t SELECT coalesce(max(id), 0) + 1 FROM t"),
    ),
    Work("one row updated", 200, _QUEUE, _loop("UPDATE t SET due = due + 1 WHERE id = 1")),
    Work("savepoints", 200, (_PLAIN,), _block("SAVEPOINT s; INSERT INTO t VALUES ({i})")),
    Work(
        "exceptions",
        200,
        (_PLAIN,),
        _loop("BEGIN INSERT INTO t VALUES (i / 2); EXCEPTION WHEN unique_violation THEN END"),
    ),
    Work("tables with savepoints", 50, (), _block(f"SAVEPOINT s; {_TABLE}; RELEASE s")),
    Work(
        "tables rolled back",
        50,
        (),
        _block(f"{_TABLE}; SAVEPOINT s; DROP TABLE t{{i}}; ROLLBACK TO s"),
    ),
    Work("tables filled", 50, (), _block(f"{_TABLE}; INSERT INTO t{{i}} (v) VALUES ('a')")),
    Work(
        "tables loaded and indexed",
        20,
        (),
        _block(
            _TABLE, "INSERT INTO t{i} SELECT generate_series(1, 50)", "CREATE INDEX ON t{i} (v)"
        ),
    ),
    Work("tables", 50, (), (_TABLE,)),
    Work("tables dropped", 50, _block(_TABLE), _block("DROP TABLE t{i}")),
    Work("tables truncated", 50, _block(_TABLE), _block("TRUNCATE t{i}")),
    Work("schema dropped", 50, _block(_TABLE), ("DROP SCHEMA public CASCADE",)),
    Work("foreign keys", 50, (_PLAIN,), _block("CREATE TABLE t{i} (id int REFERENCES t)")),
    Work("partitions dropped", 50, _block(_PARENT, _PARTITION), ("DROP TABLE p{i}",)),
    Work("parent dropped", 50, _block(_PARENT, _PARTITION), ("DROP TABLE p",)),
    Work("child tables", 50, (_PLAIN,), _block("CREATE TABLE t{i} () INHERITS (t)")),
    Work("indexes", 20, (_PLAIN,), _block("CREATE INDEX i{i} ON t (v)")),
    Work("columns", 50, (_PLAIN,), _block("ALTER TABLE t ADD COLUMN c{i} int")),
    Work("checks", 20, (_PLAIN,), _block("ALTER TABLE t ADD CHECK (v <> {i})")),
    Work("comments", 50, _block(_TABLE), _block("COMMENT ON TABLE t{i} IS 'a'")),
    Work("views", 50, (_PLAIN,), _block(_VIEW)),
    Work("views dropped", 50, _block(_PLAIN, _VIEW), _block("DROP VIEW v{i}")),
    Work("functions", 50, (), _block(f"{_FUNCTION}; SELECT f{{i}}(1)")),
    Work("functions dropped", 50, _block(_FUNCTION), _block("DROP FUNCTION f{i}")),
    Work("types", 50, (), _block(_ENUM)),
    Work("types dropped", 50, _block(_ENUM), _block("DROP TYPE e{i}")),
    Work("schemas", 50, (), _block("CREATE SCHEMA s{i}")),
    Work("schemas dropped", 50, _block("CREATE SCHEMA s{i}"), _block("DROP SCHEMA s{i}")),
    Work("sequences", 50, (), _block("CREATE SEQUENCE s{i}")),
    Work("roles dropped", 50, _block("CREATE ROLE d{n}_{i}"), ("DROP ROLE d{n}_{i}",)),
    Work("members of a role", 50, ("CREATE ROLE g{n}",), ("CREATE ROLE m{n}_{i} IN ROLE g{n}",)),
    Work("databases", 10, (), ("CREATE DATABASE d{n}_{i}",)),
)
WORK: Final = (*MAIN, *NEIGHBOURS)
