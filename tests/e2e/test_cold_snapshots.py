"""Reads at an old snapshot fetch the replaced versions beside the loop (ADR 0169)."""

import pytest

from tests.lib.cold_nodes import FLAGS, lose_pages, slow_reads
from tests.lib.node_process import NodeProcess
from tests.lib.old_snapshots import READS, assert_fetched, fill, replace_rows


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    node = NodeProcess(tmp_path_factory.mktemp("cold") / "store", *FLAGS).start()
    try:
        yield node
    finally:
        node.close_connections()
        node.kill()


@pytest.fixture(scope="module")
def old(node):
    """A transaction from before the rows were replaced."""
    writer, reader = node.connect(), node.connect()
    fill(writer, "t")
    reader.execute("SET nodedb.columns = off; BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
    replace_rows(writer, "t")
    return reader


@pytest.mark.sample(4)
@pytest.mark.parametrize("name", READS)
def test_replaced_versions_are_fetched(node, old, name):
    lose_pages([node])
    with slow_reads([node]) as reads:
        READS[name](old, "t")
    assert_fetched(reads)
