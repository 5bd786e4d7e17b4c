"""Each mistake in transactions over several groups is caught: the simulation is known to see."""

from __future__ import annotations

import pytest

from tests.lib.raft_checks import Violation
from tests.simulation.transaction_canaries import CANARIES, HearsayWorld
from tests.simulation.transactions import HastyWorld

SEEDS = {
    "prepare answered early": 1,
    "decision answered early": 1,
    "hold released at prepare": 25,
    "hold volatile": 75,
    "locks of prepared volatile": 13,
    "one-group reads not held": 39,
    "timestamp from before the marks": 27,
    "marks freed with the timestamp": 9,
    "proposal in a later term": 26,
    "weaker level ignores hold": 57,
    "unknown is aborted": 38,
    "retried commit validated again": 36,
    "lock lease not checked": 12,
    "no wait for an intent": 2,
    "no wait for an absent key's intent": 25,
    "serves before its own entry": 15,
    "oracle starts below the window": 2,
    "deposed oracle answers": 3,
    "timestamps in stock": 2,
    "read groups left out": 4,
    "timestamp before the prepares": 14,
    "commits below a prepare": 21,
    "decision dropped early": 17,
}
"""The seed that caught it last. Every change of the protocol shifts what a seed does."""

TRIES = 40
"""How many seeds from that one on may pass before a mistake counts as not seen."""


def test_every_canary_has_its_seed() -> None:
    assert SEEDS.keys() == CANARIES.keys()
    assert all(seed < 200 for seed in SEEDS.values())


@pytest.mark.sample(2)
@pytest.mark.parametrize("name", CANARIES)
def test_the_mistake_is_caught(name: str) -> None:
    for seed in range(SEEDS[name], SEEDS[name] + TRIES):
        try:
            CANARIES[name](seed).run()
        except Violation:
            return
    pytest.fail(f"no seed from {SEEDS[name]} to {seed} catches it")


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", [1, 6])
def test_timestamps_of_the_future_do_no_harm(seed: int) -> None:
    HearsayWorld(seed).run()


@pytest.mark.slow
@pytest.mark.parametrize("seed", sorted(set(SEEDS.values())))
def test_the_same_seed_is_clean_without_a_mistake(seed: int) -> None:
    HastyWorld(seed).run()
