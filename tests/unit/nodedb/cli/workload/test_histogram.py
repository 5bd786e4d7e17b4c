"""Quantiles against the sorted durations themselves."""

import math
import random

import pytest

from nodedb.cli.workload.histogram import LatencyHistogram


@pytest.mark.parametrize("seed", range(5))
def test_quantiles_are_within_two_percent(seed: int) -> None:
    chance = random.Random(seed)
    durations = sorted(math.exp(chance.gauss(-5, 2)) for _ in range(5000))
    histogram = LatencyHistogram()
    for seconds in durations:
        histogram.add(seconds)
    for share in (0.01, 0.5, 0.95, 0.99, 1.0):
        exact = durations[math.ceil(len(durations) * share) - 1]
        assert histogram.quantile_seconds(share) == pytest.approx(exact, rel=0.021), (seed, share)
    assert histogram.mean_seconds == pytest.approx(sum(durations) / len(durations))
    assert histogram.longest_seconds == durations[-1]


def test_nothing_and_extremes() -> None:
    histogram = LatencyHistogram()
    assert (histogram.quantile_seconds(0.5), histogram.mean_seconds) == (0.0, 0.0)
    histogram.add(0.0)
    assert histogram.quantile_seconds(0.99) == 0.0
    histogram.add(1e9)
    assert histogram.longest_seconds == 1e9
    # Beyond the last bucket a quantile is only a lower bound.
    assert 1e4 <= histogram.quantile_seconds(1.0) <= 1e9
