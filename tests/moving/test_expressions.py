"""Each expression is a view in its source and here, and has to give the same rows in both."""

import contextlib
import math
import sqlite3
import tomllib
from pathlib import Path

import pytest

from nodedb.cli.importer.functions import numbers
from tests.moving import facts
from tests.moving.importing import Importer
from tests.moving.mysql_server import MysqlServer

ROWS = """INSERT INTO t VALUES
    (1, 7, 2, 2.50, 0.5, 1, 'Ab@c.d', 'b', '2020-02-28', '2020-01-31 23:59:58',
    '{"a": [1, 2], "s": "x", "n": 3}'),
    (2, -7, 0, -0.05, 2.25, 0, 'größe', 'a', '2021-12-31', '2022-03-01 00:00:01', '{"n": 1}'),
    (3, 30000, 30000, 0, 0, 0, 'AB@C.D', 'b', '2024-01-01', '2024-01-01 12:00:00', '{}'),
    (4, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);"""
EDGE_ROWS = """INSERT INTO t VALUES
    (5, 0, -2, -2.50, 2.5, 1, '', 'a', '2021-01-03', '2021-01-03 00:07:07', '{"n": null, "s": true}'),
    (6, 25, -1, 1234.55, -1.5, 0, ' 12Äb_%', 'b', '2000-02-29', '1999-12-31 12:30:00', '[1, "a"]'),
    (7, 2, 3, 1.00, 100, 1, 'a,b,,A', 'a', '2024-03-31', '2024-04-30 00:00:00', '{"n": 2.5}');"""
BOTH = """
i / k; i % k; i * k; -i + flag; abs(n); round(n, 1); round(f * 3, 1); NOT i; i AND flag
flag = 1; flag <> k
flag IN (1, 2); (i > 0) + (k > 0); coalesce(flag, 5); coalesce(s, i); nullif(i, 7)
ifnull(e, 'none')
CASE flag WHEN 1 THEN 'y' ELSE i END; CASE WHEN k THEN n END; i BETWEEN 0 AND 10; i & 3; i IS NULL
s = 'ab@c.d'; s IN ('AB@c.d', 'x'); s LIKE 'a_@%'; s NOT LIKE '%B%'; e LIKE 'A'; i LIKE '7%'
length(s); lower(e)
substr(s, 2, 3); substr(s, -3); substr(s, -3, 1); substr(s, -30, 2); replace(s, 'b', 'x')
trim(s); instr(s, 'b')
CAST(i AS char); date(m); d < m; d = '2020-02-28'; json_extract(j, '$.n') > 2
(SELECT count(DISTINCT s) FROM t); (SELECT max(flag) FROM t); (SELECT sum(i) / count(*) FROM t)
(SELECT min(e) FROM t); (SELECT id FROM t ORDER BY i LIMIT 1)
(SELECT id FROM t ORDER BY s DESC, id LIMIT 1 OFFSET 1)
row_number() OVER (ORDER BY k, id); sum(flag) OVER (ORDER BY id)
"""
MYSQL = """
i DIV 2; n / 3; truncate(n, 1); if(flag, s, 0); concat(s, '-', i, n, flag, d)
concat_ws(',', s, e, i); i <=> k
concat(s, 'X') = 'AB@C.Dx'; left(s, 2); right(s, 2); lpad(i, 6, '0'); locate('B', s)
char_length(s); s REGEXP '^a'
substring_index(s, '@', -1); find_in_set(e, 'a,b'); greatest(i, k); least(n, 1); flag XOR k
CAST(n AS signed); e + 0
year(d); month(m); dayofmonth(d); hour(m); second(m); quarter(d); dayofweek(d); weekday(d)
dayofyear(d); last_day(d)
datediff(m, d); to_days(d); timestampdiff(MONTH, d, m); timestampdiff(HOUR, d, m)
d + INTERVAL 1 MONTH
date_sub(m, INTERVAL k DAY); date_format(m, '%d.%m.%Y %H:%i:%s')
date_format(m, '%e %M, week day %W')
unix_timestamp(m); json_unquote(json_extract(j, '$.a[1]')); s COLLATE utf8mb4_bin = 'ab@c.d'
md5(s); e < 'b'
(SELECT avg(i) FROM t); (SELECT group_concat(e, i ORDER BY id DESC) FROM t); floor(n); ceil(f)
json_valid(j); concat(json_extract(j, '$.n'))
"""
SQLITE = """
s || i || flag; iif(k, 1, 0); max(i, k); CAST(n AS INTEGER); CAST(i AS REAL) / 2
s GLOB '[A-Z]b*'; i IS NOT 7; n % 2
date(m, 'start of month', '+1 month', '-1 day'); datetime(m, '+90 minutes'); time(m)
date(m, '+1 month')
datetime(i, 'unixepoch'); strftime('%d.%m.%Y %H:%M', m); strftime('%Y-%m-%dT%H', m)
strftime('%s', m) + 0
strftime('%Y', d) = '2020'; julianday(d); json_extract(j, '$.a[0]'); length(hex(randomblob(4)))
upper(e); rowid
(SELECT total(i) FROM t); (SELECT group_concat(e, '-') FROM t WHERE e = 'b')
(SELECT avg(k) FROM t WHERE id < 3)
"""


def views(*texts: str) -> tuple[list[str], str]:
    expressions = [
        each.strip() for text in texts for each in text.strip().replace("\n", ";").split(";")
    ]
    made = [
        f"CREATE VIEW v{n} AS SELECT id, {each} AS value FROM t;"
        for n, each in enumerate(expressions)
    ]
    return expressions, "\n".join(made)


def differences(importer: Importer, source: object, cursor, expressions: list[str]) -> dict:
    importer.run(source, "--strict")
    ours = importer.connect().cursor()
    both = {
        each: (facts.contents(ours, f"v{n}")["rows"], facts.contents(cursor, f"v{n}")["rows"])
        for n, each in enumerate(expressions)
    }
    return {each: rows for each, rows in both.items() if rows[0] != rows[1]}


def edge_cases(dialect: str) -> dict[str, str]:
    """Return what has to become of each expression: exact, equal, changed or left out."""
    listed = tomllib.loads(Path(__file__).with_name("edge_expressions.toml").read_text("utf-8"))
    return {
        expression: outcome.replace("_", " ")
        for section in ("both", dialect)
        for outcome, text in sorted(listed[section].items())
        for expression in views(text)[0]
    }


def values(cursor, view: str) -> list:
    cursor.execute(f"SELECT value FROM {view} ORDER BY id")
    return [value for (value,) in cursor.fetchall()]


def is_equal(ours: object, theirs: object) -> bool:
    if isinstance(theirs, float) and ours is not None:
        return math.isclose(float(ours), theirs, rel_tol=1e-12)
    return facts.plain(ours, "") == facts.plain(theirs, "")


def check_edges(importer: Importer, source: object, cursor, cases: dict[str, str]) -> None:
    listed, ours = importer.run(source, status=3).listed, importer.connect().cursor()
    wrong = {}
    for n, (expression, outcome) in enumerate(cases.items()):
        if outcome == "exact" and f'view "v{n}"' in listed:
            wrong[expression] = [line for line in listed.splitlines() if f'"v{n}"' in line]
        elif outcome in ("exact", "equal"):
            pairs = list(zip(values(ours, f"v{n}"), values(cursor, f"v{n}"), strict=True))
            if not all(is_equal(*pair) for pair in pairs):
                wrong[expression] = pairs
        else:
            assert f'{outcome}: view "v{n}"' in listed, expression
    assert not wrong, str(wrong)


@contextlib.contextmanager
def in_sqlite(importer: Importer, script: str):
    path = importer.folder / "source.db"
    with contextlib.closing(sqlite3.connect(path)) as source:
        source.executescript(
            "CREATE TABLE t (id INTEGER PRIMARY KEY, i INT, k INT, n DECIMAL(6, 2), f REAL, "
            "flag BOOLEAN,"
            f" s TEXT COLLATE NOCASE, e TEXT, d DATE, m DATETIME, j JSON); {ROWS} {script}"
        )
        yield path, source.cursor()


@contextlib.contextmanager
def in_mysql(server: MysqlServer, name: str, script: str):
    with server.connect() as source, source.cursor() as cursor:
        cursor.execute(
            f"CREATE DATABASE {name}; USE {name}; CREATE TABLE t (id int PRIMARY KEY, i "
            "smallint, k smallint,"
            " n decimal(6, 2), f double, flag tinyint(1), s varchar(20), e enum('b', 'a'), d date,"
            f" m datetime, j json); {ROWS} {script}"
        )
        while cursor.nextset():
            pass
        yield server.url(name), cursor


def test_those_of_sqlite(importer: Importer) -> None:
    expressions, script = views(BOTH, SQLITE)
    with in_sqlite(importer, script) as source:
        assert differences(importer, *source, expressions) == {}


def test_those_of_mysql(importer: Importer, source_server: MysqlServer) -> None:
    expressions, script = views(BOTH, MYSQL)
    with in_mysql(source_server, "viewed", script) as source:
        assert differences(importer, *source, expressions) == {}


def test_edge_values_of_sqlite(importer: Importer) -> None:
    cases = edge_cases("sqlite")
    with in_sqlite(importer, EDGE_ROWS + views(*cases)[1]) as source:
        check_edges(importer, *source, cases)


def test_floats_near_a_half_are_rounded_as_this_sqlite_does(importer: Importer) -> None:
    expressions, script = views("""
        round(f, 3); round(-f, 3); round(f / 1000, 6); round(n, 1); round(n * 1.15, 3); round(g, 5)
        round((n + 0.005) * 3, 2); round(f * 1000); round(round(f, 3), 2); round(f * 1e300, 1)
        round(f / k, 3); round(id / 2 + f, 3); round(1.005, 2); round(0.0, 2); round(NULL, 2)
        round(max(f) OVER (ORDER BY id), 3); abs(round(random() / 1e18, 2)) < 10
    """)
    halves = ", ".join(f"({n + 10}, 0.{n:03}5, {n / 10}5, 1)" for n in range(100))
    rows = f"""
        ALTER TABLE t ADD g REAL AS (round(f, 3)); CREATE INDEX rounded ON t (round(f, 2));
        INSERT INTO t (id, f, n, k) VALUES {halves};
    """
    with in_sqlite(importer, rows + script) as (path, theirs):
        importer.run(path, "--strict")
        ours = importer.connect().cursor()
        for n, expression in enumerate(expressions):
            pairs = zip(values(ours, f"v{n}"), values(theirs, f"v{n}"), strict=True)
            assert [pair for pair in pairs if not is_equal(*pair)] == [], expression


def test_newer_sqlites_round_the_binary_value_of_a_float(importer: Importer, monkeypatch) -> None:
    monkeypatch.setattr(numbers, "_rounds_binary_value", lambda: True)
    floats = [1.005, 2.675, 8.345, -1.005, 0.285, 1234.565, 0.0, 1e-40, 1e300]
    rows = ", ".join(f"({n}, {each!r})" for n, each in enumerate(floats))
    script = f"DELETE FROM t; INSERT INTO t (id, f) VALUES {rows};"
    script += views("round(f, 2); round(-(f * 1.15), 3)")[1]
    with in_sqlite(importer, script) as (path, _):
        importer.run(path, "--strict")
    ours = importer.connect().cursor()
    # Python rounds the binary value too.
    for view, expected in {
        "v0": [round(each, 2) for each in floats],
        "v1": [round(-(each * 1.15), 3) for each in floats],
    }.items():
        assert list(map(float, values(ours, view))) == pytest.approx(expected, rel=1e-12)


@pytest.mark.parametrize("source_server", ["mariadb"], indirect=True)
def test_edge_values_of_mariadb(importer: Importer, source_server: MysqlServer) -> None:
    cases = edge_cases("mysql")
    with in_mysql(source_server, "edges", EDGE_ROWS + views(*cases)[1]) as source:
        check_edges(importer, *source, cases)
