"""The node that has founded a cluster learns that it is no longer its groups' only voter."""

import asyncio

from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.launcher import simulate


async def destroy_the_founders_data_file(world) -> tuple[int, str]:
    founder = (await Cluster(world).start()).nodes[0]
    assert await founder.node_id() == 1
    await founder.query("CREATE TABLE t AS SELECT generate_series(1, 10)")
    await asyncio.sleep(1)
    founder.kill()
    with (founder.store / "data" / "data.mdb").open("r+b") as file:
        file.write(bytes(1 << 16))
    founder.start()
    await founder.ready()
    return (await founder.query("SELECT count(*) FROM t"))[0][0], founder.log()


def test_a_founder_rebuilds_its_data_file_from_its_peers() -> None:
    count, log = simulate(destroy_the_founders_data_file)
    assert count == 10
    assert "rebuilds its replicas from its peers" in log
