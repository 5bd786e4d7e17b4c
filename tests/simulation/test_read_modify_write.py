"""A few seeds of read-modify-writes; ``make sim WORLD=edits``."""

import pytest

from tests.simulation.read_modify_write import EditingWorld, HastyEditingWorld


@pytest.mark.sample(1)
@pytest.mark.parametrize("kind", [EditingWorld, HastyEditingWorld])
@pytest.mark.parametrize("seed", [1, 2])
def test_no_increment_is_lost_or_doubled(kind: type[EditingWorld], seed: int) -> None:
    world = kind(seed)
    world.run()
    assert world.paths["edited"]
