"""Transaction ids never fall below those that the last release has handed out."""

import psycopg
import pytest

from cluster import features
from tests.e2e.test_backup import back_up, restore
from tests.e2e.test_transaction_ids import OWN_ID, XMIN, statuses
from tests.fault.test_cluster_change import READY_SECONDS, is_ready
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.forwarding import roles
from tests.lib.node_process import NodeProcess, running
from tests.lib.releases import unpack
from tests.upgrade.test_slots import upgrade


def check_above(node, old_id):
    assert old_id < query(node, XMIN)[0][0] <= query(node, OWN_ID)[0][0]


def test_an_upgraded_store_and_a_restored_backup(tmp_path):
    node = NodeProcess(tmp_path / "store")
    try:
        node.environment = unpack("4457c64", tmp_path / "old")
        query(node.start(), "CREATE TABLE t AS SELECT txid_current()")
        ((old_id,),) = query(node, "TABLE t")
        back_up(node, tmp_path / "backup")
        upgrade(node)
        check_above(node, old_id)
    finally:
        node.kill()
    with running(tmp_path / "new") as new:
        restore(new, tmp_path / "backup")
        check_above(new, old_id)


@pytest.mark.slow
def test_a_rolling_upgrade(tmp_path):
    old = unpack("4457c64", tmp_path / "old")
    with running_cluster(tmp_path, 3, "--num-groups", "3", environment=old) as cluster:
        ids = []
        for node in cluster.nodes:
            upgrade(node)
            wait_for(lambda: all(map(is_ready, cluster.nodes)), READY_SECONDS, "ready nodes")
            ids += [query(each, OWN_ID)[0][0] for each in cluster.nodes]
        query(node, f"ALTER CLUSTER SET version = {features.SHARED_TRANSACTION_IDS.version - 1}")
        query(node, "CREATE TABLE t (id int PRIMARY KEY) WITH (distribution = 'home')")
        with roles(cluster)[1].connect() as forwarded:
            forwarded.execute("BEGIN; INSERT INTO t VALUES (1)")
            ids += forwarded.execute(OWN_ID).fetchone()
            for each in cluster.nodes:
                assert statuses(each, *ids[-2:]) == ["committed", "in progress"]
            query(node, f"ALTER CLUSTER SET version = {features.SHARED_TRANSACTION_IDS.version}")
            for each in cluster.nodes:
                check_above(each, max(ids))
            with pytest.raises(psycopg.errors.SerializationFailure):
                forwarded.execute("COMMIT")
