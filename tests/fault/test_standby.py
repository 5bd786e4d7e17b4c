"""The short form of ``tests.fault.standby``: each kind of fault once."""

import random

import pytest

from tests.fault import standby


@pytest.mark.timeout(900)
@pytest.mark.parametrize("pause_seconds", [0.4, pytest.param(0, marks=pytest.mark.slow)])
def test_a_second_cluster_follows_under_faults_and_takes_over(tmp_path, pause_seconds):
    counts = standby.run(
        tmp_path, seconds=0, seed=random.randrange(1 << 30), pause_seconds=pause_seconds
    )
    assert all(counts[" ".join(fault)] == 1 for fault in standby.FAULTS)
