"""Transaction ids never fall below those that an earlier release has handed out."""

from tests.e2e.test_backup import back_up, restore
from tests.e2e.test_transaction_ids import OWN_ID, XMIN
from tests.lib.cluster_process import query, running_cluster
from tests.lib.node_process import NodeProcess, running
from tests.lib.upgrading import upgrade, upgrade_all


def check_above(node, old_id):
    assert old_id < query(node, XMIN)[0][0] <= query(node, OWN_ID)[0][0]


def test_an_upgraded_store_and_a_restored_backup(tmp_path, release):
    node = NodeProcess(tmp_path / "store")
    try:
        node.environment = release("4457c64")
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


def test_a_cluster(tmp_path, release):
    old = release("4457c64")
    with running_cluster(tmp_path, 3, "--num-groups", "3", environment=old) as cluster:
        ids = [query(node, OWN_ID)[0][0] for node in cluster.nodes]
        upgrade_all(cluster.nodes)
        for node in cluster.nodes:
            check_above(node, max(ids))
