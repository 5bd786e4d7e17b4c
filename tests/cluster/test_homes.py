"""Tables at home on a default cluster."""

from __future__ import annotations

import psycopg
import pytest

from tests.lib.cluster_process import query, running_cluster

pytestmark = pytest.mark.distribution("auto")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("homes")) as running:
        yield running


def test_a_table_at_home_is_in_one_vshard_and_keeps_its_constraints(cluster):
    first, second, third = cluster.nodes
    query(
        first,
        "CREATE TABLE t (id int PRIMARY KEY, name text UNIQUE, n int) WITH (distribution = 'home')",
    )
    query(first, "CREATE INDEX ON t (n)")
    query(second, "INSERT INTO t SELECT g, 'n' || g, g % 10 FROM generate_series(1, 200) g")
    query(third, "UPDATE t SET name = 'other', n = 77 WHERE id = 5")
    for node in cluster.nodes:
        with pytest.raises(psycopg.errors.UniqueViolation):
            query(node, "INSERT INTO t VALUES (201, 'other', 0)")
        assert query(node, "SELECT id FROM t WHERE name = 'other'") == [(5,)]
        assert query(node, "SELECT id FROM t WHERE n = 77") == [(5,)]
        assert query(node, "SELECT count(*) FROM t") == [(200,)]
    shown = {query(first, f"SHOW ROUTING FOR TABLE t KEY ({key})")[0][0] for key in range(20)}
    assert shown == {1024}
