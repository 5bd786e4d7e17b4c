"""What a query over partitions locks, and that its plan follows the changes of the hierarchy."""

from __future__ import annotations

import pytest

from tests.unit.nodedb.session.session_world import Sessions, User

PARTITIONS = 14
POINT = "SELECT n FROM t WHERE id = $1"
STRETCH = "SELECT n FROM t WHERE id >= $1 AND id < $1 + 1"


@pytest.fixture
def users() -> tuple[User, User]:
    sessions = Sessions()
    reader, other = sessions.user(), sessions.user()
    other.run("CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY RANGE (id)")
    for number in range(PARTITIONS):
        bound = f"FROM ({number * 10}) TO ({number * 10 + 10})"
        other.run(f"CREATE TABLE t{number} PARTITION OF t FOR VALUES {bound}")
    other.run(f"INSERT INTO t SELECT g, -g FROM generate_series(0, {PARTITIONS * 10 - 1}) g")
    return reader, other


@pytest.mark.parametrize("query", [POINT, STRETCH])
def test_a_query_locks_the_parent_and_what_it_reads(users: tuple[User, User], query: str) -> None:
    reader, other = users
    reader.run("BEGIN")
    assert reader.run(query.replace("$1", "25")) == [(-25,)]
    held = "SELECT relation::regclass::text FROM pg_locks WHERE relation > 16000 ORDER BY 1"
    assert other.run(held) == [("t",), ("t2",)]


@pytest.mark.parametrize(
    "query",
    [
        "SELECT FROM s JOIN t ON (id = 25 AND random() < 2) OR id = 35",
        "SELECT FROM s WHERE EXISTS (SELECT FROM t WHERE n = -a AND"
        " ((id = 25 AND a = 25) OR (id = 35 AND a = 35)))",
    ],
)
def test_no_partition_is_read_without_its_lock(users: tuple[User, User], query: str) -> None:
    reader, other = users
    other.run("CREATE TABLE s AS SELECT 25 AS a")
    reader.run("BEGIN")
    assert reader.run(query)
    read = reader.run("SELECT relid FROM pg_stat_xact_user_tables WHERE seq_scan + idx_scan > 0")
    assert read
    assert set(read) <= set(other.run("SELECT relation FROM pg_locks"))


@pytest.mark.parametrize("query", [POINT, STRETCH])
@pytest.mark.parametrize(
    ("change", "rows"),
    [
        ("DROP TABLE t2", []),
        ("TRUNCATE t2; INSERT INTO t2 VALUES (25, 1)", [(1,)]),
        (
            "ALTER TABLE t DETACH PARTITION t2; CREATE TABLE new (n int, id int NOT NULL);"
            "INSERT INTO new VALUES (7, 25);"
            "ALTER TABLE t ATTACH PARTITION new FOR VALUES FROM (20) TO (30)",
            [(7,)],
        ),
    ],
)
def test_a_query_that_has_waited_sees_the_change(
    users: tuple[User, User], query: str, change: str, rows: list[tuple[int]]
) -> None:
    reader, other = users
    reader.run(f"PREPARE q (int) AS {query}")
    assert reader.run("EXECUTE q (25)") == [(-25,)]
    other.run(f"BEGIN; {change}")
    waiting = reader.start("EXECUTE q (25)")
    assert not waiting.done
    other.run("COMMIT")
    assert waiting.result() == rows


def test_a_row_that_was_waited_for_shows_its_newest_version(users: tuple[User, User]) -> None:
    reader, other = users
    other.run("BEGIN; UPDATE t SET n = 1 WHERE id = 19; UPDATE t SET n = NULL WHERE id = 20")
    waiting = reader.start("SELECT id, n FROM t WHERE id IN (19, 20, 21) AND n < 5 FOR UPDATE")
    assert not waiting.done
    other.run("COMMIT")
    assert waiting.result() == [(19, 1), (21, -21)]


def test_temporary_children_are_read_by_their_own_session_only() -> None:
    sessions = Sessions()
    one, other = sessions.user(), sessions.user()
    one.run("CREATE TABLE t (n int); CREATE TEMP TABLE own () INHERITS (t)")
    one.run("INSERT INTO own VALUES (1)")
    assert one.run("SELECT n FROM t") == [(1,)]
    assert other.run("SELECT n FROM t") == []


def test_estimates_go_by_the_partitions_that_are_read(users: tuple[User, User]) -> None:
    reader, _ = users
    reader.run("".join(f"ANALYZE t{number};" for number in range(PARTITIONS)))
    reader.run("PREPARE q (int) AS SELECT * FROM t WHERE id >= $1")
    top = reader.run("EXPLAIN EXECUTE q (70)")[0][0]
    assert 50 < int(top.partition("rows=")[2].split()[0]) < 90, top


def _indexed(user: User) -> list[tuple[int, int | None]]:
    """Make a table ``wide`` whose partitions share all values of ``k``, and return its rows."""
    user.run(
        """CREATE TABLE wide (id int, k int) PARTITION BY RANGE (id);
        CREATE TABLE wide0 PARTITION OF wide FOR VALUES FROM (0) TO (1000);
        CREATE TABLE wide1 PARTITION OF wide FOR VALUES FROM (1000) TO (2000);
        CREATE TABLE turned (k int, id int); ALTER TABLE wide ATTACH PARTITION turned DEFAULT;
        INSERT INTO wide SELECT g, nullif(g % 500, 499) FROM generate_series(0, 2999) g;
        CREATE INDEX ON wide (k);
        CREATE TABLE wanted (k int); INSERT INTO wanted VALUES (7), (7), (NULL), (400), (900);
        ANALYZE"""
    )
    return [(n, None if n % 500 == 499 else n % 500) for n in range(3000)]


def _plan(user: User, query: str) -> str:
    return "\n".join(line for (line,) in user.run(f"EXPLAIN (COSTS OFF) {query}"))


def test_partitions_are_merged_by_an_index_and_their_runs_sorted_above() -> None:
    user = Sessions().user()
    rows = sorted(_indexed(user), key=lambda row: (row[1] is None, row[1] or 0, -row[0]))
    for order, expected in (("k, id DESC", rows), ("k DESC, id", rows[::-1])):
        query = f"SELECT * FROM wide ORDER BY {order} LIMIT 9 OFFSET 4"
        assert user.run(query) == expected[4:13]
        plan = _plan(user, query)
        assert plan.count("Sort\n") == 1, plan
        assert plan.index("Incremental Sort") < plan.index("Merge Append"), plan


@pytest.mark.parametrize(
    "condition", ["k IN (SELECT k FROM wanted)", "EXISTS (SELECT FROM wanted w WHERE w.k = x.k)"]
)
def test_the_keys_of_a_subquery_are_looked_up_in_each_partition_once(condition: str) -> None:
    user = Sessions().user()
    expected = [row for row in _indexed(user) if row[1] in (7, 400)]
    for statement in (
        f"SELECT * FROM wide x WHERE {condition}",
        f"DELETE FROM wide x WHERE {condition} RETURNING *",
    ):
        plan = _plan(user, statement)
        assert (plan.count("Index Scan"), plan.count("Seq Scan")) == (3, 1), plan
        assert sorted(user.run(statement)) == expected
    assert user.run("SELECT count(*) FROM wide") == [(3000 - len(expected),)]
