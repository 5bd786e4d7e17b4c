"""Damaged replicas withdraw and are replaced, amid all the other faults."""

from __future__ import annotations

from collections import Counter

import pytest

from nodedb.kv.replication.replicator import Replicator
from tests.lib.raft_checks import Violation
from tests.simulation.damage import KINDS, DamagedWorld


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", [1, 2, 3, 4, 5000, 5001])
def test_no_checker_fires(seed: int) -> None:
    world = DamagedWorld(seed).run()
    assert set(world.faults.struck) & set(KINDS)


def test_a_replica_that_keeps_its_damaged_state_is_caught(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Replicator, "withdraw", lambda *_: None)
    with pytest.raises(Violation):
        for seed in range(1, 5):
            DamagedWorld(seed).run()


@pytest.mark.slow
def test_no_checker_fires_in_many_runs() -> None:
    struck: Counter[str] = Counter()
    for seed in range(10_001, 10_061):
        struck.update(DamagedWorld(seed).run().faults.struck)
    assert all(struck[kind] > 20 for kind in KINDS), struck
