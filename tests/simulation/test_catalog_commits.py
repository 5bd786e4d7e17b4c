"""A few seeds of commits that change only the catalog; ``make sim WORLD=ddl`` for the many."""

from __future__ import annotations

import pytest

from tests.simulation.catalog_commits import DdlWorld


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", [3, 2])
def test_no_checker_fires(seed: int) -> None:
    world = DdlWorld(seed)
    world.run()
    assert {"catalog only: ok", "catalog only: aborted"} <= (+world.paths).keys()
