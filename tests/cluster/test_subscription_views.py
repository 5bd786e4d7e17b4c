"""Every node shows a subscription's error, wherever its worker runs."""

from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.node_process import running

TABLE = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)"
STATE = "SELECT state, error_sqlstate FROM nodedb_internal.subscriptions"
COUNTED = "SELECT sync_error_count > 0 FROM pg_stat_subscription_stats"
FAILING = 'nodedb_subscription_failing{database="nodedb",subscription="s"}'


def test_every_node_shows_the_error(tmp_path, store):
    with (
        running(store) as publisher,
        running_cluster(tmp_path, 3, "--num-groups", "1") as cluster,
    ):
        first = cluster.nodes[0]
        query(publisher, f"{TABLE}; CREATE PUBLICATION p FOR TABLE t")
        query(first, TABLE)
        query(first, f"CREATE SUBSCRIPTION s CONNECTION $${publisher.dsn()}$$ PUBLICATION p")
        wait_for(lambda: query(first, COUNTED) == [(True,)], 60, "failed copy")
        for node in cluster.nodes:
            assert query(node, STATE) == [("failing", "23505")]
            assert query(node, COUNTED) == [(True,)]
        assert cluster.leader().metric(FAILING) == 1
        query(first, "DELETE FROM t")
        wait_for(lambda: query(first, STATE) == [("streaming", None)], 60, "recovery")
        assert cluster.leader().metric(FAILING) == 0
        assert query(first, "TABLE t") == [(1,)]
