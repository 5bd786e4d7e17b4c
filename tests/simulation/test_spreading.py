"""A few seeds of replicas that come and go; ``make sim WORLD=spreading`` for the many."""

from __future__ import annotations

import pytest

from tests.simulation.regions import RegionsWorld
from tests.simulation.spreading import SpreadingWorld


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", [1, 2, 5])
def test_no_checker_fires(seed: int) -> None:
    world = SpreadingWorld(seed)
    world.run()
    assert world.counts["removed"]
    assert world.counts["opened again"]


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", [1, 2, 3])
def test_majorities_and_constraints_settle_in_two_regions(seed: int) -> None:
    world = RegionsWorld(seed)
    world.run()
    assert world.counts["removed"]
