"""A node leaves for good: its replicas go to others first, and it stops by itself at the end."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.forwarding import home_leader
from tests.lib.node_process import NodeFailed, run_to_end

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.node_process import NodeProcess


def url(node: NodeProcess) -> str:
    return f"postgresql://nodedb@{node.host}:{node.port}/nodedb"


def groups_of(node: NodeProcess, node_id: int) -> str:
    """Return the groups in which a node has a replica."""
    ((groups,),) = query(node, "SELECT raft_groups FROM [SHOW NODES] WHERE node_id = %s", node_id)
    return str(groups or "")


def state_of(node: NodeProcess, node_id: int) -> str:
    ((state,),) = query(node, "SELECT state FROM [SHOW NODES] WHERE node_id = %s", node_id)
    return str(state)


def test_a_node_is_decommissioned_under_load(tmp_path: Path) -> None:
    """The leader itself: clients at the other nodes notice nothing."""
    with running_cluster(tmp_path, 4) as cluster:
        query(cluster.nodes[0], "CREATE TABLE kept (id int PRIMARY KEY)")
        going = home_leader(cluster, "kept")
        others = [node for node in cluster.nodes if node is not going]
        node_id = cluster.node_ids()[cluster.nodes.index(going)]
        errors, count, stop = [], [0], threading.Event()

        def write() -> None:
            with psycopg.connect(others[0].dsn(), autocommit=True) as connection:
                while not stop.is_set():
                    try:
                        connection.execute("INSERT INTO kept VALUES (%s)", [count[0]])
                        count[0] += 1
                    except psycopg.Error as error:
                        errors.append(f"{error.sqlstate} {error}")
                        return

        writer = threading.Thread(target=write)
        writer.start()
        command = ["node", "decommission", str(node_id), "--url", url(others[1])]
        done = run_to_end([*command, "--dry-run"])
        assert (done.returncode, done.stdout) == (0, f"node {node_id} can go\n"), done.stderr
        assert state_of(others[0], node_id) == "active"
        done = run_to_end([*command, "--wait"])
        assert done.returncode == 0, done.stderr
        assert going.wait() == 0, "it stops by itself"
        before = count[0]
        wait_for(lambda: count[0] > before + 20 or errors, 20, "writes afterwards")
        stop.set()
        writer.join()
        assert not errors
        assert run_to_end([*command, "--wait"]).returncode == 0, "may be repeated"
        done = run_to_end(["node", "recommission", str(node_id), "--url", url(others[1])])
        assert f"node {node_id} is decommissioned, not draining" in done.stderr
        assert not groups_of(others[0], node_id)
        assert query(others[2], "SELECT count(*) FROM kept") == [(count[0],)]
        with pytest.raises(NodeFailed, match=f"node {node_id} was decommissioned"):
            going.start()
        # Three are left, and may lose one.
        others[2].kill()
        assert query(others[0], "SELECT count(*) FROM kept") == [(count[0],)]
