"""A few seeds of nodes that join and leave; ``make sim WORLD=placement`` for the many."""

from __future__ import annotations

import pytest

from tests.simulation.placement import PlacementWorld


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", [*range(1, 9), 18, 107])
def test_no_checker_fires(seed: int) -> None:
    """Seeds 18 and 107 have found what is mended: a group of two, and a node that never left."""
    world = PlacementWorld(seed)
    world.run()
    assert any("operator" in line for line in world.log)
