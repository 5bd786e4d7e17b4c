"""Values that rot in a running node are repaired, and no client notices."""

from functools import partial
from random import Random

from tests.simulation.whole import rotting
from tests.simulation.whole.cluster import READY_SECONDS, Cluster
from tests.simulation.whole.launcher import simulate
from tests.simulation.whole.world import until


async def work_on_rotting_rows(world) -> None:
    world.on_start.append(rotting.watch_reads)
    cluster = await Cluster(world, 3, "--num-groups", "1").start()
    await cluster.nodes[0].query("CREATE TABLE t AS SELECT generate_series(1, 100) AS n")
    victim = await cluster.leader(1)
    victim.call(partial(rotting.set_rot, rotting.Rot(Random(0), ".rows", 1.0, 3, width=1)))
    assert await victim.query("SELECT sum(n) FROM t") == [(5050,)]
    await until(lambda: rotting.count_repairs([victim]).total(), READY_SECONDS, "repair")
    assert not rotting.count_repairs([victim])["repairs failed"]


def test_a_read_of_a_rotten_row_leads_to_a_repair() -> None:
    simulate(work_on_rotting_rows)
