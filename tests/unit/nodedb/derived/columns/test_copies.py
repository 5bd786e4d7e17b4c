"""A statement finds its own snapshot in a copy, whoever has written and read before."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING

import pytest

from nodedb.derived.columns import copies, pool
from nodedb.derived.columns import message as m
from nodedb.derived.columns.worker_state import FEW_COLUMNS
from nodedb.kv.changes import change_log
from sql.errors import SqlError
from sql.planner.columnar import choice
from tests.unit.nodedb.derived.columns.column_world import (
    ColumnSessions,
    by_rows,
    explained,
    is_all_by_columns,
    outcome,
)

if TYPE_CHECKING:
    from tests.unit.nodedb.session.session_world import User

TOTAL = "SELECT count(*), sum(v) FROM t"


def filled(world: ColumnSessions, rows: int = 100) -> User:
    user = world.user()
    user.run("CREATE TABLE t (id int PRIMARY KEY, v int, note text)")
    user.run(f"INSERT INTO t SELECT n, 1, 'x' FROM generate_series(1, {rows}) n")
    return user


def pass_looks(user: User, count: int) -> None:
    for _ in range(count):
        user.pass_time(pool.LOOK_SECONDS)


def replaced_keys(world: ColumnSessions) -> int:
    requests, world.requests = world.requests, []
    return sum(len(each.items) for each in requests if isinstance(each, m.ReplaceRows))


def test_only_what_has_changed_is_sent_again() -> None:
    world = ColumnSessions()
    user = filled(world)
    assert user.run(TOTAL) == [(100, 100)]
    user.run("UPDATE t SET v = 5 WHERE id = 1; DELETE FROM t WHERE id = 2")
    user.run("INSERT INTO t VALUES (0, 10)")
    assert (user.run(TOTAL), replaced_keys(world)) == ([(100, 113)], 3)
    assert (user.run(TOTAL), replaced_keys(world)) == ([(100, 113)], 0)
    assert (world.pool.loaded_count, world.pool.computed_count) == (1, 3)


@pytest.mark.parametrize(("more", "loads"), [(0, 1), (FEW_COLUMNS, 2)])
def test_a_table_of_few_columns_is_read_once_for_all_queries(more: int, loads: int) -> None:
    world = ColumnSessions()
    user = filled(world)
    for number in range(more):
        user.run(f"ALTER TABLE t ADD c{number} int")
    user.run("ANALYZE t")
    user.run(TOTAL)
    assert user.run("SELECT max(note) FROM t") == [("x",)]
    assert (world.pool.loaded_count, world.pool.computed_count) == (loads, 2)


def test_many_new_rows_are_noted_too() -> None:
    world = ColumnSessions()
    user = filled(world)
    user.run(TOTAL)
    user.run("INSERT INTO t SELECT n, 1 FROM generate_series(101, 5000) n")
    assert user.run(TOTAL) == [(5000, 5000)]
    assert (world.pool.loaded_count, world.pool.refused_count) == (1, 0)


def test_writes_of_a_transaction_are_its_own() -> None:
    world = ColumnSessions()
    writer, reader = filled(world), world.user()
    writer.run("BEGIN; UPDATE t SET v = 2 WHERE id <= 10; SAVEPOINT s; DELETE FROM t WHERE id > 50")
    assert writer.run(TOTAL) == [(50, 60)]
    assert reader.run(TOTAL) == [(100, 100)]
    writer.run("ROLLBACK TO s")
    assert writer.run(TOTAL) == [(100, 110)]
    writer.run("ROLLBACK")
    assert reader.run(TOTAL) == [(100, 100)]
    assert world.pool.refused_count == 0


def test_an_old_snapshot_is_served_until_the_copy_has_passed_it() -> None:
    world = ColumnSessions()
    writer, old = filled(world), world.user()
    old.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT v FROM t WHERE id = 1")
    writer.run("UPDATE t SET v = 2 WHERE id <= 10; DELETE FROM t WHERE id > 95")
    assert old.run(TOTAL) == [(100, 100)]
    assert world.pool.refused_count == 0
    assert writer.run(TOTAL) == [(95, 105)]
    assert old.run(TOTAL) == [(100, 100)]
    assert "newer than the snapshot" in explained(old, TOTAL)


def test_serializable_notices_what_was_read_as_columns() -> None:
    world = ColumnSessions()
    one, other = filled(world), world.user()
    for user in (one, other):
        user.run("BEGIN ISOLATION LEVEL SERIALIZABLE")
        assert is_all_by_columns(user, TOTAL)
    one.run("INSERT INTO t VALUES (101, 1); COMMIT")
    assert other.fails("INSERT INTO t VALUES (102, 1); COMMIT").startswith("40001")


@pytest.mark.sample(4)
@pytest.mark.parametrize(
    "change",
    [
        "TRUNCATE t; INSERT INTO t VALUES (1, 7)",
        "DROP TABLE t; CREATE TABLE t (v int8); INSERT INTO t VALUES (3)",
        "ALTER TABLE t ALTER v TYPE numeric(6,2)",
        "ALTER TABLE t ALTER v TYPE int8",
        "ALTER TABLE t DROP v, ADD v numeric(4,1) DEFAULT 2.5; INSERT INTO t VALUES (0)",
        "ALTER TABLE t RENAME v TO w; ALTER TABLE t ADD v int; UPDATE t SET v = 4 WHERE id = 4",
    ],
)
@pytest.mark.parametrize("end", ["COMMIT", "ROLLBACK"])
def test_definitions_change(change: str, end: str) -> None:
    world = ColumnSessions()
    user = filled(world)
    user.run(TOTAL)
    for text in (f"BEGIN; {change}", end):
        user.run(text)
        assert outcome(user, TOTAL) == by_rows(user, TOTAL)
    assert (world.pool.computed_count, world.pool.refused_count) == (3, 0)


def test_after_many_changes_the_table_is_read_again(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(copies, "CHANGED_KEYS_MAX", 20)
    world = ColumnSessions()
    user = filled(world)
    user.run(TOTAL)
    user.run("UPDATE t SET v = 2")
    assert (user.run(TOTAL), world.pool.loaded_count) == ([(100, 200)], 2)


def test_a_copy_is_made_again_with_the_columns_in_use(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(copies, "CHANGED_KEYS_MAX", 20)
    world = ColumnSessions()
    filled(world).run(f"ANALYZE t; SELECT max(id + 1) FROM t; {TOTAL}")
    for text in ("DELETE FROM t WHERE id > 50", TOTAL):
        world.user().run(text)
    made = [each.columns for each in world.requests if isinstance(each, m.CreateCopy)]
    assert [[column.position for column in each] for each in made] == [[0, 1, 2], [0, 1]]


def test_a_log_that_nobody_reads_ends(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(change_log, "ENTRIES_MAX", 30)
    world = ColumnSessions()
    user, logs = filled(world), world.node.transactions.group.changes.logs
    for total in range(100, 200, 20):
        assert user.run(TOTAL) == [(100, total)]
        user.run("UPDATE t SET v = v + 1 WHERE id <= 20")
    assert [len(log.entries) <= 30 for log in logs.values()] == [True]
    user.run("UPDATE t SET v = v + 1 WHERE id <= 20")
    assert (logs, world.pool.loaded_count) == ({}, 1)
    assert (user.run(TOTAL), world.pool.loaded_count) == ([(100, 220)], 2)


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", range(6))
def test_statements_among_writers(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """Others commit between any two messages of a statement."""
    print(f"seed {seed}")
    monkeypatch.setattr(copies, "BATCH_ROWS", 16)
    monkeypatch.setattr(copies, "CHANGED_KEYS_MAX", 40)
    rng, world = random.Random(seed), ColumnSessions()
    writer, readers = filled(world, 60), [world.user() for _ in range(3)]
    text = "SELECT id, v FROM t WHERE v > 0"

    def write(user: User, first: int) -> None:
        key = first + 4 * rng.randrange(20)  # Each has keys of its own: nobody waits.
        upsert = f"INSERT INTO t VALUES ({key}, 1) ON CONFLICT (id) DO UPDATE SET v = t.v + 1"
        user.run(rng.choice([upsert, upsert, f"DELETE FROM t WHERE id = {key}"]))

    for _ in range(80):
        number = rng.randrange(len(readers))
        reader, action = readers[number], rng.random()
        if action < 0.25:
            level = rng.choice(["READ COMMITTED", "REPEATABLE READ"])
            is_idle = reader.status == "I"
            reader.run(
                f"BEGIN ISOLATION LEVEL {level}" if is_idle else rng.choice(["END", "ABORT"])
            )
        elif action < 0.5:
            write(reader, number + 1)
        else:
            expected = by_rows(reader, text)
            world.holds = lambda request: True
            task = reader.start(text)
            while world.held:
                write(writer, 0)
                world.release()
            world.holds = lambda request: False
            assert repr(task.result()) == expected
    assert world.pool.computed_count > 15


def test_a_cancelled_statement_ends_its_worker() -> None:
    world = ColumnSessions()
    user = filled(world)
    user.run("SET statement_timeout = '1s'")
    world.holds = lambda request: isinstance(request, m.RunQuery)
    task = user.start(TOTAL)
    user.pass_time(1.1)
    assert isinstance(task.error, SqlError)
    assert task.error.sqlstate == "57014"
    assert world.processes[0].is_killed
    world.holds = lambda request: False
    assert is_all_by_columns(user, TOTAL)


def test_the_rows_answer_for_a_worker_that_dies() -> None:
    world = ColumnSessions()
    user = filled(world)
    user.run(TOTAL)
    world.processes[0].kill()
    assert user.run(TOTAL) == [(100, 100)]
    assert is_all_by_columns(user, TOTAL)
    assert len(world.processes) == 2


@pytest.fixture
def low_costs(monkeypatch: pytest.MonkeyPatch) -> None:
    """Have a table of 5,000 rows count as large."""
    monkeypatch.setattr(choice, "COST_MIN", 50.0)
    monkeypatch.setattr(pool, "_COST_OF_COPY", 80.0)


@pytest.mark.usefixtures("low_costs")
def test_statements_wait_for_a_worker_as_long_as_the_rows_would_take() -> None:
    world = ColumnSessions()
    first, patient, hasty = filled(world, 5000), world.user(), world.user()
    first.run("ANALYZE t")
    hasty.run("SET nodedb.columns = on")
    world.holds = lambda request: isinstance(request, m.RunQuery)
    tasks = [user.start(TOTAL) for user in (first, patient, hasty)]
    assert not any(task.done for task in tasks)
    first.pass_time(1)
    assert [task.done for task in tasks] == [False, False, True]
    world.release()
    world.release()
    assert [task.result() for task in tasks] == [[(5000, 5000)]] * 3
    assert (len(world.processes), world.pool.computed_count) == (1, 2)


@pytest.mark.usefixtures("low_costs")
def test_only_what_is_large_and_repeated_is_copied() -> None:
    world = ColumnSessions()
    user = filled(world, 5000)
    user.run("ANALYZE t; SET nodedb.columns = on")
    for text in ("SELECT * FROM t ORDER BY id LIMIT 5", "SELECT sum(v) FROM t WHERE id < 100"):
        assert "Columnar" not in explained(user, text)
    assert "does not pay yet" in explained(user, TOTAL)
    assert not world.processes
    assert is_all_by_columns(user, TOTAL)
    user.run("SET query_memory_limit = '64kB'; RESET nodedb.columns")
    assert "does not fit the query's memory" in explained(
        user, "SELECT *, id, id FROM t WHERE v = id / id"
    )


def test_a_table_that_cannot_be_copied_is_not_tried_each_time() -> None:
    world = ColumnSessions()
    user = filled(world)
    # A long text would be stored outside its row. An array of this size is not even compressed.
    user.run("ALTER TABLE t ADD notes text[]")
    user.run("UPDATE t SET notes = ARRAY[repeat('x', 5000000)] WHERE id = 50")
    assert [user.run(TOTAL) for _ in range(3)] == [[(100, 100)]] * 3
    assert (len(world.processes), world.pool.computed_count) == (1, 0)
    assert '"t" cannot be copied: rows of more than a megabyte' in explained(user, TOTAL)
    user.run("UPDATE t SET notes = NULL")
    pass_looks(user, pool.IDLE_LOOKS)
    assert is_all_by_columns(user, TOTAL)


@pytest.mark.parametrize(("length", "is_copied"), [(20_000, True), (5_000_000, False)])
def test_a_compressed_value_is_copied_and_one_outside_its_row_is_read_by_rows(
    length: int, *, is_copied: bool
) -> None:
    world = ColumnSessions()
    user = filled(world)
    user.run(f"UPDATE t SET note = repeat('y', {length}) WHERE id = 50")
    longest = "SELECT max(note) FROM t"
    assert user.run(longest) == [("y" * length,)]
    assert is_all_by_columns(user, longest) == is_copied
    assert is_all_by_columns(user, TOTAL)


def test_an_idle_worker_is_ended() -> None:
    world = ColumnSessions()
    user = filled(world)
    user.run(TOTAL)
    pass_looks(user, pool.IDLE_LOOKS - 1)
    assert not world.processes[0].is_killed
    pass_looks(user, 1)
    assert world.processes[0].is_killed


def test_a_node_with_little_memory_has_no_workers() -> None:
    assert ColumnSessions(2, 512 << 20).pool.count_max == 0
    assert ColumnSessions(2, 1 << 30).pool.count_max == 1
