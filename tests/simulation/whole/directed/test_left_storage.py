"""The space of a TRUNCATE whose node is lost before it tells the groups, and the check for it."""

import pytest

from nodedb.server.member.maintenance import left_storage
from nodedb.txn.sharding.router import Router
from tests.histories.clients import Client, Record
from tests.simulation.whole.checks import require_space_back
from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.launcher import SimulationFailed, simulate


async def truncate_and_restart(world, sweeps):
    if not sweeps:
        left_storage.left_among = lambda *_: set()
    clear, Router.clear = Router.clear, lambda *_: None  # Only the nodes' first processes get this.
    cluster = await Cluster(world, 3, "--gc-ttl-seconds", "1").start()
    Router.clear = clear
    await cluster.nodes[0].query("CREATE TABLE t AS SELECT generate_series(1, 20) AS n")
    await cluster.nodes[0].query("TRUNCATE t")
    for node in cluster.nodes:
        node.kill()
        node.start()
    await cluster.ready()
    client = Client(cluster, Record(()), "read committed", 1, 0)
    await require_space_back(cluster, client, had_faults=True)


def test_the_first_sweep_after_a_restart_gives_the_space_back():
    simulate(truncate_and_restart, True)


@pytest.mark.canary
def test_the_check_fails_without_the_sweep():
    with pytest.raises(SimulationFailed, match=r"versions of dropped tables stay.*'rows': 20"):
        simulate(truncate_and_restart, False)
