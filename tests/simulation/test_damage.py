"""Damaged replicas withdraw and are replaced, amid all the other faults."""

from __future__ import annotations

from collections import Counter

import pytest

from tests.simulation.damage import KINDS, DamagedWorld


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", [1, 2, 3, 4, 5000, 5001])
def test_no_checker_fires(seed: int) -> None:
    world = DamagedWorld(seed).run()
    assert set(world.faults.struck) & set(KINDS)


@pytest.mark.soak
def test_no_checker_fires_in_many_runs() -> None:
    """``test_no_checker_fires`` is one such run."""
    struck: Counter[str] = Counter()
    for seed in range(10_001, 10_061):
        struck.update(DamagedWorld(seed).run().faults.struck)
    assert all(struck[kind] > 20 for kind in KINDS), struck
