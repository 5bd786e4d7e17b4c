"""The nodes of ``pytest --distribution tenant`` do shard their tables."""

import pytest

from tests.lib.cluster_process import query
from tests.lib.node_process import running


@pytest.mark.distribution("tenant")
def test_rows_are_clustered_by_a_column_outside_their_key(tmp_path):
    with running(tmp_path / "store") as node:
        for name, column, order in (("own", "NOT NULL", [3, 1, 2]), ("hidden", "", [2, 3, 1])):
            query(node, f"CREATE TABLE {name} (id int PRIMARY KEY, v int {column})")
            query(node, f"INSERT INTO {name} VALUES (2, 9), (3, 7), (1, 8)")
            assert [row[0] for row in query(node, f"TABLE {name}")] == order
