"""A few seeds of vshards that move beside everything else; ``make sim WORLD=lives`` for the many."""

from __future__ import annotations

import pytest

from cluster.ids import FIRST_DATA_GROUP
from tests.simulation.distributed import DistributedWorld
from tests.simulation.lone import LoneWorld


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", [*range(1, 9), 15, 20, 5000, 5001])
def test_no_checker_fires(seed: int) -> None:
    world = DistributedWorld(seed)
    world.run()
    assert world.answers["ok"] > 50
    assert len(set(world.epoch_of.values())) >= 3
    taken = {"one-step commit", "CutoverFence", "unknown writer"}
    taken |= {"RowsChunk", "StagedIntent"} if world.is_staging else set()
    taken |= {"read without a timestamp"} if world.clients.shape == "list" else set()
    if seed == 1:
        taken |= {"late unlock", "children found"}
    assert taken <= (+world.paths).keys()
    if seed in (1, 2):
        assert sum(group != FIRST_DATA_GROUP for group in world.cluster.vshard_groups()) > 100


def test_a_lone_member_commits_in_several_groups_by_one_step() -> None:
    world = LoneWorld(1)
    world.run()
    assert world.paths["one step in several groups"] > 10
