"""A store in which a restart has ended the garbage collection of 267f1499 heals by itself."""

from collections import Counter

import pytest

from tests.fault.collection import FLAGS, SECONDS, stored_versions
from tests.lib import planted_node
from tests.lib.cluster_process import query, wait_for
from tests.lib.node_process import NodeProcess

ROWS = 1000


def test_a_half_cleared_table_goes_after_the_upgrade(tmp_path, release):
    node = NodeProcess(tmp_path / "store", *FLAGS)
    try:
        node.environment = release("267f1499")
        with pytest.MonkeyPatch.context() as patch:
            planted_node.plant(patch, planted_node.clears_only_a_beginning)
            node.start()
        query(node, f"CREATE TABLE t AS SELECT generate_series(1, {ROWS}) AS n")
        query(node, "UPDATE t SET n = -n")
        query(node, "DROP TABLE t")
        wait_for(lambda: node.metric("nodedb_group_keys") < ROWS, SECONDS, "clearing")
        node.stop()
        node.start()
        wait_for(lambda: "history without a newest" in node.log(), SECONDS, "failure")
        node.stop()
        node.log_path.unlink()
        node.environment = {}
        node.start()
        wait_for(lambda: not node.metric("nodedb_dropped_storages"), SECONDS, "healing")
    finally:
        node.stop()
    assert "Traceback" not in node.log()
    assert stored_versions(node.store) == Counter()
