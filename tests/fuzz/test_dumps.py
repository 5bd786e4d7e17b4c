"""Random definitions through pg_dump, into nodedb and PostgreSQL 15."""

import os
from pathlib import Path

import pytest

from tests.fuzz.dumps import run_dumps
from tests.isolation.postgresql import BINARIES

SEED = int(os.environ.get("NODEDB_FUZZ_SEED", "1"))


@pytest.mark.skipif(not (BINARIES / "postgres").exists(), reason="PostgreSQL 15 is not installed")
def test_restored_definitions_give_the_same_answers(tmp_path: Path) -> None:
    print(f"seed {SEED}")
    report = run_dumps(tmp_path, SEED, 100)
    assert not report.faults, "\n".join(report.faults)
    assert report.compared == 100
