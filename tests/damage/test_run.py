"""A small version of ``python -m tests.damage.run``."""

from pathlib import Path

import pytest

from tests.damage.run import run_seed


@pytest.mark.parametrize(
    ("flips", "zeroed", "rounds"), [(20, 1, 2), pytest.param(60, 4, 4, marks=pytest.mark.slow)]
)
def test_no_client_sees_a_wrong_value(tmp_path: Path, flips: int, zeroed: int, rounds: int) -> None:
    """The rounds take turns at a running and a stopped node."""
    ledger = run_seed(tmp_path, seed=1, flips=flips, zeroed=zeroed, round_count=rounds)
    assert ledger.counts["values"] > 12_500 * rounds
    assert not ledger.wrong
