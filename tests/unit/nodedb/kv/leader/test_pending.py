"""Pending writes and read locks of transactions whose outcome is not applied yet."""

from __future__ import annotations

from nodedb.kv.leader.pending import Pending
from nodedb.kv.leader.pending_table import PendingTable
from nodedb.kv.recent_writes import ReadSet


def pending(name: int, bound: int, *keys: bytes, reads: tuple[bytes, ...] = ()) -> Pending:
    return Pending(name, bound, keys, ReadSet.of(reads, ()), 0.0)


def test_reader_waits_for_pending_writes_that_may_commit_within_its_snapshot() -> None:
    table = PendingTable()
    writer = pending(1, 10, b"k")
    table.add(writer)
    assert table.writer_of([b"k"], 10) is None
    assert table.writer_of([b"k"], 11) is writer
    assert table.writer_in(b"a", b"k", 11) is None
    assert table.writer_in(b"a", b"l", 11) is writer


def test_read_lock_blocks_every_other_writer() -> None:
    table = PendingTable()
    reader = pending(1, 10, b"w", reads=(b"r",))
    table.add(reader)
    assert table.holder_of([b"r"], but=2) is reader
    assert table.holder_of([b"r"], but=1) is None
    table.remove(1)
    assert table.holder_of([b"r"], but=2) is None


def test_reader_woken_by_a_leader_change_sees_the_restored_intents() -> None:
    table = PendingTable()
    table.add(pending(1, 10, b"a"))
    seen: list[Pending | None] = []
    waiting = table.get(1)
    assert waiting is not None
    waiting.settled().on_done(lambda: seen.append(table.writer_of([b"b"], 20)))
    prepared = pending(2, 15, b"b")
    table.replace([prepared])
    assert seen == [prepared]
    assert table.writer_of([b"a"]) is None
