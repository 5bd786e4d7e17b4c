"""The entries of ``bench.large``: work that is large in its text, its values or its rows.

``n`` is an entry's size, in its own unit. What ``setup`` makes lies in a schema of its own.
"""

import json
from collections.abc import Callable, Iterable
from itertools import combinations
from typing import Any, Final, NamedTuple

import psycopg

Connection = psycopg.Connection[Any]
Work = Callable[[Connection], object]
CHUNK_ROWS: Final = 50_000
MB: Final = 1_000_000


class Entry(NamedTuple):
    """``work(n)`` has done the client's part before the clock starts.

    With ``refusal`` the work is to end with an error, in nodedb of that SQLSTATE.
    """

    name: str
    size: int
    unit: str
    work: Callable[[int], Work]
    setup: Callable[[int], Iterable[str]] = lambda _n: ()
    refusal: str = ""


def statement(text: Any, *values: object) -> Work:
    """Return the work of one statement."""
    return lambda connection: connection.execute(text, values or None, prepare=False)


def listed(form: str, n: int, separator: str = ", ") -> str:
    """Return a form filled in with each number up to ``n``."""
    return separator.join(form.format(number) for number in range(1, n + 1))


def table(n: int, *more: str) -> Iterable[str]:
    """Yield what makes the table ``t`` of so many rows."""
    yield "CREATE TABLE t (id int PRIMARY KEY, n int, v text)"
    for start in range(1, n + 1, CHUNK_ROWS):
        series = f"generate_series({start}, {min(start + CHUNK_ROWS - 1, n)}) g"
        yield f"INSERT INTO t SELECT g, g % 1000, md5(g::text) FROM {series}"
    yield from more


def small_table(_n: int) -> Iterable[str]:
    """Yield what makes a table whose rows cost next to nothing."""
    return table(1000, "ANALYZE t")


def prepares(n: int) -> Work:
    """Send PREPAREs without waiting for any."""
    texts = [
        f"PREPARE p{i} AS SELECT v FROM t WHERE id = $1 AND n < {i}".encode() for i in range(n)
    ]

    def work(connection: Connection) -> None:
        with connection.pipeline():
            for text in texts:
                connection.execute(text, prepare=False)

    return work


def document(megabytes: int) -> str:
    """Return JSON of about that size: a key beside a long list of small objects."""
    items = [
        {"id": i, "name": f"item {i:08}", "price": i % 997 + 0.25, "tags": ["new", "red"]}
        for i in range(megabytes * MB // 80)
    ]
    return json.dumps({"items": items, "title": "large", "version": 1})


def stored_document(megabytes: int) -> Iterable[str]:
    """Yield what makes the table ``d`` with one document."""
    yield "CREATE TABLE d (id int PRIMARY KEY, doc jsonb)"
    if megabytes:
        yield f"INSERT INTO d VALUES (1, '{document(megabytes)}')"


def stored_texts(megabytes: int, rows: int = 1) -> Iterable[str]:
    """Yield what makes the table ``x`` with long texts."""
    yield "CREATE TABLE x (id int PRIMARY KEY, n int, v text)"
    for number in range(rows):
        yield f"INSERT INTO x VALUES ({number}, 0, repeat('0123456789', {megabytes * MB // 10}))"


def join(n: int) -> Work:
    """Plan a join of each table with each."""
    conditions = " AND ".join(f"t{a}.n = t{b}.id" for a, b in combinations(range(1, n + 1), 2))
    return statement(f"EXPLAIN SELECT count(*) FROM {listed('t t{}', n)} WHERE {conditions}")


def copy(n: int) -> Work:
    """Load rows."""
    data = "".join(f"{i}\t{i % 1000}\trow {i}\n" for i in range(n)).encode()

    def work(connection: Connection) -> None:
        with connection.cursor() as cursor, cursor.copy("COPY t FROM STDIN") as stream:
            for start in range(0, len(data), 1 << 16):
                stream.write(data[start : start + (1 << 16)])

    return work


def fixed(text: str) -> Callable[[int], Work]:
    """Return work whose text is the same at any size."""
    return lambda _n: statement(text)


_COUNT: Final = "SELECT count(*) FROM t WHERE "
ENTRIES: Final = (
    Entry(
        "in-list",
        100_000,
        "integers",
        lambda n: statement(f"{_COUNT}id IN ({listed('{}', n)})"),
        small_table,
    ),
    Entry(
        "values",
        100_000,
        "rows",
        lambda n: statement(f"SELECT count(*) FROM (VALUES {listed('({0}, {0})', n)}) v"),
    ),
    Entry(
        "or-keys",
        20_000,
        "keys",
        lambda n: statement(_COUNT + listed("id = {}", n, " OR ")),
        small_table,
    ),
    Entry(
        "or-pairs",
        5000,
        "pairs",
        lambda n: statement(_COUNT + listed("(id = {0} AND n = {0})", n, " OR ")),
        small_table,
    ),
    Entry(
        "parentheses",
        100_000,
        "levels",
        lambda n: statement(f"SELECT {'(' * n}1{')' * n}"),
        refusal="54001",
    ),
    Entry("prepares", 1000, "statements", prepares, small_table),
    Entry(
        "array-parameter",
        100_000,
        "integers",
        lambda n: statement(_COUNT + "id = ANY (%s::int[])", f"{{{listed('{}', n, ',')}}}"),
        small_table,
    ),
    Entry("join-planning", 20, "tables", join, small_table),
    Entry(
        "sort",
        300_000,
        "texts",
        lambda n: statement(f"SELECT v FROM t ORDER BY v OFFSET {n - 1}"),
        table,
    ),
    Entry(
        "regex",
        1,
        "MB",
        fixed("SELECT v ~ '([0-9]+x|[a-z]+9)$' FROM x"),
        stored_texts,
    ),
    Entry(
        "jsonb-insert",
        10,
        "MB",
        lambda n: statement("INSERT INTO d VALUES (1, %s)", document(n)),
        lambda _n: stored_document(0),
    ),
    Entry("jsonb-key", 10, "MB", fixed("SELECT doc ->> 'title' FROM d"), stored_document),
    Entry(
        "jsonb-key-small",
        1,
        "MB",
        fixed("SELECT doc ->> 'title' FROM d WHERE id = 1"),
        stored_document,
    ),
    Entry(
        "jsonb-set",
        10,
        "MB",
        fixed("UPDATE d SET doc = jsonb_set(doc, '{version}', '2')"),
        stored_document,
    ),
    Entry("text-length", 200, "MB", fixed("SELECT length(v) FROM x"), stored_texts),
    Entry("text-append", 200, "MB", fixed("UPDATE x SET v = v || 'x'"), stored_texts),
    Entry(
        "text-neighbour",
        50,
        "MB",
        fixed("UPDATE x SET n = n + 1"),
        lambda n: stored_texts(n, rows=4),
    ),
    Entry("parameter", 200, "MB", lambda n: statement("SELECT length(%s)", "x" * (n * MB))),
    Entry(
        "parameter-insert",
        200,
        "MB",
        lambda n: statement("INSERT INTO x VALUES (1, 0, %s)", "x" * (n * MB)),
        lambda n: stored_texts(n, rows=0),
    ),
    Entry("update", 100_000, "rows", fixed("UPDATE t SET n = n + 1"), table),
    Entry("delete", 100_000, "rows", fixed("DELETE FROM t"), table),
    Entry("create-index", 100_000, "rows", fixed("CREATE INDEX ON t (v)"), table),
    Entry("copy", 1_000_000, "rows", copy, lambda _n: table(0)),
    Entry("update-more", 1_000_000, "rows", fixed("UPDATE t SET n = n + 1"), table),
    Entry("delete-more", 1_000_000, "rows", fixed("DELETE FROM t"), table),
    Entry("create-index-more", 1_000_000, "rows", fixed("CREATE INDEX ON t (v)"), table),
    Entry("copy-more", 3_000_000, "rows", copy, lambda _n: table(0)),
    Entry(
        "count-emptied",
        1_000_000,
        "rows",
        fixed("SELECT count(*) FROM t"),
        lambda n: table(n, "DELETE FROM t"),
    ),
    Entry(
        "min-updated",
        10_000,
        "rows",
        fixed("SELECT min(n) FROM t"),
        lambda n: table(n, "CREATE INDEX ON t (n)", *["UPDATE t SET n = n + 1000"] * 33),
    ),
)
WRITING: Final = frozenset(
    ("jsonb-insert", "jsonb-set", "text-append", "text-neighbour", "parameter-insert")
) | {name + size for name in ("update", "delete", "create-index", "copy") for size in ("", "-more")}
"""Entries after which the tables have to be made anew."""
