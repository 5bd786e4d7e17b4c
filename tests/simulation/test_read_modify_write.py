"""A few seeds of read-modify-writes, and their canaries; ``make sim WORLD=edits``."""

import pytest

from tests.lib.raft_checks import Violation
from tests.simulation.read_modify_write import CANARIES, EditingWorld, HastyEditingWorld

SEEDS = range(1, 21)


@pytest.mark.sample(1)
@pytest.mark.parametrize("kind", [EditingWorld, HastyEditingWorld])
@pytest.mark.parametrize("seed", [1, 2])
def test_no_increment_is_lost_or_doubled(kind: type[EditingWorld], seed: int) -> None:
    world = kind(seed)
    world.run()
    assert world.paths["edited"]


@pytest.mark.parametrize("name", CANARIES)
def test_the_mistake_is_caught(name: str) -> None:
    def run_all() -> None:
        for seed in SEEDS:
            CANARIES[name](seed).run()

    with pytest.raises(Violation, match="counts"):
        run_all()
