"""Which plan runs: for values as constants and as parameters, and where a method is off."""

import psycopg
import pytest

pytestmark = pytest.mark.timeout(60)
NARROW, WIDE = (100, 160), (100, 19_000)


@pytest.fixture
def rows(connection: psycopg.Connection) -> psycopg.Connection:
    connection.execute("CREATE TABLE t (id int PRIMARY KEY, n int, at timestamptz, name text)")
    connection.execute(
        "INSERT INTO t SELECT g, g, now() - g * interval '1 min', 'n' || g "
        "FROM generate_series(1, 20000) g"
    )
    for column in ("n", "at", "name text_pattern_ops"):
        connection.execute(f"CREATE INDEX ON t ({column})")
    connection.execute("ANALYZE t")
    return connection


def plan(connection: psycopg.Connection, query: str, values: tuple[object, ...] = ()) -> str:
    lines = connection.execute(f"EXPLAIN (COSTS OFF) {query}", values or None).fetchall()
    return "\n".join(line for (line,) in lines)


def test_values_decide_however_they_come(rows: psycopg.Connection) -> None:
    query = "SELECT * FROM t WHERE n >= {} AND n < {}"
    rows.execute(f"PREPARE p (int, int) AS {query.format('$1', '$2')}")
    for values, access in ((NARROW, "Index Scan using t_n_idx"), (WIDE, "Seq Scan")):
        assert access in plan(rows, query.format(*values))
        assert access in plan(rows, query.format("%s", "%s"), values)
        assert access in plan(rows, f"EXECUTE p {values}")
        # EXPLAIN ANALYZE tells of what has run.
        ran = rows.execute(f"EXPLAIN (ANALYZE, TIMING OFF) EXECUTE p {values}").fetchall()
        assert access in ran[0][0]
        assert f"rows={values[1] - values[0]} " in ran[0][0]


def test_what_now_gives_is_a_value(rows: psycopg.Connection) -> None:
    assert "t_at_idx" in plan(rows, "SELECT * FROM t WHERE at >= now() - interval '1 hour'")
    assert "Seq Scan" in plan(rows, "SELECT * FROM t WHERE at >= now() - interval '1 year'")
    assert "t_name_idx" in plan(rows, "SELECT * FROM t WHERE name LIKE %s", ("n123%",))


def test_plan_cache_mode(rows: psycopg.Connection) -> None:
    rows.execute("PREPARE p (int, int) AS SELECT * FROM t WHERE n >= $1 AND n < $2")
    rows.execute("SET plan_cache_mode = force_generic_plan")
    assert plan(rows, "EXECUTE p (100, 160)") == plan(rows, "EXECUTE p (100, 19000)")
    rows.execute("SET plan_cache_mode = force_custom_plan")
    assert plan(rows, "EXECUTE p (100, 160)") != plan(rows, "EXECUTE p (100, 19000)")


@pytest.mark.sample(2)
@pytest.mark.parametrize(
    ("method", "query", "usual", "other"),
    [
        ("seqscan", "SELECT * FROM t WHERE n < 19000", "Seq Scan", "Index Scan"),
        ("indexscan", "SELECT * FROM t WHERE n < 100", "Index Scan", "Seq Scan"),
        ("bitmapscan", "SELECT * FROM t WHERE n = 7 OR name = 'n8'", "BitmapOr", "Seq Scan"),
        ("hashjoin", "SELECT * FROM t a JOIN t b USING (n)", "Hash Join", "Nested Loop"),
        (
            "nestloop",
            "SELECT * FROM t a JOIN t b USING (n) WHERE a.id = 1",
            "Nested Loop",
            "Hash Join",
        ),
        ("sort", "SELECT * FROM t ORDER BY n", "Sort", "Index Scan"),
    ],
)
def test_a_method_that_is_off_is_avoided(
    rows: psycopg.Connection, method: str, query: str, usual: str, other: str
) -> None:
    assert usual in plan(rows, query)
    rows.execute(f"SET enable_{method} = off")
    assert usual not in plan(rows, query)
    assert other in plan(rows, query)
    rows.execute(f"RESET enable_{method}")
    assert usual in plan(rows, query)


def test_written_rows_are_counted(connection: psycopg.Connection) -> None:
    columns = "n_tup_ins, n_tup_upd, n_tup_del, n_live_tup, n_mod_since_analyze"
    query = f"SELECT {columns} FROM pg_stat_user_tables WHERE relname = 'w'"
    connection.execute("CREATE TABLE w (id int PRIMARY KEY, v int)")
    assert connection.execute(query).fetchone() == (0, 0, 0, 0, 0)
    for n in range(12):  # Prepared from the sixth time on, and then a step.
        connection.execute("INSERT INTO w VALUES (%s, 0)", (n,))
    connection.execute("INSERT INTO w SELECT g, 0 FROM generate_series(100, 199) g")
    with connection.cursor().copy("COPY w FROM STDIN") as copy:
        copy.write(b"200\t1\n201\t1\n")
    connection.execute("UPDATE w SET v = 1 WHERE id < 10")
    connection.execute("DELETE FROM w WHERE id = 3")
    assert connection.execute(query).fetchone() == (114, 10, 1, 113, 125)
    connection.execute("ANALYZE w")
    connection.execute("UPDATE w SET v = 2 WHERE id = 4")
    assert connection.execute(query).fetchone() == (114, 11, 1, 113, 1)
