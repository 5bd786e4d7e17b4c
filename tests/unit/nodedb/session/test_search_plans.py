"""When the planner takes an inverted index, what EXPLAIN shows, what is read and written."""

from __future__ import annotations

import pytest

from nodedb.derived.index_build import backfill
from tests.unit.nodedb.session.session_world import Sessions, User

SCHEMA = """
CREATE EXTENSION btree_gist;
CREATE TABLE t (id int PRIMARY KEY, tags int[], doc jsonb, n int, name text);
INSERT INTO t SELECT i, ARRAY[i % 100, 100 + i % 7], jsonb_build_object('k', i % 50), i, 'n' || i
    FROM generate_series(1, 500) i;
CREATE INDEX by_tags ON t USING gin (tags);
CREATE INDEX by_doc ON t USING gin (doc) WHERE n > 0;
CREATE INDEX by_n ON t USING gist (n);
CREATE INDEX by_name ON t USING hash (name);
ANALYZE t
"""
PLANS = {
    "SELECT id FROM t WHERE '{1}' <@ tags AND name <> 'x'": """
Bitmap Heap Scan on t
  Recheck Cond: (tags @> '{1}'::integer[])
  Filter: (name <> 'x'::text)
  ->  Bitmap Index Scan on by_tags
        Index Cond: (tags @> '{1}'::integer[])""",
    "SELECT id FROM t WHERE tags @> '{1}' OR id = 7": """
Bitmap Heap Scan on t
  Recheck Cond: ((tags @> '{1}'::integer[]) OR (id = 7))
  ->  BitmapOr
        ->  Bitmap Index Scan on by_tags
              Index Cond: (tags @> '{1}'::integer[])
        ->  Bitmap Index Scan on t_pkey
              Index Cond: (id = 7)""",
    "SELECT id FROM t ORDER BY n <-> 7 LIMIT 3": """
Limit
  ->  Index Scan using by_n on t
        Order By: (n <-> 7)""",
}


@pytest.fixture(scope="module")
def user() -> User:
    user = Sessions().user()
    for statement in SCHEMA.split(";"):
        user.run(statement)
    return user


def plan(user: User, query: str, options: str = "COSTS OFF") -> str:
    return "\n".join(line for (line,) in user.run(f"EXPLAIN ({options}) {query}"))


@pytest.mark.parametrize("query", PLANS)
def test_plans_are_shown_as_by_postgresql(user: User, query: str) -> None:
    assert plan(user, query) == PLANS[query].strip()


@pytest.mark.parametrize(
    ("query", "index"),
    [
        ("SELECT id FROM t WHERE tags && '{1}' ORDER BY id LIMIT 5", "by_tags"),
        ("SELECT id FROM t WHERE tags @> '{1}' AND id = 1", "t_pkey"),
        ("SELECT id FROM t WHERE doc ? 'x' AND n > 0", "by_doc"),
        ("SELECT id FROM t WHERE name = 'n7'", "by_name"),
        ("SELECT id FROM t, array_fill(1, '{1}') q WHERE tags @> q", "by_tags"),
        ("SELECT b.id FROM t b JOIN t a ON b.tags && a.tags WHERE a.id = 3", "by_tags"),
        ("SELECT (SELECT count(*) FROM t b WHERE b.tags @> a.tags) FROM t a", "by_tags"),
        ("SELECT * FROM t a, LATERAL (SELECT FROM t ORDER BY n <-> a.id LIMIT 1) b", "by_n"),
        ("UPDATE t SET n = 0 WHERE tags @> '{1}'", "by_tags"),
        ("DELETE FROM t WHERE tags @> '{1}'", "by_tags"),
        ("SELECT id FROM t WHERE doc ? 'x'", "Seq Scan"),
        ("SELECT id FROM t WHERE NOT tags @> '{1}'", "Seq Scan"),
        ("SELECT id FROM t WHERE tags @> ARRAY[n]", "Seq Scan"),
        ("SELECT id FROM t WHERE tags @> '{1}' OR name LIKE '%7'", "Seq Scan"),
        ("SELECT id FROM t ORDER BY n <-> 7 DESC LIMIT 3", "Seq Scan"),
    ],
)
def test_what_is_chosen(user: User, query: str, index: str) -> None:
    assert index in plan(user, query)


def test_the_index_scan_counts_what_it_has_found(user: User) -> None:
    shown = plan(user, "SELECT FROM t WHERE tags @> '{1}'", "ANALYZE, COSTS OFF, TIMING OFF")
    assert "Bitmap Index Scan on by_tags" in shown
    assert shown.count("(actual rows=5 loops=1)") == 2


def test_a_users_operator_of_the_same_name_is_not_served() -> None:
    user = Sessions().user()
    user.run(
        "CREATE TABLE t (v int[]); INSERT INTO t VALUES ('{1}'); CREATE INDEX ON t USING gin (v)"
    )
    user.run(
        "CREATE FUNCTION always(int[], int[]) RETURNS bool LANGUAGE plpgsql IMMUTABLE"
        " AS 'BEGIN RETURN true; END';"
        " CREATE OPERATOR @> (LEFTARG = int[], RIGHTARG = int[], FUNCTION = always);"
        " SET enable_seqscan = off"
    )
    assert user.run("SELECT count(*) FROM t WHERE v @> '{2}'::int[]") == [(1,)]


def test_a_build_takes_rows_with_many_tokens_in_several_batches() -> None:
    user, count = Sessions().user(), backfill.TOKEN_ENTRIES_MAX // 2
    user.run(
        f"CREATE TABLE t AS SELECT i, ARRAY(SELECT generate_series(i, {count + 5})) v"
        " FROM generate_series(1, 5) i"
    )
    user.run("CREATE INDEX ON t USING gin (v)")
    user.run("SET enable_seqscan = off")
    assert user.run(f"SELECT i FROM t WHERE v @> '{{{count}}}'") == [(i,) for i in range(1, 6)]


@pytest.mark.parametrize(("written", "outcome"), [("1", "40001"), ("9", "COMMIT")])
def test_a_serializable_search_conflicts_with_rows_that_it_would_find(
    written: str, outcome: str
) -> None:
    sessions = Sessions()
    one, other = sessions.user(), sessions.user()
    one.run("CREATE TABLE t (id int PRIMARY KEY, v int[]); CREATE INDEX ON t USING gin (v)")
    one.run("BEGIN ISOLATION LEVEL SERIALIZABLE")
    assert one.run("SELECT count(*) FROM t WHERE v @> '{1}'") == [(0,)]
    one.run("INSERT INTO t VALUES (1, '{2}')")
    other.run(f"INSERT INTO t VALUES (2, '{{{written}}}')")
    assert (one.run if outcome == "COMMIT" else one.fails)("COMMIT").startswith(outcome)


def test_an_update_that_has_waited_tests_the_new_row() -> None:
    sessions = Sessions()
    one, other = sessions.user(), sessions.user()
    one.run("CREATE TABLE t (id int PRIMARY KEY, v int[]); CREATE INDEX ON t USING gin (v)")
    one.run("INSERT INTO t VALUES (1, '{1}'), (2, '{1}')")
    one.run("BEGIN; UPDATE t SET v = '{2}' WHERE id = 1")
    other.start("UPDATE t SET v = v || 3 WHERE v @> '{1}'")
    one.run("COMMIT")
    sessions.node.timers.run()
    assert one.run("SELECT id FROM t WHERE v && '{1,3}'") == [(2,)]
    assert one.run("SELECT id FROM t WHERE v @> '{3}'") == [(2,)]
