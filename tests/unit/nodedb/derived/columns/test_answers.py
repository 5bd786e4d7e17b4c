"""The engine's answers are those of the row operators, to the last digit, and so are errors."""

from __future__ import annotations

import random
import re
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from tests.unit.nodedb.derived.columns.column_world import (
    ColumnSessions,
    by_rows,
    explained,
    is_all_by_columns,
    outcome,
)

if TYPE_CHECKING:
    from tests.unit.nodedb.session.session_world import User

VALUES = {
    "s int2": ["0", "1", "-7", "181", "-181"],
    "i int": ["0", "1", "2", "-3", "7", "46340"],
    "b int8": ["0", "5", "-5", "4000000000", "-4000000000", "9000000000000000000"],
    "n numeric(12,2)": ["0", "0.05", "-0.05", "1.5", "-2.5", "9999999999.99", "7"],
    "m numeric(20,8)": ["0", "0.00000001", "1.5", "-1234.56785", "7"],
    "x numeric": ["0", "0.00", "1e3", "1.5", "1.500", "-0.000001", "123456789012.5"],
    "f float8": ["0", "0.1", "-2.5", "NaN", "Infinity", "-Infinity", "1e300"],
    "g float8": ["0.1", "-0.7", "1e17", "-1e17", "3.3e-5", "12345.678"],
    "r float4": ["0.1", "-2.5", "NaN", "7"],
    "t text": ["", " ", "a", "a ", "A", "ab%", "ä", "z", "€uro", "😀x", "$1", "WIDE_INTEGER"],
    "v varchar(5)": ["", "a", "a ", "b_"],
    "c char(3)": ["", "a", "a\t", "ab", "äöü", " a"],
    "d date": ["2000-01-01", "1999-12-31", "2024-02-29", "2021-01-03", "0001-01-01", "9999-12-30"],
    "ts timestamp": ["2000-01-01", "1969-12-31 23:59:59.999999", "2024-02-29 13:14:15.5"],
    "tz timestamptz": ["2000-01-01 00:30+01", "1960-05-05 12:00Z", "2024-12-30 23:59:59Z"],
    "o bool": ["true", "false"],
    "u uuid": ["00000000-0000-0000-0000-000000000001", "ffffffff-0000-0000-0000-000000000000"],
    "y bytea": ["", "\\x00", "\\xff00"],
    "e mood": ["sad", "fine", "glad"],
}

COMPUTED = Path(__file__).with_name("computed.sql").read_text(encoding="utf-8").splitlines()

FAILING = """
SELECT sum(1 / i) FROM t
SELECT sum(s % s) FROM t
SELECT max(i * i * i) FROM t
SELECT max(s * s * s) FROM t
SELECT max(b + b) FROM t
SELECT max(b::int) FROM t
SELECT max(g / i) FROM t
SELECT max(g * 1e300) FROM t
SELECT max(abs(g) * 1e-320) FROM t
SELECT max(n::int) FROM t
SELECT max(i + 1 / 0) FROM t
SELECT (SELECT i FROM small) FROM t
SELECT id FROM t ORDER BY i LIMIT -1
SELECT extract(hour FROM d) FROM t
SELECT count(*) FROM t WHERE t LIKE 'a\\'
""".strip().splitlines()

LEFT_TO_ROWS = {
    "SELECT sum(t.g) FROM t, small": "aggregate sum of double precision",
    "SELECT sum(f) FROM t": "the engine has raised",
    "SELECT min(g * 0) FROM t": "the engine has raised",
    "SELECT max(n / 3) FROM t": "operator /",
    "SELECT max(upper(t)) FROM t": "function upper",
    "SELECT coalesce(n, 0), count(*) FROM t GROUP BY 1 ORDER BY 1": "equal numerics of different",
    "SELECT i FROM t GROUP BY i HAVING avg(n) > 1 ORDER BY i": "computing with an average",
    "SELECT sum(b * n * b * n) FROM t": "the engine has raised OutOfRangeException",
    "SELECT sum(b::numeric * b) FROM t": "the engine has raised",
    "SELECT sum(free) FROM odd": 'column "free" has NaN, minus zero or a very long value',
    "SELECT max(x) FROM t": "equal numerics of different",
    "SELECT sum(nan) FROM odd": 'column "nan" has NaN',
    "SELECT sum(long) FROM odd": 'column "long" has NaN, minus zero or a very long value',
    "SELECT min(zero) FROM odd": 'column "zero" has NaN, minus zero',
    "SELECT max(extract(year FROM d)) FROM odd": "the engine has raised",
    "SELECT max(d + 1) FROM odd": "the engine has raised",
    "SELECT count(j) FROM odd": "type jsonb",
}


@pytest.fixture(scope="module")
def user() -> User:
    user = ColumnSessions().user()
    rng = random.Random(61)
    user.run("CREATE TYPE mood AS ENUM ('sad', 'fine', 'glad')")
    for table, count in (("t", 200), ("small", 12)):
        user.run(f"CREATE TABLE {table} (id int PRIMARY KEY, {', '.join(VALUES)})")
        for number in range(1, count + 1):
            row = [rng.choice([*(f"'{v}'" for v in some), "NULL"]) for some in VALUES.values()]
            user.run(f"INSERT INTO {table} VALUES ({number}, {', '.join(row)})")
    user.run(
        "CREATE TABLE odd (free numeric, nan numeric(5,1), long numeric(30,2), zero float8,"
        " d date, j jsonb);"
        "INSERT INTO odd VALUES (1.0, 1, 1e25, 0, 'infinity', '1'),"
        " (1.0000000, 'NaN', 1, '-0', '0044-03-15 BC', NULL)"
    )
    # So EXPLAIN tells why it stays with the rows.
    user.run("SET enable_seqscan = off")
    return user


@pytest.mark.quick_sample(1)
@pytest.mark.sample(3)
@pytest.mark.parametrize("text", COMPUTED)
def test_the_engine_computes_what_the_rows_do(user: User, text: str) -> None:
    assert outcome(user, text) == by_rows(user, text)
    assert is_all_by_columns(user, text), explained(user, text)


@pytest.mark.parametrize("text", FAILING)
def test_errors_are_those_of_the_rows(user: User, text: str) -> None:
    expected = by_rows(user, text)
    assert not expected.startswith("[")
    assert outcome(user, text) == expected


@pytest.mark.parametrize(("text", "reason"), LEFT_TO_ROWS.items())
def test_what_the_engine_would_get_wrong_stays_with_the_rows(
    user: User, text: str, reason: str
) -> None:
    assert outcome(user, text) == by_rows(user, text)
    assert re.search(f"Rows (Instead|Above): {reason}", explained(user, text))


def test_the_calendar_of_another_time_zone_stays_with_the_rows(user: User) -> None:
    text = "SELECT date_trunc('day', tz), tz::date, extract(hour FROM tz) FROM t ORDER BY id"
    in_utc = outcome(user, text)
    user.run("SET TimeZone = 'Asia/Kolkata'")
    try:
        assert in_utc != outcome(user, text) == by_rows(user, text)
    finally:
        user.run("RESET TimeZone")


def test_each_execution_has_its_own_parameters(user: User) -> None:
    user.run("PREPARE p (numeric, text, int) AS SELECT n * $1 FROM t WHERE t LIKE $2 LIMIT $3")
    for values in ("1.5, 'a%', 3", "0.001, '%', NULL", "NULL, '_', 2", "2, NULL, 1"):
        assert outcome(user, f"EXECUTE p({values})") == by_rows(user, f"EXECUTE p({values})")
        assert is_all_by_columns(user, f"EXECUTE p({values})")


def test_floats_are_added_in_the_order_of_the_rows() -> None:
    """Changed rows stand last in the engine."""
    user = ColumnSessions().user()
    user.run("CREATE TABLE t (id int PRIMARY KEY, x float8)")
    user.run(
        "INSERT INTO t SELECT n, 10 ^ (n * 7 % 23) / (n % 11 - 5.5) FROM generate_series(1, 900) n"
    )
    text = "SELECT id % 3, sum(x), avg(x) FROM t GROUP BY 1 ORDER BY 1"
    user.run(text)
    user.run("UPDATE t SET x = x * 3 WHERE id % 5 = 0")
    assert outcome(user, text) == by_rows(user, text)
    assert is_all_by_columns(user, text)


def number(rng: random.Random, depth: int) -> str:
    if not depth:
        return rng.choice(["s", "i", "n", "m", "n", "x", "2", "-3", "0.5", "1.250", "NULL::int"])
    a, b = number(rng, depth - 1), number(rng, rng.randrange(depth))
    return rng.choice(
        [
            f"({a} + {b})",
            f"({a} - {b})",
            f"({a} * {b})",
            f"abs({a})",
            f"round({a}::numeric, {rng.randrange(4)})",
            f"coalesce({a}, {b})",
            f"nullif({a}, {b})",
            f"CASE WHEN {a} {rng.choice(['<', '=', '>='])} {b} THEN {b} ELSE {a} END",
            f"CASE WHEN o THEN {a} END",
        ]
    )


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", range(4))
def test_generated_numbers_have_the_same_digits(user: User, seed: int) -> None:
    print(f"seed {seed}")
    rng, pool = random.Random(seed), user.sessions.pool
    before = pool.computed_count
    for _ in range(40):
        value = number(rng, 3)
        text = rng.choice(
            [
                f"SELECT {value} FROM t ORDER BY id",
                f"SELECT c, sum({value}), avg({value}) FROM t GROUP BY c ORDER BY c",
                f"SELECT sum({value}) OVER (ORDER BY id ROWS 1 PRECEDING) FROM t ORDER BY id",
                f"SELECT id FROM t ORDER BY {value}, id LIMIT 20",
            ]
        )
        expected = by_rows(user, text)
        # Where a value is not needed, either may leave out what would fail.
        if expected.startswith("["):
            assert outcome(user, text) == expected, text
    assert pool.computed_count - before >= 25


def condition(rng: random.Random, aliases: list[str], depth: int) -> str:
    a, b = rng.choice(aliases), aliases[-1]
    x, y = rng.choice([("i", "i"), ("i", "n"), ("n", "n"), ("t", "t"), ("c", "c"), ("c", "t")])
    plain = f"{a}.{x} {rng.choice(['=', '=', '<', '<>', 'IS NOT DISTINCT FROM'])} {b}.{y}"
    inner = f"s{len(aliases)}"
    kind = rng.randrange(8) if depth else rng.randrange(3)
    if kind < 3:
        return (plain, f"{a}.{x} IS NULL", f"{b}.i IN (1, 2, {rng.choice(['7', 'NULL'])})")[kind]
    if kind < 5:
        parts = (condition(rng, aliases, depth - 1) for _ in range(2))
        return f"{rng.choice(['', 'NOT'])} ({rng.choice([' AND ', ' OR ']).join(parts)})"
    rest = f"FROM {rows(rng, depth - 1)} {inner} WHERE {condition(rng, [*aliases, inner], 0)}"
    if kind == 5:
        return f"{rng.choice(['', 'NOT'])} EXISTS (SELECT {rest})"
    if kind == 6:
        return f"{a}.{x} {rng.choice(['', 'NOT'])} IN (SELECT {inner}.{x} {rest})"
    return f"{a}.n >= (SELECT {rng.choice(['count', 'sum', 'max'])}({inner}.n) {rest})"


def rows(rng: random.Random, depth: int) -> str:
    """Return an item of FROM that has the columns i, n, t and c."""
    if not depth:
        return "small"
    one, other = rows(rng, depth - 1), rows(rng, rng.randrange(depth))
    kind = rng.choice(["", "LEFT", "RIGHT", "FULL"])
    on = "a.i = b.i" if kind == "FULL" else condition(rng, ["a", "b"], 0)
    forms = [
        f"SELECT i, n, t, c FROM {one} a WHERE {condition(rng, ['a'], depth)}",
        f"SELECT a.i, b.n, coalesce(b.t, 'x') t, a.c FROM {one} a {kind} JOIN {other} b ON {on}",
        f"SELECT 1 i, a.n + 1 n, b.t, b.c FROM {one} a {kind} JOIN {other} b ON {on}",
        f"SELECT i, sum(n) n, min(t) t, c FROM {one} a GROUP BY i, c",
        f"SELECT count(*)::int i, max(n) n, max(t) t, min(c) c FROM {one} a",
        f"SELECT DISTINCT i, n, t, c FROM {one} a",
        f"SELECT i, n, t, c FROM {one} a ORDER BY t DESC, i, n, c LIMIT 5 OFFSET 1",
        f"SELECT i, sum(n) OVER (PARTITION BY c ORDER BY i) n, t, c FROM {one} a",
        f"SELECT i, n, t, c FROM {one} a UNION ALL SELECT i, n, t, c FROM {other} b",
    ]
    return f"({rng.choice(forms)})"


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize(
    "seed", [0, 1, *(pytest.param(n, marks=pytest.mark.slow) for n in range(2, 40))]
)
def test_generated_queries_have_the_same_rows(user: User, seed: int) -> None:
    print(f"seed {seed}")
    rng, pool = random.Random(seed), user.sessions.pool
    before = pool.computed_count
    for _ in range(40):
        text = f"SELECT *, count(*) FROM (SELECT i, n, t, c FROM {rows(rng, 3)} q) r"
        text += " GROUP BY 1, 2, 3, 4 ORDER BY 1, 2, 3, 4"
        assert outcome(user, text) == by_rows(user, text), text
    assert pool.computed_count - before >= 30
