"""Random partial indexes beside PostgreSQL 15."""

import os
from pathlib import Path

import pytest

from tests.fuzz.predicates import run_pairs
from tests.fuzz.sql_servers import why_no_postgres

SEED = int(os.environ.get("NODEDB_FUZZ_SEED", "1"))


@pytest.mark.skipif(bool(why_no_postgres()), reason=why_no_postgres())
def test_partial_indexes(tmp_path: Path) -> None:
    print(f"seed {SEED}")
    report = run_pairs(tmp_path, SEED, 1000)
    assert report.is_good, "\n".join((*report.wrong, *report.missed))
    assert report.used_by_reference * 10 > report.pairs, "few conditions imply their predicate"
