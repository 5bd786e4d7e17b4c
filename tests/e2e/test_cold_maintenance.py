"""Statements that go over a whole table fetch its cold pages beside the loop (ADR 0169)."""

import shutil

import pytest

from tests.lib.cold_files import evict
from tests.lib.cold_nodes import FLAGS, SCHEMA, slow_reads
from tests.lib.node_process import running

FAULTS_MAX = 100
CASES = {
    "index": "CREATE INDEX ON large (n, code)",
    "concurrent index": "CREATE INDEX CONCURRENTLY ON large (n, code)",
    "rewrite": "ALTER TABLE large ALTER n TYPE bigint",
    "columns": "SET nodedb.columns = always; SELECT sum(n) FROM large",
    "truncate": "TRUNCATE large, children; VACUUM",
    "shrink": "VACUUM FULL",
    "check": "CHECK CLUSTER",
    "sizes": "SELECT pg_total_relation_size('large'), * FROM nodedb_internal.relation_space",
}


@pytest.fixture(scope="module")
def filled(tmp_path_factory):
    with running(tmp_path_factory.mktemp("cold") / "store", *FLAGS) as node:
        for statement in SCHEMA:
            node.connect().execute(statement)
        node.close_connections()
        node.stop()
    return node.store


@pytest.mark.sample(2)
@pytest.mark.parametrize("name", CASES)
def test_the_loop_does_not_wait(filled, tmp_path, name):
    store = shutil.copytree(filled, tmp_path / "store")
    evict(store / "data" / "data.mdb")
    with running(store, *FLAGS) as node:
        connection = node.connect()
        with slow_reads([node]) as (reads,):
            for statement in CASES[name].split("; "):
                connection.execute(statement)
    assert reads.iteration_faults <= FAULTS_MAX
    assert reads.fetched_pages > 5 * reads.faults
