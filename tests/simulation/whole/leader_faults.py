"""The faults of the theme ``failover``: they strike leaders, and note when and whom."""

import asyncio
import contextlib
import json
import time
from random import Random

from tests.histories.clients import FAILURES
from tests.histories.patient.history import Outage
from tests.simulation.whole.cluster import Cluster, Node

HOLD_SECONDS = ((0.0, 2.0), (2.0, 4.0), (2.0, 4.0), (4.0, 7.0))
"""A fault may end before the election, after it, or after its node has been fenced."""
RECOVERY_SECONDS = (0.005, 0.05, 0.5)
"""A second fault follows the election within one of these."""
POLL_SECONDS = 0.05
_BUSIEST_GROUP = "SELECT group_id FROM [SHOW RANGES] GROUP BY 1 ORDER BY sum(keys) DESC, 1 LIMIT 1"


@contextlib.contextmanager
def kill(cluster: Cluster, victim: Node):
    victim.kill()
    yield
    victim.start()


@contextlib.contextmanager
def pause(cluster: Cluster, victim: Node):
    victim.pause()
    yield
    victim.resume()


@contextlib.contextmanager
def cut(cluster: Cluster, victim: Node):
    links = victim.links([node.host for node in cluster.nodes if node is not victim])
    cluster.world.network.cut(links)
    yield
    cluster.world.network.heal(links)


LEADER_FAULTS = {fault.__name__: fault for fault in (kill, pause, cut)}


async def strike_leader(
    cluster: Cluster, names: tuple[str, ...], chance: Random, double_share: float
) -> Outage:
    """Strike a leader, and in a share of the cases its successor. Returns when all are ready."""
    group_id = await _choose_group(cluster, chance)
    victim, name = await cluster.leader(group_id), chance.choice(names)
    outage = Outage(name, [], time.perf_counter())

    async def deal(name: str, node: Node) -> None:
        cluster.world.note(f"{name}: {node.name}, the leader of group {group_id}")
        outage.nodes.append(node.name)
        with LEADER_FAULTS[name](cluster, node):
            await asyncio.sleep(chance.uniform(*chance.choice(HOLD_SECONDS)))

    first = asyncio.create_task(deal(name, victim))
    if chance.random() < double_share:
        others = [node for node in cluster.nodes if node is not victim]
        while not first.done():
            await asyncio.sleep(POLL_SECONDS)
            if successor := await _leader_among(others, group_id):
                await asyncio.sleep(chance.uniform(0, chance.choice(RECOVERY_SECONDS)))
                await deal(chance.choice(names), successor)
                break
    await first
    await cluster.ready()
    cluster.world.note("all are ready")
    outage.ended = time.perf_counter()
    return outage


async def _choose_group(cluster: Cluster, chance: Random) -> int:
    """Mostly the group with most rows, and otherwise the metadata group."""
    if chance.random() < 0.8:
        with contextlib.suppress(*FAILURES):
            return (await cluster.nodes[0].query(_BUSIEST_GROUP))[0][0]
    return 0


async def _leader_among(nodes: list[Node], group_id: int) -> Node | None:
    for node in nodes:
        with contextlib.suppress(OSError):
            groups = json.loads((await node.http("/cluster/status"))[1]).get("groups", ())
            if any((each["group_id"], each["role"]) == (group_id, "leader") for each in groups):
                return node
    return None
