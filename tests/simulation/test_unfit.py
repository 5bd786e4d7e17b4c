"""A leader with a slow disk, or without its link to the metadata leader, hands over for good."""

import pytest

from tests.lib.raft_checks import Violation
from tests.simulation.unfit import UnfitWorld, UnreportedWorld


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", range(1, 6))
def test_no_checker_fires(seed: int) -> None:
    assert UnfitWorld(seed).run().answers["acknowledged"] > 300


def test_a_lead_that_is_handed_back_is_noticed() -> None:
    with pytest.raises(Violation, match="has a slow disk, and the leaders"):
        UnreportedWorld(1).run()
