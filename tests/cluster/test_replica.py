"""A node of role replica: it has all rows, never votes, and answers reads by itself."""

from __future__ import annotations

from typing import TYPE_CHECKING

from tests.lib.cluster_process import query, running_cluster, wait_for, wait_until_closed

if TYPE_CHECKING:
    from pathlib import Path


def test_a_replica_reads_and_never_votes(tmp_path: Path) -> None:
    with running_cluster(tmp_path) as cluster:
        query(cluster.nodes[0], "CREATE TABLE t (id int PRIMARY KEY)")
        query(cluster.nodes[0], "INSERT INTO t SELECT generate_series(1, 100)")
        replica = cluster.make_node(3, "--role", "replica")
        cluster.nodes.append(replica)
        replica.start()
        node_id = cluster.node_ids()[3]
        asked = "SELECT role, raft_groups FROM [SHOW NODES] WHERE node_id = %s"
        wait_for(
            lambda: query(replica, asked, node_id) == [("replica", "0, 1, 2, 3")], 20, "its groups"
        )
        # Writes go where they have to; what it reads is the newest.
        query(replica, "INSERT INTO t VALUES (101)")
        assert query(replica, "SELECT count(*) FROM t") == [(101,)]
        wait_until_closed(cluster, replica)
        for voter in cluster.nodes[:2]:
            voter.kill()
        groups = query(replica, "SELECT members, learners FROM [SHOW RAFT GROUPS]")
        assert groups == [(3, 1)] * 4, "it takes nobody's place"
        # Two of three voters are gone: it goes on with what may be a little old.
        with replica.connect(options="-c nodedb.read_consistency=eventual") as connection:
            assert connection.execute("SELECT max(id) FROM t").fetchone() == (101,)
