"""The sizes of tables, which a node measures once its replicas have caught up."""

import asyncio

from tests.simulation.whole.cluster import Cluster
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


async def five_nodes(world) -> Cluster:
    return await Cluster(world, 5).start()


@simulated(five_nodes)
async def test_every_node_counts_the_versions_of_one_replica(cluster):
    async with cluster.nodes[0].session() as connection:
        await connection.execute("""CREATE EXTENSION pgstattuple;
            CREATE TABLE counted (id int PRIMARY KEY, n int UNIQUE) WITH (distribution = 'hash')""")
        await connection.execute("INSERT INTO counted SELECT g, g FROM generate_series(1, 200) g")
        await connection.execute("UPDATE counted SET n = -n WHERE id <= 30")
        await connection.execute("DELETE FROM counted WHERE id > 180")
    figures = (
        "SELECT * FROM pgstattuple('counted') UNION ALL SELECT * FROM pgstattuple('counted_n_key')"
    )
    first, *others = [await node.query(figures) for node in cluster.nodes]
    assert [(row[1], row[4]) for row in first] == [(180, 50), (180, 50)]
    for length, live_count, live_bytes, _, old_count, old_bytes, *_ in first:
        assert live_bytes + old_bytes <= length
        assert 1 <= (old_bytes / old_count) / (live_bytes / live_count) < 1.3
    assert others == 4 * [first]
