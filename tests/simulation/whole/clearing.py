"""Kills nodes while they clear dropped tables. Most of that work comes after a run's other faults."""

import asyncio
from random import Random

from tests.histories.clients import Client
from tests.simulation.whole.cluster import Cluster, Node

LOOK_SECONDS = 0.3


async def interrupt_clearing(
    cluster: Cluster, client: Client, schemas: list[str], chance: Random
) -> None:
    """Drop some schemas, and restart each node when it has cleared a random share of its backlog."""
    await client.until_done(f"DROP SCHEMA IF EXISTS {', '.join(schemas)} CASCADE")
    client.close()

    async def backlog(node: Node) -> float:
        await asyncio.sleep(LOOK_SECONDS)
        return (await node.metrics())["nodedb_dropped_storages"]

    async def restart(node: Node) -> None:
        left = chance.uniform(0.2, 1) * await backlog(node)
        while await backlog(node) > left:
            pass
        cluster.world.note(f"{node.name} goes down")
        node.kill()
        node.start()

    await asyncio.gather(*map(restart, cluster.nodes))
    await cluster.ready()
