"""Random policies and statements beside PostgreSQL 15: no row too many."""

import os
from pathlib import Path

import pytest

from tests.fuzz.policies import run_policies
from tests.fuzz.sql_servers import postgres_server, why_no_postgres
from tests.lib.node_process import running

SEED = int(os.environ.get("NODEDB_FUZZ_SEED", "1"))


@pytest.mark.skipif(bool(why_no_postgres()), reason=why_no_postgres())
@pytest.mark.parametrize(
    "worlds", [3, pytest.param(100, marks=[pytest.mark.slow, pytest.mark.timeout(1200)])]
)
def test_policies(tmp_path: Path, worlds: int) -> None:
    print(f"seed {SEED}")
    with running(tmp_path / "store") as node, postgres_server() as postgres:
        report = run_policies(node.dsn(), postgres, SEED, range(worlds))
    assert not report.found, "\n\n".join(report.found)
    assert report.ends["rows"] * 10 > report.ends.total(), "next to nothing is ever shown"
