"""Nodes that listen only on IPv6, as the chart's value ``ipv6`` makes them, form a cluster."""

import socket
from pathlib import Path

import pytest

from tests.lib.cluster_process import ClusterProcess, http, query, wait_for
from tests.lib.node_process import running


@pytest.fixture(autouse=True)
def _with_ipv6(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("no_proxy", "*")
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6")


def test_a_cluster_serves_over_ipv6(tmp_path: Path) -> None:
    cluster = ClusterProcess(tmp_path, 3, "--sql-addr", "[::1]:0", "--http-addr", "[::1]:0")
    for node in cluster.nodes:
        node.flags = [flag.replace("127.0.0.1", "[::1]") for flag in node.flags]
    try:
        first, *_ = cluster.start().nodes
        alive = "SELECT 1 FROM [SHOW NODES] WHERE address LIKE '[::1]:%' AND liveness = 'alive'"
        wait_for(lambda: len(query(first, alive)) == 3, 60, "three live nodes")
        query(first, "CREATE TABLE t AS SELECT 7 AS a")
        for node in cluster.nodes:
            assert query(node, "SELECT a, host(inet_client_addr()) FROM t") == [(7, "::1")]
            assert http(node, "/health/live")[0] == 200
    finally:
        cluster.close()


def test_a_node_of_two_processes_serves_over_ipv6(tmp_path: Path) -> None:
    flags = [word for port in ("sql", "http", "rpc") for word in (f"--{port}-addr", "[::1]:0")]
    with running(tmp_path / "store", "--processes", "2", *flags) as node:
        assert query(node, "SELECT host(inet_client_addr())") == [("::1",)]
        assert http(node, "/health/live")[0] == 200
