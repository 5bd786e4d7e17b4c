"""Row locks between processes under faults, and mistakes that this has to catch."""

from collections import Counter
from collections.abc import Iterable
from typing import Any

import pytest
from msgspec.structs import replace

from nodedb.kv.leader.holders import Holder, Holders
from nodedb.kv.locks.table import ROW_MODES
from nodedb.kv.requests.request import Unlock
from nodedb.txn.locking.deadlocks import Deadlocks
from nodedb.txn.locking.wait_graph import WaitGraph
from nodedb.txn.participants import Participants
from nodedb.txn.rows.routed_store import RoutedStore
from tests.lib.raft_checks import Violation
from tests.simulation.distributed import DistributedWorld
from tests.simulation.row_locks import LockingWorld
from tests.simulation.virtual_time import VirtualTime

_unlock, _turn_of = Holders.unlock, Holders.turn_of


def _unlock_whatever(self: Holders, request: Any) -> None:
    _unlock(self, replace(request, last_number=self._all[request.transaction_id].number))


async def _queue_anew(self: Holders, holder: Holder, seconds: float) -> None:
    await _turn_of(self, holder, seconds)
    request: Any = holder.waiting
    if request is not None and len(request.lock.queue) > 1:
        self.leave_line(holder)
        self.join_line(holder, request.lock.resource, request.mode)


async def _unconfirmed(_self: Deadlocks, first: WaitGraph) -> tuple[WaitGraph, set[int]]:
    return first, set(first.waits())


async def _unlock_uncounted(participants: Participants, group_id: int, request: Any) -> None:
    await participants.coordinator.tell(group_id, request)


CANARIES = {
    "75 a late unlock frees what was locked since": (Holders, "unlock", _unlock_whatever, "relies"),
    "79 who asks again goes to the end": (Holders, "turn_of", _queue_anew, "its place"),
    "79 a cycle is not confirmed": (Deadlocks, "_confirmed", _unconfirmed, "never stood"),
    "79 locks on their way back count": (
        Participants,
        "_unlock",
        _unlock_uncounted,
        "never stood",
    ),
    "79 nobody searches": (Deadlocks, "note_wait", lambda _: None, "left"),
}


@pytest.mark.slow
@pytest.mark.parametrize(
    "seeds", [[*range(8), 626], pytest.param(range(8, 100), marks=pytest.mark.slow)]
)
def test_no_checker_fires(seeds: Iterable[int]) -> None:
    outcomes = sum((LockingWorld(seed).run().outcomes for seed in seeds), Counter[str]())
    assert {"ok", "40001", "40P01", "55P03", "57014"} <= outcomes.keys()


@pytest.mark.slow
def test_no_checker_fires_where_all_locks_spill(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in (
        "kv.leader.lock_grants.BATCH_KEYS_MIN",
        "kv.locks.table.BULK_KEYS",
        "txn.rows.leader_locks.BATCH_KEYS_MIN",
        "txn.rows.leader_locks.BULK_KEYS",
        "txn.participants.BULK_KEYS",
        "txn.participants.UNLOCKED_AT_ONCE",
    ):
        monkeypatch.setattr(f"nodedb.{name}", 1)
    assert all(LockingWorld(seed).run().outcomes["ok"] for seed in range(8))


@pytest.mark.parametrize("second", ROW_MODES)
@pytest.mark.parametrize("first", ROW_MODES)
def test_an_overtaken_unlock_leaves_only_what_was_asked_for_since(first: int, second: int) -> None:
    holders = Holders(1, VirtualTime(), float)
    holder = holders.add(7)
    holder.epoch = 1
    for number, mode in enumerate((first, second), 1):
        holder.number = number
        assert holders.take_numbered(holder, b"key", mode)
    holders.unlock(Unlock(7, holder.lock_lease, (b"key",), last_number=1))
    assert holders.locks.modes_of(holder, b"key") == holders.locks.rows_of(holder)[b"key"] == second


def test_an_overtaken_unlock_leaves_an_early_lock_that_was_claimed_in_a_weaker_mode() -> None:
    holders, weak, strong = Holders(1, VirtualTime(), float), ROW_MODES[0], ROW_MODES[-1]
    holder = holders.add(7)
    holder.number = 2
    assert holders.take_numbered(holder, b"key", strong)
    holders.unlock(Unlock(7, holder.lock_lease, (), ((b"key", weak),), last_number=2))
    holders.unlock(Unlock(7, holder.lock_lease, (b"key",), last_number=1))
    assert holders.locks.rows_of(holder) == {b"key": weak}


@pytest.mark.sample(1)
@pytest.mark.parametrize("name", CANARIES)
def test_the_mistake_is_caught(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    kind, method, mistake, complaint = CANARIES[name]
    monkeypatch.setattr(kind, method, mistake)
    with pytest.raises(Violation, match=complaint):
        all(LockingWorld(seed).run() for seed in range(100))


@pytest.mark.slow
def test_a_foreign_keys_check_needs_a_fresh_timestamp(monkeypatch: pytest.MonkeyPatch) -> None:
    """Rule 81: the newest one that a process has heard of may be from before the lock."""

    async def stay_behind(_self: RoutedStore) -> None:
        pass

    monkeypatch.setattr(RoutedStore, "catch_up", stay_behind)
    with pytest.raises(Violation, match="children without their parent"):
        all(DistributedWorld(seed).run() for seed in range(1, 60))
