"""A computation fails on columns where it fails by rows and in PostgreSQL, and nowhere else."""

from __future__ import annotations

import psycopg

FILL = """
CREATE TABLE t (id int PRIMARY KEY, j int, s int2, i int, m int, b int8, z int, d date, x text);
INSERT INTO t SELECT n, n % 5, n, n, n, n, n, date '2000-01-01' + n, 'a' FROM generate_series(1, 300) n;
INSERT INTO t VALUES (999, 9, 32767, 2147483647, -2147483648, 9223372036854775807, 0, 'infinity', 'z');
CREATE TABLE k (id int PRIMARY KEY, j int);
INSERT INTO k VALUES (1, 1), (2, 2);
ANALYZE t, k"""
FAILING = {
    **dict.fromkeys(("i + 1", "1 - m", "i * 2", "-m", "abs(m)", "s + 1::int2", "b + 1"), "22003"),
    **dict.fromkeys(("b::int", "m / -1"), "22003"),
    "1 / z": "22012",
    "d - date '2000-01-01'": "22008",
}
USES = (
    "SELECT count(*) FROM t WHERE {} > 5",
    "SELECT count(*) FROM t WHERE {} = 4",
    "SELECT count(*) FROM t WHERE {} IS NULL",
    "SELECT count(*) FROM t WHERE {} > 5 OR j >= 0",
    "SELECT count(*) FROM t WHERE {} > 5 AND x || x || x LIKE 'a%'",
    "SELECT count(*) FROM t JOIN k USING (j) WHERE {} > 5",
    "SELECT count({}) FROM t",
    "SELECT count(CASE WHEN {} > 5 THEN 1 ELSE 1 END) FROM t",
    "SELECT count(*) FILTER (WHERE {} > 5) FROM t",
    "SELECT count(*) FROM (SELECT {} FROM t ORDER BY 1) q",
    "SELECT sum(x.n + ({})) FROM t LEFT JOIN (SELECT j n FROM k WHERE j <> id) x ON n = id",
)
LIMITED = "SELECT {} FROM t ORDER BY j, id LIMIT 2"
"""It fails on one node. In a cluster the groups choose the first rows, and only these are computed."""
SPARED = {
    "SELECT count(*) FROM t WHERE 10 / z > 1 AND z <> 0": 5,
    "SELECT count(*) FROM t WHERE z = 0 OR 10 / z > 1": 6,
    "SELECT count(*) FROM t WHERE i + 1 > 5 AND j = 1": 59,
    "SELECT count(CASE WHEN z <> 0 THEN 1 / z END) FROM t": 300,
    "SELECT max(i + 1) FROM t JOIN k USING (j)": 298,
    "SELECT count(*) FROM (SELECT j, sum(i + 1) FROM t GROUP BY j) q": 6,
    "SELECT count(*) FROM (SELECT sum(1 / z) OVER (PARTITION BY j) FROM t) q": 301,
}


def outcomes(connection: psycopg.Connection, texts: list[str]) -> dict[str, object]:
    found: dict[str, object] = {}
    for text in texts:
        try:
            found[text] = connection.execute(text.encode()).fetchall()[0][0]
        except psycopg.DataError as error:
            found[text] = error.sqlstate
    return found


def test_columns_and_rows_fail_alike(connection: psycopg.Connection) -> None:
    connection.execute(FILL)
    expected = {use.format(each): state for each, state in FAILING.items() for use in USES} | SPARED
    expected["SELECT count(*) FROM t WHERE d = timestamp 'infinity'"] = 1
    connection.execute("SET nodedb.columns = off")
    expected |= outcomes(connection, list(map(LIMITED.format, FAILING)))
    for way in ("off", "always"):
        connection.execute(f"SET nodedb.columns = {way}")
        assert outcomes(connection, list(expected)) == expected, way
    for text in SPARED:
        plan = str(connection.execute(f"EXPLAIN ANALYZE {text}").fetchall())
        assert "(never executed)" in plan, plan
