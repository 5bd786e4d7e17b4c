"""A real node that serves its clients itself, or is their gateway to another node."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

from tests.lib.cluster_process import running_cluster
from tests.lib.forwarding import FORWARDED, roles
from tests.lib.node_process import NodeProcess

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

WAYS = "served here", "forwarded"


@contextlib.contextmanager
def serving_node(way: str, directory: Path, setup: str, *flags: str) -> Iterator[NodeProcess]:
    """Run a standalone node or a cluster, and ``setup`` on it. Gives the node to connect to."""
    if way == "forwarded":
        at_leaders = "--num-groups=1", "--set", "nodedb.replica_reads=off"
        with running_cluster(directory, 3, *at_leaders, *flags) as cluster:
            with cluster.nodes[0].connect() as connection:
                connection.execute(f"CREATE TABLE pinning (id int PRIMARY KEY); {setup}")
            yield roles(cluster, "pinning")[1]
        return
    node = NodeProcess(directory / "store", "--fault-injection", *flags, groups="")
    try:
        node.start()
        with node.connect() as connection:
            connection.execute(setup)
        yield node
    finally:
        print(node.log())
        node.close_connections()
        node.kill()


def forward_all(node: NodeProcess, run: Callable[[str], object]) -> None:
    """Tie a gateway's session to its upstream with a held cursor, so that no batch stays."""
    before = node.metric(FORWARDED)
    run("BEGIN; TABLE pinning FOR KEY SHARE")
    run("DECLARE pin CURSOR WITH HOLD FOR SELECT 1; COMMIT")
    assert node.metric(FORWARDED) >= before + 2
