"""Random schemas and queries beside PostgreSQL 15: the same rows, without reading far more."""

import os
from pathlib import Path

import pytest

from tests.fuzz.plans import run_plans
from tests.fuzz.sql_servers import postgres_server, why_no_postgres
from tests.lib.node_process import running

SEED = int(os.environ.get("NODEDB_FUZZ_SEED", "1"))


@pytest.mark.skipif(bool(why_no_postgres()), reason=why_no_postgres())
def test_rows_read(tmp_path: Path) -> None:
    print(f"seed {SEED}")
    with running(tmp_path / "store") as node, postgres_server() as postgres:
        report = run_plans(node.dsn(), postgres, SEED, first=0, count=250)
    assert report.is_good, "\n\n".join((*report.wrong, *report.unexplained, *report.excepted))
    assert report.ends["rows"] * 2 > report.ends.total(), "most queries find nothing"
    assert report.rows_read > report.ends.total(), "the node's statistics count nothing"
