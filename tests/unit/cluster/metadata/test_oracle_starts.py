"""A time of the clock divides the timestamps, also of oracles that began ahead of the clock."""

from __future__ import annotations

import random

import pytest

from cluster.metadata.oracle import WINDOW_MS, OracleStart, TimestampOracle, pack_timestamp
from cluster.metadata.oracle_starts import STARTS_MAX, OracleStarts, read_oracle_starts
from cluster.metadata.settings import ORACLE_STARTS
from cluster.metadata.state import SETTING_BYTES_MAX

NOW = 1_700_000_000_000


@pytest.mark.parametrize("seed", range(10))
def test_time_maps_above_earlier_timestamps_and_below_later_ones(seed: int) -> None:
    chance, now_ms = random.Random(seed), NOW
    oracle, starts = TimestampOracle(pack_timestamp(1)), OracleStarts()
    given = []
    for _ in range(200):
        now_ms += chance.choice((1, 1, 5, 300, 2000))
        if chance.random() < 0.15:
            oracle = TimestampOracle(oracle.reserved_until)
            starts = read_oracle_starts(starts.with_start(oracle.start_at(now_ms)).text())
        if chance.random() < 0.7:
            given.append((now_ms, oracle.allocate(now_ms, chance.randint(1, 1000)).timestamp))
    for at_ms, timestamp in given:
        places = [starts.timestamp(pack_timestamp(ms)) for ms in (at_ms - 1, at_ms + 1)]
        assert places[0] < timestamp <= places[1]


def test_times_before_the_starts_that_are_kept_are_unknown() -> None:
    starts = OracleStarts()
    for number in range(STARTS_MAX + 1):
        starts = starts.with_start(OracleStart(NOW + number, NOW + number + 10_000))
    assert (starts.knows(NOW), starts.knows(NOW + 1)) == (False, True)
    assert len(ORACLE_STARTS + starts.text()) <= SETTING_BYTES_MAX


@pytest.mark.parametrize("renews", [False, True])
def test_quick_restarts_do_not_add_up_to_a_longer_lead(renews: bool) -> None:
    """A lead above five seconds would count as a clock that was set back."""
    oracle = TimestampOracle(pack_timestamp(NOW + WINDOW_MS))
    for now_ms in range(NOW, NOW + 10_000, 300):
        oracle = TimestampOracle(oracle.reserved_until)
        assert 0 < oracle.start_at(now_ms).first_ms - now_ms <= WINDOW_MS
        if renews:
            assert oracle.renewal(now_ms) is not None
        assert oracle.allocate(now_ms).timestamp < oracle.reserved_until
