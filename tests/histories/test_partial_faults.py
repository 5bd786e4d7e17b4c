"""Histories under damaged files, old stores, broken links and slow disks."""

import random

import pytest

from tests.histories.partial_faults import PARTIAL_KINDS
from tests.histories.run import partial_plans
from tests.histories.test_histories import require_no_findings


@pytest.mark.timeout(400)
@pytest.mark.parametrize("pause_seconds", [2, pytest.param(0, marks=pytest.mark.slow)])
def test_faults_that_are_less_than_a_crash(pause_seconds: float) -> None:
    """The run lasts until each kind has struck once."""
    require_no_findings(partial_plans(60, random.randrange(1 << 30), PARTIAL_KINDS), pause_seconds)
