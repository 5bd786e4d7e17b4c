"""A ctid of 0.6.0 has no version in it, so neither release may take the other's for its own."""

import psycopg
import pytest

from cluster import features
from tests.fault.test_cluster_change import READY_SECONDS, is_ready
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.upgrading import upgrade

SHOW = "SELECT ctid::text FROM t WHERE id = 9"
PURGE = "DELETE FROM t WHERE ctid IN (SELECT ctid FROM t WHERE id < 9 LIMIT 1) RETURNING 1"


def test_a_ctid_finds_its_row_or_fails_throughout_an_upgrade(tmp_path, release):
    with running_cluster(tmp_path, 3, environment=release("8d9495ce")) as cluster:
        query(cluster.nodes[0], "CREATE TABLE t (id int PRIMARY KEY)")
        query(cluster.nodes[0], "INSERT INTO t SELECT generate_series(1, 9)")
        ((old,),) = query(cluster.nodes[0], SHOW)
        for node in cluster.nodes:
            upgrade(node)
            wait_for(lambda: all(map(is_ready, cluster.nodes)), READY_SECONDS, "ready nodes")
            assert query(node, PURGE) == [(1,)]
        with pytest.raises(psycopg.errors.FeatureNotSupported, match="until the upgrade"):
            query(node, SHOW)
        query(node, f"ALTER CLUSTER SET version = {features.VERSIONED_CTIDS.version}")
        with pytest.raises(psycopg.errors.NumericValueOutOfRange):
            query(node, f"SELECT id FROM t WHERE ctid = '{old}'")
        ((new,),) = query(node, "UPDATE t SET id = id WHERE id = 9 RETURNING ctid::text")
        for each in cluster.nodes:
            assert query(each, f"SELECT id FROM t WHERE ctid = '{new}'") == [(9,)]
