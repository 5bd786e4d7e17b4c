"""The scenario in which ``bench.instructions`` counts what TPC-C costs each node."""

import asyncio
from functools import partial

from bench.instructions import scenario
from bench.instructions.counters import Bytecodes, Instructions
from bench.tpcc.client import Client
from bench.tpcc.schema import Scale
from bench.tpcc.terminals import Run, Terminals
from tests.simulation.whole.world import World


async def measure(
    world: World, counter: Instructions | Bytecodes, size: int, flags: list[str], fields: list
) -> dict[str, list[str]]:
    """Return for each form the names of the nodes' profiles. ``fields`` are those of a ``Run``."""
    run = Run(Scale(*fields[0]), *fields[1:])
    database, nodes = await scenario.start(world, counter, size, flags)
    ids = dict.fromkeys(nodes, 0)
    if size > 1:
        await nodes[0].query("ALTER CLUSTER SET rebalance_interval = 0")
        ids = {node: await node.node_id() for node in nodes}
    places = [partial(Client, node.host, node.port, database) for node in sorted(ids, key=ids.get)]
    terminals = Terminals(run, places)
    scenario.speed_up(world, nodes)
    await scenario.between_timers(world)
    for form in run.forms:
        terminals.warm_up(form)
    profiles = {}
    scenario.tell(nodes, scenario.START)
    for form in run.forms:
        began = world.now
        terminals.run_together(form)
        await asyncio.sleep(scenario.REST_SECONDS)
        profiles[form] = scenario.tell(nodes, scenario.TAKE)
        world.note(f"{form}: {world.now - began:.6f} s")
    scenario.tell(nodes, scenario.STOP)
    terminals.finish()
    return profiles
