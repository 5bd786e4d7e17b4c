"""Rewrites and strategies beside PostgreSQL 15: the same rows, errors, calls and locks."""

import os

import pytest

from tests.fuzz.sql_servers import postgres_server, why_no_postgres
from tests.fuzz.strategies import run_strategies
from tests.lib.node_process import running

SEED = int(os.environ.get("NODEDB_FUZZ_SEED", "1"))


@pytest.mark.skipif(bool(why_no_postgres()), reason=why_no_postgres())
def test_strategies(tmp_path):
    print(f"seed {SEED}")
    with running(tmp_path / "store") as node, postgres_server() as postgres:
        report = run_strategies((node.dsn(), postgres), SEED, range(1))
    assert not report.found, "\n\n".join(report.found)
    assert report.ends["rows"] * 2 > report.ends.total(), "most statements show nothing"
