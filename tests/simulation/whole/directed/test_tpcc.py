"""TPC-C by warehouse on three nodes keeps its bound of round trips, and stays consistent."""

import pytest

from bench.tpcc import round_trips
from bench.tpcc.schema import TINY
from bench.tpcc.terminals import Run
from tests.simulation.whole.launcher import simulate
from tests.simulation.whole.sharing import SEED, WORLD_REAL_SECONDS_MAX


@pytest.mark.timeout(WORLD_REAL_SECONDS_MAX)
def test_a_call_takes_at_most_four_round_trips_on_average():
    """None of the three clients is at its warehouse's leader."""
    run = Run(TINY, forms=("functions", "procedures"), terminals=3, decks=3, warm_up=2)
    counts = simulate(round_trips.of_tpcc, run, seed=SEED)
    for form in run.forms:
        assert 2 < sum(map(sum, counts[form].values())) / run.count <= 4, counts
        assert min(counts[form]["order_status"]) == min(counts[form]["stock_level"]) == 1, counts
