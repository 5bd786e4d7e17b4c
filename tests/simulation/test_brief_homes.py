"""Short runs over homes: some seeds (``make sim WORLD=brief-homes`` runs many)."""

from __future__ import annotations

from collections import Counter

import pytest

from cluster.ids import VSHARD_COUNT
from tests.simulation.brief_homes import BriefHomesWorld

pytestmark = pytest.mark.quick

PATHS = {"local snapshot of the past", "local snapshot of a check", "early lock", "CopyAdvanced"}
SEEDS_MAX = 200


def test_no_checker_fires_and_each_path_is_taken() -> None:
    paths: Counter[str] = Counter()
    for seed in range(1, SEEDS_MAX):
        world = BriefHomesWorld(seed)
        world.run()
        paths += world.paths
        moved = {moved.vshard >= VSHARD_COUNT for moved in world.cluster.moved}
        paths.update("home moved" if is_home else "hashed vshard moved" for is_home in moved)
        paths["value drawn"] += len(world.drawn)
        if {*PATHS, "home moved", "hashed vshard moved", "value drawn"} <= (+paths).keys():
            return
    pytest.fail(f"some paths were never taken: {paths}")
