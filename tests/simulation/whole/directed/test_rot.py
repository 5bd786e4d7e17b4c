"""Values that rot in a running node are repaired, and no client notices."""

import asyncio
from functools import partial
from random import Random

from tests.simulation.whole import rotting
from tests.simulation.whole.cluster import READY_SECONDS, Cluster
from tests.simulation.whole.launcher import simulate
from tests.simulation.whole.miniatures import shrink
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


async def commit_across_a_rotting_record(world) -> None:
    world.on_start.append(rotting.watch_reads)
    shrink("commits")  # A long commit sends its rows ahead, and its last entry reads them back.
    cluster = await Cluster(world, 3, "--num-groups", "3").start()
    await cluster.nodes[0].query("CREATE TABLE t (n int PRIMARY KEY) WITH (distribution = 'hash')")
    victim = cluster.nodes[2]
    victim.call(partial(rotting.set_rot, rotting.Rot(Random(0), ".meta", 1.0, 1, width=1)))
    await cluster.nodes[0].query("INSERT INTO t SELECT generate_series(1, 100)")
    await until(lambda: rotting.count_repairs([victim]).total(), READY_SECONDS, "repair")
    assert not rotting.count_repairs([victim])["repairs failed"]
    for node in cluster.nodes:
        assert await node.query("SELECT sum(n) FROM t") == [(5050,)]


def test_a_replica_that_cannot_finish_an_entry_is_repaired() -> None:
    simulate(commit_across_a_rotting_record)


async def wait_for_a_rotting_row(world) -> None:
    world.on_start.append(rotting.watch_reads)
    cluster = await Cluster(world, 3).start()
    await cluster.nodes[0].query("CREATE TABLE t AS SELECT 1 AS n")
    homes = "SELECT group_id FROM [SHOW ROUTING] WHERE home IS NOT NULL"
    victim = await cluster.leader((await cluster.nodes[0].query(homes))[0][0])
    async with victim.session() as holder:
        await holder.execute("BEGIN; UPDATE t SET n = 5")
        waiting = asyncio.create_task(victim.query("UPDATE t SET n = n + 1 RETURNING n"))
        other = next(node for node in cluster.nodes if node is not victim)
        blocked = partial(other.query, "SELECT FROM pg_locks WHERE NOT granted")
        await until(blocked, READY_SECONDS, "wait")
        victim.call(partial(rotting.set_rot, rotting.Rot(Random(0), ".rows", 1.0, 1, width=1)))
        await blocked()
        await until(lambda: rotting.count_repairs([victim]).total(), READY_SECONDS, "repair")
    assert await waiting == [(2,)]


def test_a_rotten_row_does_not_fail_the_report_of_waits() -> None:
    simulate(wait_for_a_rotting_row)
