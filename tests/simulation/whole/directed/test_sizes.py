"""The sizes of tables, which a node measures once its replicas have caught up."""

import asyncio

from tests.simulation.whole.directed.clients import taking
from tests.simulation.whole.directed.fills import start, with_table
from tests.simulation.whole.sharing import simulated


@simulated(start)
async def test_a_size_does_not_wait_for_a_clock_that_was_set_back(cluster):
    await with_table(cluster)
    for node in cluster.nodes:
        with taking(cluster.world, 1, 4):
            asking = asyncio.create_task(node.query("SELECT pg_sleep(1), pg_table_size('t')"))
            await asyncio.sleep(0.5)
            for each in cluster.nodes:
                each.change(clock_offset=-30.0)
            [(_, size)] = await asking
        assert size > 0
        for each in cluster.nodes:
            each.change(clock_offset=0.0)
