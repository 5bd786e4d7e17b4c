"""Raft loses nothing when stores go back in time, and the walk notices when a rule is left out."""

import pytest
from raft_old_stores import BOUND_CANARIES, OldStoresWalk

STEPS = 400


def walk_through(seeds: range) -> None:
    put_back_count = 0
    for seed in seeds:
        walk = OldStoresWalk(seed, voters=3 + 2 * (seed % 2))
        try:
            walk.run(STEPS)
            walk.heal_and_check()
        except BaseException:
            print(f"seed {seed}")
            raise
        put_back_count += walk.put_back_count
    assert put_back_count > 2 * len(seeds)


@pytest.mark.thorough
def test_stores_that_go_back_lose_nothing() -> None:
    walk_through(range(20))


@pytest.mark.soak
def test_many_stores_that_go_back() -> None:
    """``test_stores_that_go_back_lose_nothing`` is the short form."""
    walk_through(range(1000, 1400))


@pytest.mark.sample(1)
@pytest.mark.parametrize("canary", BOUND_CANARIES)
def test_a_wrong_bound_is_noticed(canary: str) -> None:
    def walk_many() -> None:
        for seed in range(300):
            OldStoresWalk(seed, find_bound=BOUND_CANARIES[canary]).run(STEPS)

    with pytest.raises(AssertionError, match=r"leader completeness|election safety|committed"):
        walk_many()
