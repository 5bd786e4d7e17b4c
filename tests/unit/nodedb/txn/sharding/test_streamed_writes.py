"""A large buffer reaches its groups whole, or the commit fails before it prepares."""

from types import SimpleNamespace

import pytest

from nodedb.kv.cold_rows import NEVER_COLD
from nodedb.kv.leader.host import NewestTimestamp
from nodedb.kv.requests import request as r
from nodedb.storage.spill.space import IN_MEMORY
from nodedb.txn.atomic_commit import chunks
from nodedb.txn.atomic_commit.two_phase_commit import TwoPhaseCommit
from nodedb.txn.buffer.large_buffer import KeyBatch, LargeBuffer
from nodedb.txn.participants import Level, Participants
from nodedb.txn.sharding import streamed_writes
from sql.errors import DiskFull, QueryCanceled
from tests.unit.nodedb.kv.replication.test_long_entries import now

WRITES = [(n % 2, b"index%d%03d" % (n // 100, n), bytes(n)) for n in range(300)]


class Groups:
    """Stands in for router and coordinator. The vshards 0 and 1 are in the groups 2 and 3."""

    chunk_keys_max = 16
    pages = NEVER_COLD.pages
    routing = SimpleNamespace(slots_version=0, group_at=lambda vshard: vshard + 2)

    def __init__(self, writes=WRITES) -> None:
        self.coordinator, self.staged, self.fills_up = self, {2: [], 3: []}, False
        self.buffer = LargeBuffer(IN_MEMORY, {}, [])
        vshards, keys, payloads = zip(*writes, strict=True)
        self.buffer.add_all(1, KeyBatch(keys, payloads, vshards))
        stream = streamed_writes.StreamedWrites(self, self.buffer)
        assert now(stream.measure(lambda: None)) == {0, 1}
        stream.route(0)
        self.newest = NewestTimestamp()
        participants = Participants(self, 7, Level.READ_COMMITTED, self)
        participants.take_long(stream, stream.needed)
        self.commit = TwoPhaseCommit(participants)

    async def pause(self, _seconds: float = 0.0) -> None:
        pass

    refresh = pause

    def now(self) -> float:
        return 0.0

    def answer(self, group_id: int, request: r.Stage) -> r.Locked:
        assert 0 < len(request.writes) <= self.chunk_keys_max
        assert sum(len(payload) for _, _, payload in request.writes[:-1]) < chunks.CHUNK_BYTES
        self.staged[group_id] += request.writes
        return r.Locked(1, [])

    async def require_room(self, _needed, *, is_deletion: bool) -> None:
        if self.fills_up and self.staged[2] and not is_deletion:
            raise DiskFull("no space left")


def test_each_group_gets_its_writes_in_order(monkeypatch) -> None:
    monkeypatch.setattr(chunks, "CHUNK_BYTES", 2000)
    groups = Groups()
    spans = now(groups.commit._stage_all())
    assert groups.staged == {2: WRITES[::2], 3: WRITES[1::2]}
    assert spans[3].written[b"index1"] == (b"index1101", b"index1199")


def test_a_disk_that_fills_meanwhile_ends_the_chunks(monkeypatch) -> None:
    monkeypatch.setattr(streamed_writes, "UNCHECKED_BYTES", 0)
    monkeypatch.setattr(streamed_writes, "RECHECKED_BYTES", 1000)
    groups = Groups()
    groups.fills_up = True
    with pytest.raises(DiskFull):
        now(groups.commit.prepare_all([2, 3], 2))
    assert 0 < len(groups.staged[2]) <= 50


def test_a_deletion_asks_for_the_reserve(monkeypatch) -> None:
    monkeypatch.setattr(streamed_writes, "UNCHECKED_BYTES", 0)
    tombstones = [(vshard, key, b"") for vshard, key, _ in WRITES]
    groups = Groups(tombstones)
    groups.fills_up = True
    now(groups.commit._stage_all())
    assert groups.staged == {2: tombstones[::2], 3: tombstones[1::2]}


def test_a_buffer_that_was_freed_after_the_first_reading_is_not_committed() -> None:
    groups = Groups()
    list(groups.buffer.emptying())
    with pytest.raises(QueryCanceled):
        now(groups.commit.prepare_all([2, 3], 2))
