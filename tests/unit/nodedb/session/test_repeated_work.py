"""A step that is repeated does no more work late than early. Work is counted in function calls."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

import pytest

from nodedb.storage import generated
from tests.unit.nodedb.session.session_world import Sessions

if TYPE_CHECKING:
    from collections.abc import Callable

EARLY, LATE = 20, 60
QUEUE = (
    "CREATE TABLE t (id int PRIMARY KEY, due int); CREATE INDEX ON t (due);"
    "INSERT INTO t SELECT i, i FROM generate_series(1, 300) i; ANALYZE t"
)
PLAIN = "CREATE TABLE t (id int PRIMARY KEY, v int)"
TABLE = "CREATE TABLE t{i} (id serial PRIMARY KEY, v text)"
IN_A_BLOCK = {
    "least row": (QUEUE, "DELETE FROM t WHERE id = (SELECT min(id) FROM t)"),
    "greatest row": (QUEUE, "DELETE FROM t WHERE id = (SELECT max(id) FROM t)"),
    "rescheduled": (
        QUEUE,
        "UPDATE t SET due = due + 1000 WHERE id = (SELECT id FROM t ORDER BY due LIMIT 1)",
    ),
    "rows rewritten": (QUEUE, "UPDATE t SET due = 0 WHERE id < 4; SELECT * FROM t WHERE id < 9"),
    "tables": ("", TABLE),
    "tables rolled back": ("", f"{TABLE}; SAVEPOINT s; DROP TABLE t{{i}}; ROLLBACK TO s; SELECT"),
    "tables loaded": ("", f"{TABLE}; INSERT INTO t{{i}} VALUES (1), (2); SELECT * FROM t{{i}}"),
    "views": (PLAIN, "CREATE VIEW v{i} AS SELECT id FROM t"),
    "functions": ("", "CREATE FUNCTION f{i}() RETURNS int RETURN 1; SELECT f{i}()"),
    "statistics": ("", f"{TABLE}; CREATE STATISTICS s{{i}} ON id, v FROM t{{i}}"),
    "schemas dropped": ("", f"{TABLE}; CREATE SCHEMA s; DROP SCHEMA s"),
    "roles dropped": (
        "",
        f"{TABLE}; CREATE ROLE r{{i}}; CREATE ROLE r; DROP OWNED BY r; DROP ROLE r",
    ),
    "grants in a schema": (
        "CREATE SCHEMA s; CREATE TABLE s.t ()",
        f"{TABLE}; GRANT SELECT ON ALL TABLES IN SCHEMA s TO PUBLIC",
    ),
}
IN_COMMITS = {
    "range partitions": (
        "CREATE TABLE p (id int PRIMARY KEY) PARTITION BY RANGE (id)",
        "CREATE TABLE p{i} PARTITION OF p FOR VALUES FROM ({i}0) TO ({i}5)",
    ),
    "list partitions": (
        "CREATE TABLE p (id int PRIMARY KEY) PARTITION BY LIST (id)",
        "CREATE TABLE p{i} PARTITION OF p FOR VALUES IN ({i})",
    ),
    "databases": ("", "CREATE DATABASE d{i} TEMPLATE template0"),
}


def calls_of(work: Callable[..., object], *arguments: object) -> int:
    count = 0

    def note(_frame: object, event: str, _argument: object) -> None:
        nonlocal count
        count += event in ("call", "c_call")

    before = sys.getprofile()
    sys.setprofile(note)
    try:
        work(*arguments)
    finally:
        sys.setprofile(before)
    return count


def added_calls(setup: str, step: str, *, in_block: bool, between: str = "") -> int:
    """Return how many more calls a late step makes than an early one, each the least of three."""
    sessions = Sessions()
    user, other = sessions.user(), sessions.user()
    user.run(f"CREATE TABLE other (a int); {setup}")
    if in_block:
        user.run("BEGIN")
    counts: dict[int, list[int]] = {EARLY: [], LATE: []}
    for number in range(1, LATE + 3):
        other.run(between)
        if (found := counts.get(number - number % 20)) is not None and len(found) < 3:
            found.append(calls_of(user.run, step.format(i=number)))
        else:
            user.run(step.format(i=number))
    return min(counts[LATE]) - min(counts[EARLY])


@pytest.mark.quick_sample(2)
@pytest.mark.parametrize("name", IN_A_BLOCK)
def test_in_a_block(name: str) -> None:
    assert added_calls(*IN_A_BLOCK[name], in_block=True) < LATE - EARLY


@pytest.mark.parametrize("name", ["range partitions", "list partitions"])
def test_in_commits(name: str) -> None:
    assert added_calls(*IN_COMMITS[name], in_block=False) < LATE - EARLY


def test_a_new_database_looks_at_no_other_one() -> None:
    """Each commit lists the databases, by two calls for each."""
    assert added_calls(*IN_COMMITS["databases"], in_block=False) < 4 * (LATE - EARLY)


def test_a_queue_while_others_commit() -> None:
    """One read looks the deleted rows over; the engine of tests makes two calls for each."""
    between = "INSERT INTO other VALUES (1)"
    added = added_calls(*IN_A_BLOCK["least row"], in_block=True, between=between)
    assert added < 3 * (LATE - EARLY)


@pytest.mark.parametrize(
    ("made", "step"),
    [
        ("jsonb_agg(i)", "a || '1'"),
        ("jsonb_agg(i)", "a -> (n - 1)"),
        ("jsonb_agg(i)", "jsonb_array_length(a)"),
        ("jsonb_agg(i)", "jsonb_set(a, '{0}', '1')"),
        ("jsonb_object_agg(i, i)", "a || '{\"x\": 1}'"),
        ("jsonb_object_agg(i, i)", "a - 'x'"),
        ("hstore(array_agg(i::text), array_agg('v'::text))", "a || 'x => 1'"),
    ],
)
def test_a_step_on_a_container_makes_no_call_for_each_member(made: str, step: str) -> None:
    user, counts = Sessions().user(), []
    user.run("CREATE EXTENSION hstore")
    for size in (20, 120):
        rows = f"SELECT {made} a, {size} n FROM generate_series(1, {size}) i"
        user.run(f"DROP TABLE IF EXISTS t; CREATE TABLE t AS {rows}")
        user.run(query := f"SELECT ({step}) IS NULL FROM t")
        counts.append(calls_of(user.run, query))
    assert counts[1] - counts[0] < 50


def test_tables_of_one_shape_compile_their_codecs_once() -> None:
    user, compiled = Sessions().user(), []
    for name in "ab":
        user.run(f"CREATE TABLE {name} (k text PRIMARY KEY, d date, n numeric)")
        user.run(f"CREATE INDEX ON {name} (d); INSERT INTO {name} VALUES ('k', now(), 1)")
        compiled.append(generated._compiled.cache_info())
    assert compiled[1].hits > compiled[0].hits
    assert compiled[1].misses == compiled[0].misses
