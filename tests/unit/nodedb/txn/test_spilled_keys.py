"""A coordinator that spills its locks knows the same as one that does not, and so do its leaders."""

from __future__ import annotations

import random
from functools import partial
from types import SimpleNamespace

import pytest

from nodedb.kv import recent_writes
from nodedb.kv.cold_rows import NEVER_COLD
from nodedb.kv.leader.holders import Holders
from nodedb.kv.leader.host import NewestTimestamp
from nodedb.kv.locks.modes import ROW_MODES
from nodedb.kv.requests import request as r
from nodedb.kv.requests.request_locks import Granted
from nodedb.runtime.waiter import Interrupts
from nodedb.storage.files.temporary_files import TemporaryFiles
from nodedb.storage.spill.space import SpillSpace
from nodedb.txn.groups.coordinator import Coordinator
from nodedb.txn.participants import Level, Participants
from nodedb.txn.rows.cursors.leader_locks import LeaderLocks
from tests.simulation.virtual_time import VirtualTime
from tests.simulation.whole.miniatures import SPILLING, set_constants

KEYS = [b"index%d%02d" % (number // 30, number) for number in range(60)]
GROUP = 2
TINY = {
    **SPILLING,
    "kv.locks.held:BULK_KEYS": 9,
    "txn.participants:UNLOCKED_AT_ONCE": 3,
    "txn.groups.spilled_keys:CACHED_KEYS": 4,
}


class Scene:
    """One transaction, and a leader that its unlocks reach late."""

    def __init__(self, space: SpillSpace) -> None:
        self.time = time = VirtualTime()
        time.soon = partial(time.later, 0.0)
        self.holders = Holders(1, time, float, space)
        self.holder = self.holders.add(7)
        self.coordinator = Coordinator(self._ask, None, NewestTimestamp(), time, float)
        self.coordinator.spill = space
        elsewhere = SimpleNamespace(pages=NEVER_COLD.pages, answer=lambda *_: None)
        self.participants = Participants(self.coordinator, 7, Level.SERIALIZABLE, elsewhere)
        self.transaction = SimpleNamespace(held=[], is_snapshot=False)
        router = SimpleNamespace(routing=SimpleNamespace(group_at=None))
        self.locks = LeaderLocks(router, self.transaction, self.participants)

    async def _ask(self, _group_id, request, _payer=None):
        if isinstance(request, r.Read):
            return r.Payloads([None] * len(request.keys))
        await self.coordinator.pause(1.0)
        if isinstance(request, r.Unlock):
            self.holders.unlock(request)
        else:
            self.holders.free(7)
        return r.Done()

    def lock(self, keys: list[bytes], mode: int) -> None:
        self.holder.number = self.participants.lock_count = self.participants.lock_count + 1
        if not self.holders.take_batch(self.holder, keys, mode):
            assert all(self.holders.take_numbered(self.holder, key, mode) for key in keys)
        granted = Granted(self.holder.lock_lease, [(1, key) for key in keys])
        if not self.locks._hold_all(dict.fromkeys(keys, 0), mode, [(GROUP, keys, granted)]):
            for at, key in enumerate(keys):
                self.locks._hold(GROUP, key, 0, mode, granted, at)

    def roll_back(self, mark: int) -> None:
        released = self.transaction.held[mark:]
        del self.transaction.held[mark:]
        self.participants.give_back(released)

    def wait(self, seconds: float) -> None:
        self.time.run_until(self.time.now + seconds, lambda: None)


@pytest.fixture
def scene(tmp_path, monkeypatch) -> Scene:
    set_constants(TINY, monkeypatch.setattr)
    return Scene(SpillSpace(TemporaryFiles(tmp_path, 0, 1), 0))


@pytest.mark.thorough
@pytest.mark.sample(5)
@pytest.mark.parametrize("seed", range(40))
def test_coordinator_and_leader_agree_with_a_model(seed: int, scene: Scene) -> None:
    chance, participants, modes, marks = random.Random(seed), scene.participants, {}, []
    for _ in range(200):
        choice, mode = chance.random(), chance.choice(ROW_MODES)
        if choice < 0.5:
            if keys := [k for k in chance.sample(KEYS, mode) if modes.get(k, 0) < mode]:
                scene.lock(keys, mode)
                modes |= dict.fromkeys(keys, mode)
        elif choice < 0.7:
            marks.append((len(scene.transaction.held), modes.copy()))
        elif choice < 0.9 and marks:
            mark, modes = marks.pop()
            scene.roll_back(mark)
        else:
            participants.give_back(keys := chance.sample(KEYS, 2))
            for key in modes.keys() & keys:
                assert participants.seen[key] == (1, key)
                for each in (modes, *(saved for _, saved in marks)):
                    each.pop(key, None)
        scene.wait(0.4)
        assert participants.modes_of(KEYS) == [modes.get(key, 0) for key in KEYS]
        assert participants.versions_of(list(modes)) == [(1, key) for key in modes]
        held = scene.holders.locks.rows_of(scene.holder)
        assert all(held[key] >= mode for key, mode in modes.items())
        assert participants.unlocking_count or held == modes
    spans = participants.spilled.spans()[GROUP]
    assert all(spans[key[:6]][0] <= key <= spans[key[:6]][1] for key in modes)
    assert scene.coordinator.spill.files.used_bytes
    scene.wait(100)
    participants.seen = {}
    scene.coordinator.later(participants.rollback())
    scene.wait(2)
    assert not scene.coordinator.spill.files.used_bytes


def test_keys_that_were_read_by_requests_become_ranges(scene: Scene, monkeypatch) -> None:
    monkeypatch.setattr(recent_writes, "READ_KEYS_MAX", 10)
    places = [(GROUP, key) for key in KEYS]
    scene.coordinator.later(scene.participants.read_at(places, 7, Interrupts()))
    reads = scene.participants.reads[GROUP]
    assert not reads.keys
    assert all(map(reads.covers, KEYS))
