"""Transactions of many rows: batches do what single rows do, and no turn does all of the work."""

from __future__ import annotations

import itertools
import random
from typing import TYPE_CHECKING, Any

import pytest

from nodedb.kv import disposal
from nodedb.kv.caches.row_cache import CachedBatch
from nodedb.kv.log_commands import decode_slice
from nodedb.txn.buffer.write_buffer import SORTED_AT_ONCE
from nodedb.txn.commit import log_commit, prepared_rows, slices
from nodedb.txn.rows.writes import row_locks, row_writes
from sql.errors import (
    DiskFull,
    DivisionByZero,
    QueryCanceled,
    SerializationFailure,
    UniqueViolation,
)
from tests.simulation.whole.miniatures import SPILLING, set_constants
from tests.unit.nodedb.txn.simulation import SimulatedNode, Task
from tests.unit.nodedb.txn.test_store import PLAIN, UNIQUE, Session, read_all, unique_table

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table
    from sql.types.base import Row


def rows_of(numbers: range) -> list[Row]:
    return [(n, n, "x") for n in numbers]


def turns_of(node: SimulatedNode, task: Task) -> int:
    count = 0
    while not task.done:
        node.timers.turn()
        count += 1
    return count


async def change_all(session: Session, olds: list[Row], news: list[Row] | None) -> None:
    view = session.store()
    locked = await view.lock(session.table, olds, "update", "wait")
    assert [found.row for found in locked] == olds
    await (
        view.delete(session.access, olds)
        if news is None
        else view.update(session.access, olds, news)
    )
    session.node.transactions.end_statement(session.transaction)


async def random_statement(session: Session, chance: random.Random) -> None:
    """Insert, change or delete some rows; now and then a value is NULL, or somebody else's."""

    def value(number: int | None) -> int | None:
        return chance.choice((None, chance.randrange(600))) if chance.random() < 0.03 else number

    present = await read_all(session.store().scan(session.table))
    olds = chance.sample(present, min(len(present), 12))
    match chance.randrange(7):
        case 0:
            await change_all(session, olds, [(n, value(u and u + 600), v) for n, u, v in olds])
        case 1:
            await change_all(session, olds, [(n, u, chance.choice((v, "b"))) for n, u, v in olds])
        case 2:
            await change_all(session, olds, [(value(n) or n, u, v) for n, u, v in olds])
        case 3:
            await change_all(session, olds, None)
        case _:
            fresh = [chance.randrange(600) for _ in range(12)]
            await session.insert(*[(n, value(n), chance.choice(("a", None))) for n in fresh])


def partial_key(row: Row) -> tuple[Any, ...] | None:
    if row[0] % 199 == 0:
        raise DivisionByZero("division by zero")
    return None if row[2] == "b" else (row[1] and -row[1],)


COMPUTED = unique_table(predicate="v <> 'b'"), ((2, partial_key),)


def random_history(seed: int, table: Table, makers: Any) -> list[Any]:
    """Return the buffer, the locks and the error after each of some statements."""
    chance, node = random.Random(seed), SimulatedNode()
    session, seen = Session(node, table, makers), []
    for _ in range(25):
        transaction, error = session.transaction, ""
        mark = transaction.mark()
        try:
            node.finish(random_statement(session, chance))
        except (UniqueViolation, DivisionByZero) as fault:
            error = f"{fault} {fault.detail}"
            node.transactions.rollback_to(transaction, mark, release_locks=True)
        locked = {key for key, *_ in node.transactions.locks.entries()}
        seen.append((dict(transaction.buffer.writes), transaction.buffer.byte_count, locked, error))
        if chance.random() < 0.6:
            node.finish(session.commit())
    return seen


@pytest.mark.sample(7)
@pytest.mark.parametrize("seed", range(15))
@pytest.mark.parametrize("target", [(UNIQUE, ()), COMPUTED], ids=["plain", "computed"])
def test_batches_do_what_single_rows_do(
    seed: int, target: tuple[Table, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    in_batches = random_history(seed, *target)
    monkeypatch.setattr(row_writes, "BATCH_ROWS_MIN", 1000)
    monkeypatch.setattr(row_locks, "BATCH_ROWS_MIN", 1000)
    assert in_batches == random_history(seed, *target), seed


def test_a_batch_that_has_to_wait_holds_no_later_key() -> None:
    node = SimulatedNode()
    first, second = Session(node), Session(node)
    node.finish(first.insert((500, 3, "x")))
    waiting = Task(second.insert(*rows_of(range(20))))
    node.finish(first.insert((10, 600, "x")))
    assert not waiting.done
    node.finish(first.commit())
    assert isinstance(waiting.error, UniqueViolation)


def test_a_batch_sees_the_row_that_was_changed_since() -> None:
    node = SimulatedNode()
    first, second = Session(node), Session(node)
    node.finish(first.insert(*rows_of(range(20))))
    node.finish(first.commit())
    view = second.store()
    node.finish(first.change((7, 7, "x"), (7, 7, "new")))
    node.finish(first.change((8, 8, "x"), None))
    node.finish(first.commit())
    locked = node.finish(view.lock(UNIQUE, rows_of(range(20)), "update", "wait"))
    assert [found.row for found in locked if found.changed] == [(7, 7, "new"), None]


def test_a_long_commit_is_encoded_in_the_order_of_its_keys() -> None:
    node = SimulatedNode()
    session = Session(node)
    node.finish(session.insert(*[(n, -n, "x") for n in range(3000, 0, -1)]))
    transaction = session.transaction
    keys = sorted(transaction.buffer.writes)
    node.finish(node.transactions.prepare_commit(transaction))
    assert [
        key for part in transaction.buffer.encoded_writes.slices for _, key, _ in decode_slice(part)
    ] == keys
    assert sorted(transaction.buffer.encoded_writes.spans.values()) == [
        (keys[at], keys[at + 2999]) for at in (0, 3000, 6000)
    ]


def test_rollback_frees_row_locks_at_once_and_memory_incrementally() -> None:
    node = SimulatedNode()
    session, other = Session(node, PLAIN), Session(node, PLAIN)
    for start in range(0, 30_000, 1000):
        node.finish(session.insert(*rows_of(range(start, start + 1000))))
    segments = list(session.transaction.buffer.writes._map._resident)

    def unfreed_count() -> int:
        return sum(each.count for each in segments if each.resident)

    session.rollback()
    assert unfreed_count() == 30_000
    assert len(node.transactions.locks) == 0
    assert Task(other.insert(*rows_of(range(5000, 6000)))).done
    while node.timers.ready:
        before = unfreed_count()
        node.timers.turn()
        assert before - unfreed_count() <= disposal.FREED_AT_ONCE
    assert not unfreed_count()
    assert len(node.transactions.locks._locks) == 1000


def test_a_savepoint_before_very_many_writes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("nodedb.txn.buffer.write_buffer.LARGE_KEYS", 10)
    node = SimulatedNode()
    session = Session(node)
    node.finish(session.insert((1, 1, "first"), (2, 2, "x")))
    node.finish(session.change((1, 1, "first"), (1, 1, "second")))
    transaction = session.transaction
    mark, writes, byte_count = (
        transaction.mark(),
        dict(transaction.buffer.writes),
        transaction.buffer.byte_count,
    )
    node.finish(session.change((1, 1, "second"), None))
    node.finish(session.insert(*rows_of(range(10, 100))))
    assert len(session.rows()) == 91
    node.transactions.rollback_to(transaction, mark, release_locks=True)
    node.timers.run()
    assert (list(transaction.buffer.writes), transaction.buffer.byte_count) == (
        sorted(writes),
        byte_count,
    )
    assert session.rows() == [(1, 1, "second"), (2, 2, "x")]


def test_own_writes_are_sorted_incrementally_and_only_for_later_statements(monkeypatch) -> None:
    monkeypatch.setattr("nodedb.txn.buffer.write_buffer.LARGE_KEYS", 5 * SORTED_AT_ONCE)
    node = SimulatedNode()
    session = Session(node, PLAIN)
    rows, view = rows_of(range(4 * SORTED_AT_ONCE)), session.store()
    node.finish(view.insert(session.access, rows))
    assert Task(read_all(view.scan(PLAIN))).result() == []
    assert not session.transaction.buffer._sorted.indexes
    node.transactions.end_statement(session.transaction)
    task = Task(read_all(session.store().scan(PLAIN)))
    assert turns_of(node, task) >= 3
    assert task.result() == rows


def test_a_scan_that_finds_nothing_for_long_lets_others_run() -> None:
    node = SimulatedNode()
    session, reader = Session(node, PLAIN), Session(node, PLAIN)
    view = reader.store()
    node.finish(session.insert(*rows_of(range(2000))))
    node.finish(session.commit())
    task = Task(read_all(view.scan(PLAIN)))
    assert turns_of(node, task) > 0
    assert task.result() == []
    task = Task(read_all(view.scan(PLAIN, limit=1)))
    reader.transaction.interrupts.interrupt(QueryCanceled("canceled"))
    assert turns_of(node, task) == 1
    assert isinstance(task.error, QueryCanceled)


# Chunks on a standalone node

ROWS = 120


@pytest.fixture(params=["small", "large"])
def _small_pieces(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    if request.param == "large":
        set_constants(SPILLING, monkeypatch.setattr)
        monkeypatch.setattr("nodedb.txn.buffer.write_buffer.LARGE_KEYS", 10)
        monkeypatch.setattr(slices, "AHEAD_BYTES", 500)
    monkeypatch.setattr(log_commit, "LONG_BYTES", 1000)
    monkeypatch.setattr(slices, "APPLY_SLICE_ROWS", 10)
    monkeypatch.setattr(prepared_rows, "LONG_BYTES", 1000)
    monkeypatch.setattr(prepared_rows, "CHUNK_BYTES", 600)


def begin_commit(session: Session) -> Task:
    async def commit() -> None:
        await session.insert(*rows_of(range(ROWS)))
        await session.node.transactions.prepare_commit(session.transaction)
        await session.commit()

    return Task(commit())


def settled_count(node: SimulatedNode) -> int:
    """Return how many rows there are, once nothing is left of the chunks."""
    node.timers.run()
    assert not node.group.prepared
    assert not node.group.chunks.counts
    assert not node.engine.space("group1.meta").scan(b"slice/", b"slice0", 1)
    return len(Session(node, PLAIN).rows())


def until_pieces(node: SimulatedNode, task: Task) -> None:
    while not node.group.chunks.counts:
        assert not task.done
        node.timers.turn()


@pytest.mark.quick_sample(1)
@pytest.mark.usefixtures("_small_pieces")
@pytest.mark.parametrize("keep_last_commit", [True, False])
def test_crash_in_any_iteration_leaves_all_or_nothing(*, keep_last_commit: bool) -> None:
    counts, task = [], None
    while task is None or not task.done:
        node = SimulatedNode()
        task = begin_commit(Session(node, PLAIN))
        for _ in counts:
            node.timers.turn()
            node.replicator.commit()
        is_done = task.done
        Task.bury([] if is_done else [task])
        counts.append(settled_count(node.restarted(keep_last_commit=keep_last_commit)))
        task = task if is_done else None
    assert counts == sorted(counts)
    assert (set(counts), counts[-1]) == ({0, ROWS}, ROWS)


@pytest.mark.usefixtures("_small_pieces")
def test_long_commit_is_validated_against_commits_between_its_chunks() -> None:
    node = SimulatedNode()
    session, other = Session(node, PLAIN), Session(node, PLAIN)
    session.transaction.is_snapshot = session.transaction.is_validated = True
    assert node.finish(session.store().get(PLAIN, (500,))) is None
    task = begin_commit(session)
    until_pieces(node, task)
    Task(other.insert((500, 0, "x"))).result()
    assert turns_of(node, Task(other.commit())) == 1
    assert not task.done
    assert settled_count(node) == 1
    assert isinstance(task.error, SerializationFailure)


@pytest.mark.usefixtures("_small_pieces")
def test_a_long_commit_is_cancelled_as_a_whole_until_it_is_decided() -> None:
    outcomes = []
    for iteration_count in itertools.count():
        node = SimulatedNode()
        session = Session(node, PLAIN)
        interrupts = session.transaction.interrupts
        task = begin_commit(session)
        for _ in range(iteration_count):
            node.timers.turn()
        if task.done:
            break
        interrupts.interrupt(QueryCanceled("canceling statement due to user request"))
        outcomes.append(settled_count(node))
        assert isinstance(task.error, QueryCanceled) == (outcomes[-1] == 0)
    assert outcomes == sorted(outcomes)
    assert set(outcomes) == {0, ROWS}
    assert outcomes.count(0) > 3


@pytest.mark.usefixtures("_small_pieces")
def test_a_rollback_amid_a_long_commit_leaves_no_part_of_it() -> None:
    node = SimulatedNode()
    session = Session(node, PLAIN)
    transaction = session.transaction
    until_pieces(node, task := begin_commit(session))
    node.transactions.rollback(transaction)
    assert settled_count(node) == 0
    assert isinstance(task.error, QueryCanceled)


@pytest.mark.usefixtures("_small_pieces")
def test_the_loss_of_its_client_ends_no_long_commit() -> None:
    node = SimulatedNode()
    session = Session(node, PLAIN)
    interrupts = session.transaction.interrupts
    task = begin_commit(session)
    interrupts.interrupt(ConnectionError())
    assert (settled_count(node), task.error) == (ROWS, None)


@pytest.mark.usefixtures("_small_pieces")
def test_insert_of_a_key_in_a_long_commit_waits_for_that_commit() -> None:
    node = SimulatedNode()
    session, other = Session(node, PLAIN), Session(node, PLAIN)
    node.finish(session.insert((500, 0, "old")))
    node.finish(session.commit())
    node.finish(session.change((500, 0, "old"), None))
    until_pieces(node, begin_commit(session))
    node.finish(other.insert((500, 0, "new")))
    assert other.rows()[-1] == (500, 0, "new")


@pytest.mark.usefixtures("_small_pieces")
def test_a_disk_with_little_space_gets_one_entry(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(_byte_count: int) -> int:
        raise DiskFull("no room")

    node = SimulatedNode()
    monkeypatch.setattr(node.replicator, "ensure_free_space", refuse)
    before = node.wal.last_index(1)
    task = begin_commit(Session(node, PLAIN))
    assert settled_count(node) == ROWS
    assert (task.error, node.wal.last_index(1)) == (None, before + 1)


def test_evicted_cached_rows_are_freed_incrementally() -> None:
    node = SimulatedNode()
    kept, memory = node.group.row_cache, node.transactions.memory
    kept.open(b"prefix", None, memory)
    scan = kept.open(b"prefix", None, memory)
    assert scan is not None
    for number in range(100):
        scan.add(b"%d" % number, CachedBatch([(number,)], None, 1))
    batches = scan.batches
    kept.forget(b"prefix")
    assert (scan.batches, kept.byte_count) == ({}, 0)
    node.timers.turn()
    assert 0 < len(batches) < 100
    node.timers.run()
    assert not batches
