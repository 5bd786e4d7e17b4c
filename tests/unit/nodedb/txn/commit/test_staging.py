"""Long commits of a standalone node first write their rows in place, invisibly."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING

import pytest

from cluster.ids import FIRST_DATA_GROUP
from cluster.metadata.oracle import pack_timestamp
from nodedb.kv import group as group_module
from nodedb.kv.keys import HEADER_BYTES
from nodedb.kv.log_commands import KeepChanges, encode_log_command
from nodedb.txn.commit import log_commit, prepared_rows, slices, staging
from nodedb.txn.snapshots import timestamps
from sql.errors import DiskFull, QueryCanceled, SerializationFailure
from tests.unit.nodedb.kv.replication.test_long_entries import (
    END,
    PREFIX,
    check_counters,
    key_of,
    write,
)
from tests.unit.nodedb.txn.simulation import SimulatedNode, Task

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.txn.transaction import Transaction

KEYS = 120
ELSEWHERE = 1000
Rows = dict[int, bytes]
"""Payloads by the numbers of their keys; b"" deletes."""
BEFORE = dict.fromkeys(range(0, KEYS, 2), b"old")
CHANGES = {number: b"new" if number % 3 else b"" for number in range(KEYS)}


@pytest.fixture(autouse=True)
def _small_pieces(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(log_commit, "LONG_ROWS", 20)
    monkeypatch.setattr(slices, "APPLY_SLICE_ROWS", 10)
    monkeypatch.setattr(prepared_rows, "CHUNK_BYTES", 600)
    monkeypatch.setattr(staging, "STAGED_WRITES_MIN", 30)
    monkeypatch.setattr(staging, "COMMIT_BYTES", 500)
    # A slice takes several steps, and a few tombstones make a range.
    monkeypatch.setattr(group_module, "RUN_ROWS_MAX", 4)
    monkeypatch.setattr(group_module, "APPLY_SLICE_BYTES", 100)
    monkeypatch.setattr(group_module, "TOMBSTONES_MIN", 2)
    monkeypatch.setattr("nodedb.kv.caches.sparse_ranges.TOMBSTONES_MIN", 2)


def commit(node: SimulatedNode, rows: Rows, transaction: Transaction | None = None) -> Task:
    transaction = transaction or node.begin()
    for number, payload in rows.items():
        vshard, key, _ = write(number, payload)
        transaction.buffer.put(key, payload, vshard)

    async def run() -> None:
        await node.transactions.prepare_commit(transaction)
        await node.transactions.commit(transaction)

    return node.start(run())


def changed(rows: Rows, changes: Rows) -> Rows:
    return {number: payload for number, payload in (rows | changes).items() if payload}


def seen(node: SimulatedNode, timestamp: int = 0) -> Rows:
    """Return what a scan in short batches sees; of the present, look-ups must agree."""
    group, found = node.group, {}
    start: bytes | None = PREFIX
    while start is not None:
        items, start = group.scan(start, END, timestamp or group.last_timestamp, 3)
        found |= {int.from_bytes(key[len(PREFIX) :], "big"): payload for key, payload in items}
    for number in () if timestamp else range(KEYS):
        assert group.newest(key_of(number)) == found.get(number)
    return found


def turn(node: SimulatedNode) -> None:
    """Run one event-loop iteration, which takes a millisecond."""
    timers = node.timers
    timers.seconds += 0.001
    due = [timer for at, timer in timers.due_timers if at <= timers.seconds]
    timers.due_timers = [entry for entry in timers.due_timers if entry[0] > timers.seconds]
    timers.ready.extend(timer.callback for timer in due if timer.callback)
    timers.turn()


def until(node: SimulatedNode, condition: Callable[[], object]) -> int:
    """Return how many turns it has taken."""
    for count in range(2000):
        if condition():
            return count
        turn(node)
    raise AssertionError("it never comes to that")


def check_tidy(node: SimulatedNode, rows: Rows) -> None:
    """Nothing is left of any commit but these rows, once all that may be is collected."""
    group = node.group
    until(node, lambda: not group.chunks.counts)
    assert not group.staged.timestamp
    assert not node.transactions.timestamps.gaps.owner
    last = commit(node, {2 * ELSEWHERE: b""})
    until(node, lambda: last.done)
    assert seen(node) == rows
    check_counters(node)
    raised = node.transactions.raise_watermark(group.last_timestamp)
    until(node, lambda: raised.done)
    for _ in range(2):
        assert group.collect(b"\0", 1 << 20)[0] is None
    assert not group.history.scan(b"\0", None, 1)
    stored = [value[HEADER_BYTES:] for _, value in group.rows.scan(PREFIX, END, 1 << 20)]
    assert stored == [payload for _, payload in sorted(rows.items())]


def amid_staging(
    transaction_of: Callable[[SimulatedNode], Transaction] = SimulatedNode.begin,
) -> tuple[SimulatedNode, Transaction, Task]:
    """Return a node that has put half of ``CHANGES`` in place, the transaction and its commit."""
    node = SimulatedNode()
    first = commit(node, BEFORE)
    until(node, lambda: first.done)
    node.timers.advance(1)
    transaction = transaction_of(node)
    task = commit(node, CHANGES, transaction)
    until(node, lambda: node.group.rows.get(key_of(KEYS // 2 + 1)))
    assert node.group.staged.timestamp
    return node, transaction, task


def test_short_commit_overtakes_a_staging_commit() -> None:
    node, _, task = amid_staging()
    other = commit(node, {ELSEWHERE: b"meanwhile"})
    assert until(node, lambda: other.done) == 1
    assert not task.done
    between = node.group.last_timestamp
    assert seen(node) == BEFORE | {ELSEWHERE: b"meanwhile"}
    until(node, lambda: task.done)
    task.result()
    assert seen(node, between) == BEFORE | {ELSEWHERE: b"meanwhile"}
    check_tidy(node, changed(BEFORE, CHANGES) | {ELSEWHERE: b"meanwhile"})


def test_the_decision_applies_no_row(monkeypatch: pytest.MonkeyPatch) -> None:
    node, _, task = amid_staging()
    until(node, lambda: not node.transactions.timestamps.gaps.owner)
    monkeypatch.delattr(group_module, "put_run")
    until(node, lambda: task.done)
    task.result()
    assert seen(node) == changed(BEFORE, CHANGES)


def test_cancel_ends_staging_at_once_and_frees_the_rows() -> None:
    node, transaction, task = amid_staging()
    transaction.interrupts.interrupt(QueryCanceled("canceling statement due to user request"))
    assert until(node, lambda: task.done) == 1
    assert isinstance(task.error, QueryCanceled)
    other = commit(node, {1: b"other", 2: b"", 4: b"other"})
    assert until(node, lambda: other.done) == 1
    assert node.group.staged.timestamp
    check_tidy(node, changed(BEFORE, {1: b"other", 2: b"", 4: b"other"}))


def test_change_reader_learns_that_staged_rows_were_undone() -> None:
    node, transaction, _ = amid_staging()
    transaction.interrupts.interrupt(QueryCanceled("canceling statement due to user request"))
    _, place = node.group.changes.read(PREFIX, None)
    until(node, lambda: not node.group.staged.timestamp)
    assert node.group.changes.read(PREFIX, place)[0] is None


def serializable(node: SimulatedNode, number: int) -> Transaction:
    transaction = node.begin()
    transaction.is_snapshot = transaction.is_validated = True
    node.transactions.statement_store(transaction).read_payload(key_of(number))
    return transaction


def test_reads_of_a_staging_commit_are_validated_at_the_decision() -> None:
    node, _, task = amid_staging(lambda node: serializable(node, ELSEWHERE))
    other = commit(node, {ELSEWHERE: b"meanwhile"}, serializable(node, 2))
    until(node, lambda: task.done)
    other.result()
    assert isinstance(task.error, SerializationFailure)
    check_tidy(node, BEFORE | {ELSEWHERE: b"meanwhile"})


def test_reader_of_rows_being_staged_cannot_commit_afterwards() -> None:
    node, _, task = amid_staging()
    reader = serializable(node, 2)
    until(node, lambda: task.done)
    other = commit(node, {ELSEWHERE: b"late"}, reader)
    until(node, lambda: other.done)
    assert isinstance(other.error, SerializationFailure)


def test_journal_started_during_staging_gets_the_whole_commit() -> None:
    node, _, task = amid_staging()
    keep_changes(node)
    until(node, lambda: task.done)
    task.result()
    entries = node.engine.space("group1.meta").scan(b"journal/e", b"journal/f", 1000)
    keys = {key[-len(key_of(0)) :] for key, _ in entries}
    assert keys >= {key_of(n) for n, payload in CHANGES.items() if payload or n in BEFORE}
    check_tidy(node, changed(BEFORE, CHANGES))


def keep_changes(node: SimulatedNode) -> None:
    command = KeepChanges(1, 0)
    node.replicator.propose(FIRST_DATA_GROUP, encode_log_command(command), command)


def test_a_full_disk_refuses_the_decision() -> None:
    node, _, task = amid_staging()
    until(node, lambda: not node.transactions.timestamps.gaps.owner)
    node.replicator.propose(FIRST_DATA_GROUP, bytes(2 << 20), None)  # More than a segment has left.
    node.disk.quota -= node.disk.free_bytes()
    until(node, lambda: task.done)
    assert isinstance(task.error, DiskFull)
    node.disk.quota += 1 << 30
    check_tidy(node, BEFORE)


def test_a_time_shows_what_was_committed_before_it() -> None:
    node, _, task = amid_staging()
    gaps, states = node.transactions.timestamps.gaps, {}

    def note() -> None:
        node.timers.seconds += 0.1
        states[pack_timestamp(node.timers.wall_us() // 1000)] = seen(node)
        node.timers.seconds += 0.1

    for number in range(3):
        note()
        other = commit(node, {ELSEWHERE: b"%d" % number})
        until(node, lambda other=other: other.done)
    note()
    assert gaps.owner
    assert {time: seen(node, gaps.read_at(time)) for time in states} == states
    until(node, lambda: task.done)
    note()
    assert {time: seen(node, gaps.read_at(time)) for time in states} == states


@pytest.mark.sample(2)
@pytest.mark.parametrize("seed", range(150))
def test_random_commits_cancels_and_crashes_agree_with_a_model(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Long and short commits, cancels, collection and crashes; the test's name has the seed."""
    source = random.Random(seed)
    if seed % 5 == 0:
        monkeypatch.setattr(timestamps, "GAP_TIMESTAMPS", 4)
    node = SimulatedNode()
    rows: Rows = {}
    running: list[tuple[Task, Transaction, Rows]] = []
    for step in range(400):
        group = node.group
        free = sorted(set(range(KEYS)).difference(*(changes for _, _, changes in running)))
        kind = source.choices(
            ("long", "short", "cancel", "engine", "collect", "crash", "journal", "none"),
            (5, 15, 2, 10, 5, 1.5, 0.1, 60),
        )[0]
        count = source.randrange(25, 70) if kind == "long" else 3
        if kind in ("long", "short") and len(free) >= count:
            payloads = source.choice(([b""], [b"%d" % step], [b"", b"%d" % step]))
            changes = {number: source.choice(payloads) for number in source.sample(free, count)}
            transaction = node.begin()
            running.append((commit(node, changes, transaction), transaction, changes))
        elif kind == "cancel" and running:
            running[0][1].interrupts.interrupt(QueryCanceled("canceled"))
        elif kind == "engine":
            node.replicator.commit()
        elif kind == "collect":
            node.transactions.raise_watermark(group.last_timestamp)
            node.transactions.collect(b"\0", 1 << 20)
        elif kind == "journal":
            keep_changes(node)
        elif kind == "crash":
            node = node.restarted(keep_last_commit=source.random() < 0.5)
            assert not node.group.staged.timestamp
            after = seen(node)
            for _, _, changes in running:
                if all(after.get(n, b"") == payload for n, payload in changes.items()):
                    rows = changed(rows, changes)
            Task.bury([task for task, _, _ in running])
            running = []
        turn(node)
        for task, _, changes in running:
            assert task.error is None or isinstance(task.error, QueryCanceled)
            if task.done and task.error is None:
                rows = changed(rows, changes)
        running = [each for each in running if not each[0].done]
        assert seen(node) == rows, step
        assert node.fatal is None
    until(node, lambda: all(task.done for task, _, _ in running))
    for task, _, changes in running:
        rows = rows if task.error else changed(rows, changes)
    check_tidy(node, rows)
    check_tidy(node.restarted(), rows)
