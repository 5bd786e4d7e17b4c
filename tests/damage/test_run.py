"""A small version of ``python -m tests.damage.run``."""

from pathlib import Path

import pytest

from tests.damage.run import run_seed


@pytest.mark.slow
@pytest.mark.timeout(180)
def test_no_client_sees_a_wrong_value(tmp_path: Path) -> None:
    ledger = run_seed(tmp_path, seed=1, flips=60, zeroed=4, round_count=4)
    assert ledger.counts["values"] > 50_000
    assert not ledger.wrong
