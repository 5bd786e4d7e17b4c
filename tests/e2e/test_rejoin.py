"""``--rejoin`` on a node of several processes, which the simulation cannot run."""

import shutil
from pathlib import Path

import pytest

from tests.lib.cluster_process import free_ports, query, wait_for
from tests.lib.node_process import run_to_end, running


def test_a_fixed_id_cannot_rejoin(store: Path) -> None:
    flags = "--insecure", "--join=127.0.0.1:1", "--rejoin", "--node-id=2"
    done = run_to_end(["start", "--store", str(store), *flags])
    assert done.returncode == 2
    assert "leave --node-id out" in done.stderr


@pytest.mark.timeout(600)
def test_a_node_of_two_processes_loses_its_volume_leaves_and_returns(tmp_path: Path) -> None:
    first, second = (f"127.0.0.1:{port}" for port in sorted(free_ports(2)))
    flags = "--rejoin", "--role=replica", "--processes=2", "--join-retry-max-backoff-secs=1"
    with (
        running(tmp_path / "a", "--rpc-addr", first, "--join", first) as staying,
        running(tmp_path / "b", "--rpc-addr", second, "--join", first, *flags) as going,
    ):
        query(staying, "CREATE TABLE t AS SELECT 1")
        assert going.stop() == 0
        shutil.rmtree(going.store)
        assert query(going.start(), "TABLE t") == [(1,)]
        query(going, "ALTER CLUSTER DECOMMISSION NODE 3")
        wait_for(lambda: "stays down" in going.log(), 120, "idle node")
        assert going.stop() == 0
        assert query(going.start(), "TABLE t") == [(1,)]
        members = "SELECT node_id FROM [SHOW NODES] WHERE state IN ('learner', 'active')"
        assert query(staying, members) == [(1,), (4,)]
