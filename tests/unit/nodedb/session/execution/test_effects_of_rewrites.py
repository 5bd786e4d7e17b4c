"""In every mode a statement has the locks, calls and errors that it has in PostgreSQL 15."""

import pytest

from tests.unit.nodedb.session.session_world import Sessions

SCHEMA = """
CREATE TABLE few (id int PRIMARY KEY, a int);
CREATE TABLE many (id int PRIMARY KEY, a int);
INSERT INTO few SELECT g, g % 3 FROM generate_series(0, 5) g;
INSERT INTO many SELECT g, g % 4 FROM generate_series(0, 19) g;
CREATE SEQUENCE drawn
"""
LOCKED = "(SELECT * FROM many FOR UPDATE) s"


@pytest.fixture(params=["auto", "plain", "eager"])
def users(request):
    sessions = Sessions()
    user, other = sessions.user(), sessions.user()
    user.run(SCHEMA)
    user.run(f"SET nodedb.strategies = {request.param}")
    user.run("BEGIN")
    other.run("BEGIN")
    return user, other


def _locked(other):
    free = {row[0] for row in other.run("SELECT id FROM many FOR UPDATE SKIP LOCKED")}
    return sorted(set(range(20)) - free)


@pytest.mark.parametrize(
    ("query", "locked"),
    [
        (f"few f LEFT JOIN {LOCKED} ON s.id = f.id WHERE f.id = 3", [3]),
        (f"{LOCKED} RIGHT JOIN few f ON s.id = f.id WHERE f.id = 3", [3]),
        (f"few f FULL JOIN {LOCKED} ON s.id = f.id WHERE f.id = 3", [3]),
        (f"few f JOIN {LOCKED} ON s.id = f.id WHERE f.id = (SELECT 3)", [3]),
        (f"few f LEFT JOIN few g USING (id) LEFT JOIN {LOCKED} ON s.id = g.id WHERE f.id = 3", [3]),
        (f"few f LEFT JOIN (few g JOIN {LOCKED} USING (id)) USING (id) WHERE f.id = 3", [3]),
        (
            "few f, LATERAL (SELECT * FROM many WHERE id = f.id) s WHERE s.a + f.a < 2 FOR UPDATE",
            [0, 4],
        ),
        ("few WHERE id = 0 OR id > ALL (SELECT id FROM many FOR UPDATE)", [0, 1, 2, 3, 4, 5]),
    ],
)
def test_only_the_rows_that_are_asked_for_are_locked(users, query, locked):
    user, other = users
    user.run(f"SELECT FROM {query}")
    assert _locked(other) == locked


def test_a_row_that_is_passed_over_has_its_calls_in_turn(users):
    user, other = users
    other.run("SELECT FROM few WHERE id IN (1, 4) FOR UPDATE")
    query = "SELECT id, id * 0 + nextval('drawn') FROM few ORDER BY id LIMIT 3"
    assert user.run(f"{query} FOR UPDATE SKIP LOCKED") == [(0, 1), (2, 3), (3, 4)]
    assert user.run("SELECT currval('drawn')") == [(4,)]


def test_a_row_that_is_passed_over_has_its_subqueries_run(users):
    user, other = users
    other.run("SELECT FROM few WHERE id = 1 FOR UPDATE")
    locking = "(SELECT a FROM many WHERE id = few.id + 10 FOR UPDATE)"
    query = f"SELECT id, {locking} FROM few WHERE id < 3 FOR UPDATE SKIP LOCKED"
    assert user.run(query) == [(0, 2), (2, 0)]
    assert _locked(other) == [10, 11, 12]


def test_a_row_that_is_passed_over_raises_its_error(users):
    user, other = users
    other.run("SELECT FROM few WHERE id = 1 FOR UPDATE")
    assert user.fails("SELECT 10 / (id - 1) FROM few FOR UPDATE SKIP LOCKED").startswith("22012")


@pytest.mark.parametrize(
    ("subquery", "count"),
    [
        ("SELECT 6 / (t.id - 2) FROM many t WHERE t.id = nullif(f.id, 2)", 1),
        ("SELECT t.a FROM many t WHERE t.id = nullif(f.id, 2) AND 6 / (t.id - 2) <> 1", 2),
    ],
)
def test_a_correlated_in_computes_nothing_for_other_rows(users, subquery, count):
    """PostgreSQL 18 joins such a sub-query, and may then fail. So the corpus cannot have it."""
    assert users[0].run(f"SELECT count(*) FROM few f WHERE f.a IN ({subquery})") == [(count,)]


SERIES = "w AS (SELECT id, g FROM many, generate_series(1, id * 10) g)"
NESTED = (
    "w AS (WITH a AS MATERIALIZED (SELECT generate_series(1, 3000) g)"
    " SELECT g FROM a UNION ALL SELECT g + 5000 FROM a)"
)


@pytest.mark.parametrize(
    ("definition", "value", "total"),
    [
        (SERIES, "sum(g) FROM w WHERE g < ANY (SELECT g FROM w)", 124260),
        (
            SERIES,
            "sum(g) FROM w WHERE g + 150 = ANY (ARRAY(SELECT g FROM w WHERE random() < 2))",
            13850,
        ),
        (SERIES, "(5 < ANY (SELECT g FROM w))::int + (SELECT sum(g) FROM w)", 124451),
        (NESTED, "(5 < ANY (SELECT g FROM w))::int + (SELECT sum(g) FROM w)", 24003001),
    ],
)
def test_a_subquery_takes_turns_with_other_readers_of_a_with_query(users, definition, value, total):
    assert users[0].run(f"WITH {definition} SELECT {value}") == [(total,)]


def test_a_test_of_tableoid_leaves_a_subquery_correlated(users):
    inner = (
        "SELECT count(*) + nextval('drawn') FROM many t WHERE t.id = f.id AND t.tableoid IS NULL"
    )
    assert users[0].run(f"SELECT max(({inner})) FROM few f") == [(6,)]


def test_the_part_of_an_or_that_may_fail_is_tentative(users):
    query = """SELECT count(*) FROM few f JOIN many t ON t.a = f.a + 1
        WHERE (6 / t.a = 6 AND f.id = 0) OR (6 / t.a = 3 AND f.id = 1)"""
    assert users[0].run(query) == [(10,)]
    assert "tentative" in str(users[0].run(f"EXPLAIN {query}"))


def test_a_join_hashes_on_a_computed_column_of_a_lateral_query(users):
    query = """SELECT count(*) FROM many f, LATERAL (SELECT t.id * 2 n FROM many t WHERE t.a = f.a) x
        WHERE x.n = f.id"""
    users[0].run("SET nodedb.strategies = auto")
    assert users[0].run(query) == [(3,)]
    plan = [line for (line,) in users[0].run(f"EXPLAIN {query}")]
    assert any("Hash Cond" in line and "* 2" in line for line in plan), plan


def test_a_lateral_query_with_a_nested_one_computes_only_what_is_asked_for(users):
    outer = "SELECT t.a, 6 / t.a q, i.n FROM many t, LATERAL (SELECT t.a + 1 n) i WHERE t.id = f.id"
    users[0].run("SET nodedb.strategies = auto")
    query = f"SELECT sum(o.q) FILTER (WHERE o.a <> 0) FROM few f, LATERAL ({outer}) o"
    assert users[0].run(query) == [(17,)]
