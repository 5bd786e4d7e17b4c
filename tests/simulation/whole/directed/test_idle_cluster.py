"""An idle cluster says little, and still notices that a leader is gone."""

import asyncio

from cluster.raft.config import RaftConfig
from tests.simulation.whole.directed.clients import frozen, roles, taking, with_table
from tests.simulation.whole.sharing import simulated


@simulated(with_table)
async def test_a_silent_leader_is_replaced_without_any_request(cluster):
    world, config = cluster.world, RaftConfig()
    await roles(cluster)
    leader = await cluster.leader(0)
    await asyncio.sleep(3 * config.quiesce_after_seconds)
    before = world.network.packet_count
    await asyncio.sleep(5)
    packets_per_second = (world.network.packet_count - before) / 5
    assert packets_per_second <= 40
    with frozen(leader), taking(world, 0, 2 * config.election_timeout_seconds_max + 0.5):
        assert await cluster.leader(0) is not leader
