"""A compiled plan gives what operators give: in a portal, on the fast path, and in a program."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from sql.executor.at_once import ROWS_MAX
from sql.planner.compiled_plans.plan import FIRST_EXECUTIONS
from tests.unit.nodedb.session.session_world import Sessions, User

if TYPE_CHECKING:
    from nodedb.session.plans.plan_cache import PreparedPlan

SCHEMA = f"""
CREATE TABLE customer (id int PRIMARY KEY, email text UNIQUE, points int);
CREATE TABLE orders (id int PRIMARY KEY, customer int, day int, total numeric);
CREATE INDEX ON orders (customer, day);
CREATE TABLE item (orders int, line int, sku text, PRIMARY KEY (orders, line));
CREATE TABLE tag (name text, points int);
INSERT INTO customer SELECT n, nullif(n, 9) || '@x', nullif(n % 4, 0) FROM generate_series(1, 400) n;
INSERT INTO orders SELECT n, n % 300, n % 7, n * 1.5 FROM generate_series(1, {2 * ROWS_MAX}) n;
INSERT INTO item SELECT n / 3, n % 3, 's' || n % 5 FROM generate_series(1, 900) n;
INSERT INTO tag VALUES ('a', 1), ('b', 1), ('c', NULL), ('d', 3);
"""
QUERIES = (
    "SELECT $1::int + 1, 'a' || $1",
    "SELECT id, points FROM customer WHERE email = $1::int || '@x'",
    "SELECT id FROM customer WHERE email IS NULL AND $1 > 0",
    "SELECT day, total FROM orders WHERE customer = $1 ORDER BY total DESC",
    "SELECT day FROM orders WHERE customer = $1",
    "SELECT id FROM orders WHERE customer = $1 ORDER BY day DESC LIMIT 2",
    "SELECT id FROM customer WHERE id >= $1 ORDER BY id LIMIT 5 OFFSET 2",
    "SELECT id FROM customer WHERE id >= $1 AND points = 3 ORDER BY id LIMIT 30",
    "SELECT id FROM customer WHERE id < 40 ORDER BY id DESC LIMIT $1",
    "SELECT id, points FROM customer WHERE id BETWEEN $1 AND $1 + 30 ORDER BY points",
    "SELECT id FROM customer WHERE id BETWEEN $1 AND $1 + 30 ORDER BY points DESC LIMIT 9",
    "SELECT email FROM customer WHERE id = ANY (ARRAY[$1, 3, 3, NULL, 7000]::int[])",
    "SELECT email, total FROM orders o JOIN customer c ON c.id = customer WHERE o.id = $1",
    "SELECT o.id, sku FROM orders o LEFT JOIN item ON orders = o.id WHERE customer = $1",
    "SELECT c.id, name FROM customer c LEFT JOIN tag USING (points) WHERE id IN ($1, 4, 7)",
    "SELECT a.name, b.name FROM tag a JOIN tag b ON a.points < b.points + $1",
    "SELECT id FROM orders o WHERE customer = $1 AND EXISTS (SELECT FROM item WHERE orders = o.id)",
    "SELECT id FROM orders o WHERE customer = $1"
    " AND NOT EXISTS (SELECT FROM item WHERE orders = o.id)",
    "SELECT id, (SELECT count(*) FROM orders WHERE customer = c.id) FROM customer c"
    " WHERE id IN ($1, 2, 399)",
    "SELECT (SELECT email FROM customer WHERE id = $1), ARRAY(SELECT name FROM tag),"
    " $1 IN (SELECT points FROM tag), $1 > ALL (SELECT points FROM tag WHERE points > 0)",
    "SELECT c.id, o.id FROM customer c, LATERAL (SELECT id FROM orders WHERE customer = c.id"
    " ORDER BY day DESC LIMIT 3) o WHERE c.id IN ($1, 8)",
    # Ranges that are read ahead: repeated, empty, for NULL, too long, and never begun.
    "SELECT n, o.* FROM unnest(ARRAY[$1::int, 8, 8, 350, NULL]) n LEFT JOIN LATERAL"
    " (SELECT total FROM orders WHERE customer = n ORDER BY total DESC LIMIT 2) o ON true",
    "SELECT n, o.* FROM unnest(ARRAY[3, 100, -1, 7]) n,"
    " LATERAL (SELECT sum(total) FROM orders WHERE id BETWEEN $1 AND $1 + n) o",
    "SELECT n, o.* FROM unnest(ARRAY[2, 0, 1]) n,"
    " LATERAL (SELECT id FROM orders WHERE customer = $1 + n ORDER BY total LIMIT n) o",
    "SELECT count(*), sum(total), string_agg(day::text, ',') FROM orders WHERE customer = $1",
    "SELECT points, count(*) FROM customer WHERE id < $1 + 9 GROUP BY points HAVING count(*) > 1",
    "SELECT max(id) + $1 FROM orders",
    "SELECT DISTINCT points FROM customer WHERE id < $1 + 9",
    "SELECT DISTINCT ON (points) id FROM customer WHERE id < $1 + 9 ORDER BY points, id DESC",
    "SELECT name FROM tag WHERE $1 > 4 UNION ALL SELECT email FROM customer WHERE id = $1",
    "SELECT * FROM unnest(ARRAY[$1::int, 2], ARRAY['a']) WITH ORDINALITY",
    "SELECT generate_series(1, $1), v FROM (VALUES (1), ($1)) t (v)",
    # An incremental sort, and groups that come in order.
    "SELECT id FROM orders WHERE customer >= $1 ORDER BY customer, total DESC LIMIT 9",
    "SELECT day, sum(total) FROM orders WHERE customer = $1 GROUP BY day ORDER BY day LIMIT 2",
    # Sub-queries that scan a table without an index, and that stand in a join's condition.
    "SELECT id, (SELECT max(name) FROM tag WHERE tag.points = c.points) FROM customer c"
    " WHERE id IN ($1, 2, 399)",
    "SELECT a.name, b.name FROM tag a LEFT JOIN tag b"
    " ON a.points + $1 > (SELECT count(*) FROM item WHERE orders = a.points + b.points)",
)
VALUES = ("5", "0", None, "299")
CHANGES = (
    "DELETE FROM orders WHERE id IN (905, 1505); INSERT INTO orders VALUES (9000, 5, 3, 1);"
    " UPDATE customer SET points = 3, email = email || '!' WHERE id IN (5, 6)"
)


@pytest.fixture(scope="module")
def shop() -> Sessions:
    sessions = Sessions()
    sessions.user().run(SCHEMA)
    return sessions


def _user(sessions: Sessions, mode: str) -> User:
    user = sessions.user()
    user.run(f"SET nodedb.compiled_plans = {mode}")
    return user


def _plan(user: User) -> PreparedPlan:
    plan = user.context.prepared["q"].plan
    assert plan is not None
    return plan


def _in_portal(user: User, value: str | None) -> Any:
    rows = user.execute(value, name="q")
    user.sync()
    return rows


def _on_fast_path(user: User, value: str | None) -> Any:
    """Return the rows, or None if the statement falls back."""
    fast = user.session.fast_path("q")
    if fast is None or fast.run([None if value is None else value.encode()], ()) is None:
        return None
    assert fast.tag == f"SELECT {len(fast.rows)}"
    return list(fast.rows)


def _counted(user: User, run: Any, value: str | None) -> tuple[Any, dict[Any, int]]:
    """Return a statement's rows, and what it adds to the statistics of tables."""

    def counts() -> dict[Any, int]:
        block = user.context.block
        if block.transaction is not None:
            return dict(block.transaction.counts)
        return {key: tally.count for key, tally in block.statistics.tallies.items()}

    before = counts()
    rows = run(user, value)
    return rows, {k: n - before.get(k, 0) for k, n in counts().items() if n != before.get(k, 0)}


@pytest.mark.quick_sample(30)
@pytest.mark.parametrize("block", ["", "BEGIN", "BEGIN ISOLATION LEVEL SERIALIZABLE"])
@pytest.mark.parametrize("query", QUERIES)
def test_rows_and_statistics_are_those_of_operators(shop: Sessions, query: str, block: str) -> None:
    user = _user(shop, "never")
    try:
        if block:
            user.run(f"{block}; {CHANGES}")
        user.prepare(query, "q")
        expected = [_counted(user, _in_portal, value) for value in VALUES]
        assert _on_fast_path(user, VALUES[0]) is None
        user.run("SET nodedb.compiled_plans = always")
        assert [_counted(user, _in_portal, value) for value in VALUES] == expected
        _in_portal(user, VALUES[0])
        assert _counted(user, _on_fast_path, VALUES[0]) == expected[0]
        assert user.status == ("T" if block else "I")
    finally:
        user.close()


def test_a_limit_over_groups_of_many_rows_reads_few_of_them(shop: Sessions) -> None:
    """Compiled code would group all rows first, so the operators keep such a plan."""
    user = _user(shop, "always")
    query = (
        "SELECT customer, count(*) FROM orders WHERE customer >= $1 GROUP BY 1 ORDER BY 1 LIMIT 2"
    )
    assert "GroupAggregate" in str(user.run(f"EXPLAIN {query.replace('$1', '5')}"))
    user.prepare(query, "q")
    assert [customer for customer, _ in _in_portal(user, "5")] == [5, 6]
    assert _on_fast_path(user, "5") is None


def test_the_first_executions_are_not_compiled(shop: Sessions) -> None:
    user = _user(shop, "auto")
    user.prepare("SELECT id + 1000 FROM orders WHERE customer = $1", "q")
    for _ in range(FIRST_EXECUTIONS):
        expected = _in_portal(user, "5")
        assert _on_fast_path(user, "5") is None
    assert _in_portal(user, "5") == expected
    assert _on_fast_path(user, "5") == expected


def test_a_long_execution_is_left_to_operators_and_counted_once(shop: Sessions) -> None:
    user = _user(shop, "never")
    user.prepare("SELECT count(*) FROM orders WHERE id <= $1", "q")
    expected = _counted(user, _in_portal, "2000")
    user.run("SET nodedb.compiled_plans = always")
    assert _in_portal(user, "5") == [(5,)]
    commits = user.context.block.statistics.commits
    assert _counted(user, _on_fast_path, "2000") == (None, {})
    assert (user.status, user.context.block.statistics.commits) == ("I", commits)
    assert _counted(user, _in_portal, "2000") == expected


def test_a_plan_that_keeps_giving_up_is_seldom_tried(shop: Sessions) -> None:
    user = _user(shop, "always")
    user.prepare("SELECT count(*) FROM generate_series(1, $1)", "q")
    _in_portal(user, "1")
    user.run("SET nodedb.compiled_plans = auto")
    whole = _plan(user).plan.whole
    assert whole is not None
    run, tries = whole.run, []
    whole.run = lambda context: tries.append(1) or run(context)
    for _ in range(40):
        assert _in_portal(user, "1100") == [(1100,)]
    assert len(tries) == 6


def test_operators_report_errors_and_notices_come_once(shop: Sessions) -> None:
    user = _user(shop, "always")
    user.prepare("SELECT to_tsquery('english', name), 1 / $1 FROM tag WHERE name = 'a'", "q")
    _in_portal(user, "1")
    (notice,) = user.notices
    assert _on_fast_path(user, "0") is None
    assert user.notices == []
    assert user.execute_fails("0", name="q") == "22012 division by zero"
    assert user.notices == [notice]


def test_volatile_calls_are_never_made_twice(shop: Sessions) -> None:
    user = _user(shop, "always")
    user.prepare("SELECT random() < 2 FROM tag WHERE points = $1", "q")
    assert _in_portal(user, "3") == [(True,)]
    assert not _plan(user).has_run_compiled


def test_a_locked_table_is_waited_for(shop: Sessions) -> None:
    user, other = _user(shop, "always"), shop.user()
    user.prepare("SELECT name FROM tag WHERE points = $1", "q")
    assert _in_portal(user, "3") == [("d",)]
    other.run("BEGIN; LOCK tag")
    assert _on_fast_path(user, "3") is None
    other.run("COMMIT")
    user.run("BEGIN")
    assert _on_fast_path(user, "3") == [("d",)]
    assert other.fails("BEGIN; LOCK tag NOWAIT").startswith("55P03")
    user.close()
    other.close()


def test_serializable_transactions_validate_compiled_reads() -> None:
    sessions = Sessions()
    user, other = _user(sessions, "always"), sessions.user()
    user.run("CREATE TABLE t (a int PRIMARY KEY, b int); CREATE INDEX ON t (b)")
    user.prepare("SELECT a FROM t WHERE b = $1", "q")
    _in_portal(user, "1")
    user.run("BEGIN ISOLATION LEVEL SERIALIZABLE")
    assert _on_fast_path(user, "1") == []
    other.run("INSERT INTO t VALUES (1, 1)")
    assert _on_fast_path(user, "1") == []
    assert user.fails("INSERT INTO t VALUES (2, 2); COMMIT").startswith("40001")


ROUTINES = """
CREATE TABLE t (a int PRIMARY KEY, b int); CREATE INDEX ON t (b);
INSERT INTO t VALUES (1, 1), (2, 1);
CREATE FUNCTION seen(x int) RETURNS bigint LANGUAGE plpgsql STABLE AS
$$ BEGIN RETURN (SELECT count(*) FROM t WHERE b = x); END $$;
CREATE FUNCTION grow(x int) RETURNS text LANGUAGE plpgsql AS $$
DECLARE last int; BEGIN
  INSERT INTO t VALUES (x, 1);
  SELECT a INTO last FROM t WHERE b = 1 ORDER BY a DESC;
  RETURN last || ' ' || seen(1);
END $$
"""


@pytest.mark.parametrize("mode", ["always", "never"])
def test_programs_see_what_their_volatility_says(mode: str) -> None:
    user = _user(Sessions(), mode)
    user.run(ROUTINES)
    rows = user.run("SELECT grow(n), seen(1) FROM generate_series(3, 6) n")
    assert rows == [(f"{n} {n}", 2) for n in range(3, 7)]


def test_a_stable_routine_reads_under_a_compiled_caller() -> None:
    user = _user(Sessions(), "always")
    user.run(ROUTINES)
    user.prepare("SELECT seen(b) FROM t WHERE a = $1", "q")
    for _ in range(2):
        assert _in_portal(user, "1") == [(2,)]
    user.run("INSERT INTO t VALUES (3, 1)")
    assert _on_fast_path(user, "1") == [(3,)]


def test_a_simple_query_without_literals_gets_a_fast_path(shop: Sessions) -> None:
    user, text = _user(shop, "always"), "SELECT count(*) FROM tag"
    assert user.run(text) == user.run(text) == [(4,)]
    fast, parameters = user.session.query_fast_path(text)
    assert fast.run_with(parameters) is True
    assert fast.rows == [(4,)]


def _queue() -> tuple[User, User]:
    sessions = Sessions()
    user = _user(sessions, "always")
    user.run("CREATE TABLE job (id int PRIMARY KEY, due int); CREATE INDEX ON job (due)")
    user.run("INSERT INTO job SELECT n, 10 - n FROM generate_series(1, 5) n")
    return user, _user(sessions, "never")


FREE_JOBS = "SELECT id FROM job ORDER BY id FOR UPDATE SKIP LOCKED"


@pytest.mark.parametrize("run", [_in_portal, _on_fast_path])
def test_a_locking_clause_locks_what_its_limit_takes(run: Any) -> None:
    user, other = _queue()
    user.prepare("SELECT id FROM job ORDER BY due LIMIT $1 OFFSET 1 FOR UPDATE SKIP LOCKED", "q")
    assert _in_portal(user, "1") == [(4,)]
    assert _plan(user).has_run_compiled
    user.run("BEGIN")
    assert run(user, "2") == [(4,), (3,)]
    assert other.run(FREE_JOBS) == [(1,), (2,)]


def test_a_locking_clause_that_gives_up_keeps_no_lock() -> None:
    user, other = _queue()
    user.prepare("SELECT id FROM job ORDER BY due LIMIT $1 FOR UPDATE SKIP LOCKED", "q")
    _in_portal(user, "1")
    other.run("BEGIN; SELECT FROM job WHERE id = 4 FOR SHARE")
    user.run("BEGIN")
    assert _on_fast_path(user, "2") is None
    assert user.sessions.user().run(FREE_JOBS) == [(1,), (2,), (3,), (5,)]
    assert _in_portal(user, "2") == [(5,), (3,)]


def test_a_read_only_transaction_locks_no_row() -> None:
    user, _ = _queue()
    user.prepare("SELECT id FROM job WHERE due = $1 FOR UPDATE", "q")
    _in_portal(user, "5")
    user.run("BEGIN READ ONLY")
    assert _on_fast_path(user, "5") is None
    assert user.execute_fails("5", name="q").startswith("25006")
