"""A few seeds of the commits of any process; ``make sim WORLD=short``."""

import pytest

from tests.simulation.last_agent_commits import HastyLastAgentWorld, LastAgentWorld


@pytest.mark.sample(1)
@pytest.mark.parametrize("kind", [LastAgentWorld, HastyLastAgentWorld])
@pytest.mark.parametrize("seed", [1, 2, 4, 5, 7, 14, 46])
def test_no_checker_fires(kind: type[LastAgentWorld], seed: int) -> None:
    world = kind(seed)
    world.run()
    assert world.paths["DecidingCommit"]
