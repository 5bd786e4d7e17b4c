"""A few seeds of the commits of any process, and their mistakes; ``make sim WORLD=short``."""

import pytest

from tests.lib.raft_checks import Violation
from tests.simulation.last_agent_commits import CANARIES, HastyLastAgentWorld, LastAgentWorld

SEEDS = {
    "joins a request that has left": 46,
    "last group keeps no decision": 7,
    "no mark before the last group commits": 5,
    "presumption not checked": 14,
}
"""The seed that caught it last, unless that is the first."""
TRIES = 100


@pytest.mark.sample(1)
@pytest.mark.parametrize("kind", [LastAgentWorld, HastyLastAgentWorld])
@pytest.mark.parametrize("seed", [1, 2, 4, *SEEDS.values()])
def test_no_checker_fires(kind: type[LastAgentWorld], seed: int) -> None:
    world = kind(seed)
    world.run()
    assert world.paths["DecidingCommit"]


@pytest.mark.sample(1)
@pytest.mark.parametrize("name", CANARIES)
def test_the_mistake_is_caught(name: str) -> None:
    first = SEEDS.get(name, 1)
    for seed in range(first, first + TRIES):
        try:
            CANARIES[name](seed).run()
        except Violation:
            return
    pytest.fail(f"no seed from {first} to {seed} catches it")
