"""Other programs fill the disks of a cluster, and free them again."""

import asyncio

import pytest

from tests.simulation.whole.checks import AMPLE_ROOM
from tests.simulation.whole.cluster import Node
from tests.simulation.whole.directed.clients import outcome, roles, with_table
from tests.simulation.whole.faults import ROOM_SECONDS, SCARCE_BYTES
from tests.simulation.whole.launcher import SimulationFailed, simulate
from tests.simulation.whole.plan import Plan
from tests.simulation.whole.records import DISK_FULL
from tests.simulation.whole.run import run_plan
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.trial import run_trial

PLAN = Plan(2, 1, 3.0, ("list-append",), ("full_disk",), (), calm=0.1)
"""One node, so that no other can lead for it. This seed leaves too little space for new rows."""


async def start(world):
    return await with_table(world)


async def free(cluster) -> None:
    for node in cluster.nodes:
        node.free_disk()
    await asyncio.sleep(ROOM_SECONDS)
    assert all([(await node.metrics())[AMPLE_ROOM] for node in cluster.nodes])


@pytest.mark.parametrize("has_reserve", [True, False])
@simulated(start)
async def test_full_disks_refuse_new_rows_and_keep_the_others(cluster, has_reserve):
    first = cluster.nodes[0]
    await first.query("TRUNCATE t")
    await first.query("INSERT INTO t VALUES (1, 0), (2, 0)")
    for left_bytes in (SCARCE_BYTES, 0) if has_reserve else (0,):
        for node in cluster.nodes:
            node.fill_disk(left_bytes)
        await asyncio.sleep(2)
    async with first.session() as db:
        assert await outcome(db, "INSERT INTO t SELECT generate_series(3, 999)") == DISK_FULL
        assert await outcome(db, "DELETE FROM t WHERE id = 2") == "DELETE 1"
    for node in cluster.nodes:
        node.lose_power()
        node.start()
    await cluster.ready()
    assert await first.query("SELECT id FROM t") == [(1,)]
    await free(cluster)
    await first.query("INSERT INTO t VALUES (3, 0)")
    assert await first.query("SELECT id FROM t ORDER BY id") == [(1,), (3,)]


@simulated(start)
async def test_others_lead_for_a_full_node(cluster):
    full, *_ = await roles(cluster)
    full.fill_disk()
    await asyncio.sleep(5)
    assert full not in (await cluster.leaders()).values()
    await full.query("INSERT INTO t SELECT generate_series(1000, 1100)")
    await free(cluster)


def test_the_fault_gets_clients_refused() -> None:
    assert run_plan(PLAN).counts[f"refused with {DISK_FULL}"] > 0


async def refused_without_a_reason(world):
    Node.may_lack_space = property(lambda _: False, lambda *_: None)
    await run_trial(world, PLAN)


async def never_freed(world):
    Node.free_disk = lambda _: None
    await run_trial(world, PLAN)


@pytest.mark.parametrize(
    ("scenario", "words"),
    [(refused_without_a_reason, f"list-append: .* {DISK_FULL} "), (never_freed, "lacks space")],
)
def test_a_run_notices(scenario, words, tmp_path) -> None:
    with pytest.raises(SimulationFailed, match=words):
        simulate(scenario, keep=tmp_path / "world")
