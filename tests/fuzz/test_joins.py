"""Random joins and sub-queries beside PostgreSQL 15: the same answers, and no hidden row seen."""

import os
from pathlib import Path

import pytest

from tests.fuzz.joins import run_joins
from tests.fuzz.sql_servers import postgres_server, why_no_postgres
from tests.lib.node_process import running

SEED = int(os.environ.get("NODEDB_FUZZ_SEED", "1"))


@pytest.mark.skipif(bool(why_no_postgres()), reason=why_no_postgres())
@pytest.mark.parametrize(
    "worlds", [1, pytest.param(80, marks=[pytest.mark.slow, pytest.mark.timeout(1800)])]
)
def test_joins(tmp_path: Path, worlds: int) -> None:
    print(f"seed {SEED}")
    with running(tmp_path / "store") as node, postgres_server() as postgres:
        report = run_joins(node.dsn(), postgres, SEED, range(worlds))
    assert not report.found, "\n\n".join(report.found)
    assert report.ends["rows"] * 2 > report.ends.total(), "most statements show nothing"
