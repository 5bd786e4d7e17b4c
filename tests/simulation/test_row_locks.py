"""Row locks between processes under faults."""

from collections import Counter
from collections.abc import Iterable

import pytest

from nodedb.kv.leader.holders import Holders
from nodedb.kv.locks.table import ROW_MODES
from nodedb.kv.requests.request import Unlock
from tests.simulation.row_locks import LockingWorld
from tests.simulation.virtual_time import VirtualTime


@pytest.mark.parametrize(
    "seeds", [[*range(8), 626], pytest.param(range(8, 100), marks=pytest.mark.slow)]
)
def test_no_checker_fires(seeds: Iterable[int]) -> None:
    outcomes = sum((LockingWorld(seed).run().outcomes for seed in seeds), Counter[str]())
    assert {"ok", "40001", "40P01", "55P03", "57014"} <= outcomes.keys()


@pytest.mark.sample(2)
@pytest.mark.parametrize("seed", range(8))
def test_no_checker_fires_where_all_locks_spill(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in (
        "kv.leader.lock_grants.BATCH_KEYS_MIN",
        "kv.locks.table.BULK_KEYS",
        "txn.rows.cursors.leader_locks.BATCH_KEYS_MIN",
        "txn.rows.cursors.leader_locks.BULK_KEYS",
        "txn.participants.BULK_KEYS",
        "txn.participants.UNLOCKED_AT_ONCE",
    ):
        monkeypatch.setattr(f"nodedb.{name}", 1)
    assert LockingWorld(seed).run().outcomes["ok"]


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


@pytest.mark.parametrize("last_number", [1, 2, 3])
def test_an_unlock_ends_the_wait_of_the_requests_that_it_covers(last_number: int) -> None:
    holders, mode = Holders(1, VirtualTime(), float), ROW_MODES[-1]
    owner, waiter = holders.add(6), holders.add(7)
    assert holders.take_numbered(owner, b"key", mode)
    waiter.number = waiter.wait_number = 2
    holders.join_line(waiter, b"key", mode)
    holders.unlock(Unlock(7, waiter.lock_lease, (b"key",), last_number=last_number))
    holders.unlock(Unlock(6, owner.lock_lease, (b"key",), last_number=owner.number))
    assert holders.against(b"key", mode) == ([waiter] if last_number < 2 else [])
