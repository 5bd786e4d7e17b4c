"""No answer of a random session tells the nodes apart, or any of them from PostgreSQL."""

import os

import pytest

from tests.fuzz.session_steps import STEPS
from tests.fuzz.sessions import ALONE_COUNT, compare
from tests.lib import postgres_18

SEED = int(os.environ.get("NODEDB_FUZZ_SEED", "1"))


@pytest.mark.skipif(not postgres_18.BINARIES, reason="PostgreSQL 18 is not installed")
@pytest.mark.distribution("auto")
@pytest.mark.timeout(300)
def test_random_sessions(tmp_path):
    print(f"seed {SEED}")
    report = compare(tmp_path, SEED, range(ALONE_COUNT))
    assert not report.found, "\n\n".join(report.found)
    assert set(report.forwarded) == set(STEPS)
