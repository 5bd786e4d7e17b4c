"""Rows that a leader grants in batches and spills are held, and given back, as single ones are."""

from __future__ import annotations

import random
from typing import Any

import pytest

from nodedb.kv.leader.holders import Holders
from nodedb.kv.locks.table import ROW_MODES
from nodedb.kv.requests.request import Unlock
from tests.unit.nodedb.txn.simulation import SimulatedNode

KEYS = [b"index0%03d" % number for number in range(300)]


def random_history(seed: int, *, in_batches: bool) -> list[Any]:
    """Return who has which key after each of some requests; unlocks may come late."""
    chance, timers = random.Random(seed), SimulatedNode().timers
    holders = Holders(1, timers, float)
    if in_batches:
        holders.locks.bulk_keys = 8
    seen, batch_count = [], 0
    for number in range(1, 150):
        name = chance.randrange(1, 4)
        holder = holders.get(name) or holders.add(name)
        start, mode = chance.randrange(len(KEYS)), chance.choice(ROW_MODES)
        keys = KEYS[start : start + 6] if chance.random() < 0.7 else chance.sample(KEYS, 4)
        action = chance.random()
        if action < 0.6:
            holder.number = number
            if in_batches and holders.take_batch(holder, keys, mode):
                batch_count += holder in holders.locks.spilled
            else:
                for key in keys:
                    holders.take_numbered(holder, key, mode)
        elif action < 0.95:
            named = chance.sample(KEYS, 60)
            weakened = tuple((key, 2 * mode - 1) for key in named[40:])
            last = number - chance.randrange(30)
            holders.unlock(Unlock(name, holder.lock_lease, tuple(named[:40]), weakened, last))
        else:
            holders.free(name)
        if number % 5 == 0:
            timers.turn()
        seen.append({each.started: holders.locks.rows_of(each) for each in holders})
    assert bool(batch_count) == in_batches
    for name in [holder.started for holder in holders]:
        holders.free(name)
    assert not len(holders.locks)
    return seen


@pytest.mark.sample(8)
@pytest.mark.parametrize("seed", range(30))
def test_batched_locking_behaves_like_locking_single_rows(seed: int) -> None:
    assert random_history(seed, in_batches=True) == random_history(seed, in_batches=False), seed
