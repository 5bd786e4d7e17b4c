"""A step that is repeated does no more work late than early. Work is counted in function calls."""

from __future__ import annotations

import itertools
import sys
from typing import TYPE_CHECKING
from unittest.mock import patch

import pytest

from nodedb.server.cron import outdated_keys
from nodedb.storage.codecs import generated
from nodedb.txn.encoding import table_codec
from sql.catalog.key_versions.input_records import InputRecords
from tests.unit.nodedb.session.session_world import Sessions

if TYPE_CHECKING:
    from collections.abc import Callable

EARLY, LATE = 20, 60
NUMBERS = itertools.count(1_000_000)
"""For the names in steps. The process caches tokens by their text, so a step that an earlier test
has run would cost less than a new one."""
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
        text = step.format(i=next(NUMBERS))
        if (found := counts.get(number - number % 20)) is not None and len(found) < 3:
            found.append(calls_of(user.run, text))
        else:
            user.run(text)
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


def test_a_migration_while_others_commit_ddl() -> None:
    between = "CREATE TEMP TABLE x (a int); ANALYZE other; COMMIT; DROP TABLE x"
    assert added_calls("", TABLE, in_block=True, between=between) < LATE - EARLY


@pytest.mark.parametrize("in_block", [False, True])
def test_a_further_index_reads_no_expression_of_earlier_ones(in_block: bool) -> None:
    """A few calls for each list the table's parts. Reading their expressions takes hundreds."""
    step = "CREATE INDEX i{i} ON t (abs(v)) WHERE v > {i} AND id < 0"
    assert added_calls(PLAIN, step, in_block=in_block) < 40 * (LATE - EARLY)


def test_an_index_reads_no_check_of_its_table() -> None:
    def calls(count: int) -> int:
        user = Sessions().user()
        checks = "".join(f", CHECK (abs(v) + id <> {number})" for number in range(count))
        user.run(f"CREATE TABLE t (id int, v int{checks})")
        return min(calls_of(user.run, f"CREATE INDEX i{i} ON t (v)") for i in range(3))

    assert calls(LATE) - calls(EARLY) < 10 * (LATE - EARLY)


def test_an_empty_table_needs_no_codec() -> None:
    user = Sessions().user()
    user.run(PLAIN)
    with patch.object(table_codec, "TableCodec", wraps=table_codec.TableCodec) as made:
        user.run("CREATE UNIQUE INDEX ON t (v)")
        user.run("CREATE INDEX CONCURRENTLY ON t (v) WHERE v > 0")
        user.run("BEGIN; ALTER TABLE t ALTER v SET NOT NULL, ADD FOREIGN KEY (v) REFERENCES t")
        user.run("COMMIT")
        assert made.call_count == 0
        user.run("INSERT INTO t VALUES (1, 1)")
        assert made.call_count == 1


def test_a_new_function_has_no_table_examined_for_outdated_keys() -> None:
    sessions = Sessions()
    user = sessions.user()
    user.run("CREATE TABLE t (id serial, v text CHECK (lower(v) = v))")

    def examined() -> int:
        with patch.object(outdated_keys, "InputRecords", wraps=InputRecords) as records:
            outdated_keys._outdated_tables(sessions.manager.metadata.catalog)
        return records.call_count

    examined()
    user.run("CREATE FUNCTION f(text) RETURNS text IMMUTABLE RETURN $1")
    assert examined() == 0
    user.run("CREATE INDEX ON t (f(v))")
    examined()
    user.run("CREATE OR REPLACE FUNCTION f(text) RETURNS text IMMUTABLE RETURN upper($1)")
    assert examined() == 1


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
