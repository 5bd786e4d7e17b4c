"""Starts simulated nodes, runs the rows, and has each node write a profile of each row."""

import asyncio
import itertools
import math
import socket
import time
import zlib
from collections.abc import Sequence
from functools import partial

from bench.application.work import Choices
from bench.instructions.client import Client, run_together
from bench.instructions.counters import Bytecodes, Instructions
from bench.instructions.rows import CUSTOMERS, ROWS
from bench.instructions.variants import HASHED, SHORTCUTS, turn_off
from tests.simulation.whole.cluster import READY_SECONDS, Cluster, Node
from tests.simulation.whole.system.kernel import KERNEL
from tests.simulation.whole.world import World, until

COUNTER_PORT = 9
STEP_SECONDS, DELAY_SECONDS, REST_SECONDS = 1e-10, 1e-7, 1e-6
"""Processors, disks and links are so fast that a row is over between two timers."""
PHASE_SECONDS = 0.537
"""Timers with round periods do not fire at this part of a second."""
START, TAKE, STOP = b"start", b"take", b"stop"
_ORACLE = "SELECT leader_id FROM [SHOW RAFT GROUPS] ORDER BY group_id LIMIT 1"
_LED_VSHARDS = "SELECT count(*) FROM [SHOW RANGES] GROUP BY leaseholder"
_HOME_LEADER = "SELECT leaseholder_node_id FROM [SHOW ROUTING] WHERE home = $1"


def _serve_counter(counter: Instructions | Bytecodes) -> None:
    """Obey the conductor, in a thread of the node."""
    with socket.socket(type=socket.SOCK_DGRAM) as port:
        port.bind(("", COUNTER_PORT))
        while True:
            order, sender = port.recvfrom(100)
            if order == START:
                counter.start()
            elif order == STOP:
                counter.stop()
            port.sendto(counter.take().encode(), sender)


def tell(nodes: Sequence[Node], order: bytes) -> list[str]:
    """Return the names of the nodes' profiles since the last order."""
    answers = []
    with socket.socket(type=socket.SOCK_DGRAM) as port:
        port.bind(("", 0))
        port.settimeout(1)
        for node in nodes:
            port.sendto(order, (node.host, COUNTER_PORT))
            answers.append(port.recvfrom(100)[0].decode())
    return answers


async def _home_at_oracle(nodes: list[Node]) -> tuple[str, list[Node]]:
    """Return a database whose home's leader has the oracle, and the nodes with that one first.

    A busy home usually ends up so. Left to chance, it would differ between commits.
    """
    for number in range(4 * len(nodes)):
        name = f"shop{number}"
        await nodes[0].query(f"CREATE DATABASE {name}")
        await nodes[0].query("CREATE TABLE first (id int PRIMARY KEY)", database=name)
        ((leader,),) = await nodes[0].query(_HOME_LEADER, name)
        if leader == (await nodes[0].query(_ORACLE))[0][0]:
            ids = {node: await node.node_id() for node in nodes}
            return name, sorted(nodes, key=lambda node: (ids[node] != leader, ids[node]))
    raise RuntimeError("the oracle's node leads no new home")


async def _do_all_lead(nodes: Sequence[Node]) -> bool:
    """Tell whether the vshards have spread. A cluster has formed once three nodes lead some."""
    await asyncio.sleep(1)
    counts = [count for (count,) in await nodes[0].query(_LED_VSHARDS)]
    is_even = len(counts) == len(nodes) and max(counts) < 1.5 * min(counts)
    return is_even and not await nodes[0].query("SHOW MIGRATIONS")


async def start(
    world: World, counter: Instructions | Bytecodes, size: int, flags: Sequence[str]
) -> tuple[str, list[Node]]:
    """Start nodes that count. Return a database, and the nodes with its home's leader first."""
    world.on_start.append(lambda: KERNEL.spawn(partial(_serve_counter, counter)))
    cluster = Cluster(world, size, *flags)
    for node in cluster.nodes:
        node.flags.remove("--fault-injection")
    await cluster.start()
    if size > 3:
        await until(partial(_do_all_lead, cluster.nodes), READY_SECONDS, "leader on every node")
    return await _home_at_oracle(cluster.nodes) if size > 1 else ("nodedb", cluster.nodes)


def speed_up(world: World, nodes: Sequence[Node]) -> None:
    world.slack_seconds = KERNEL.hardware.step_seconds = STEP_SECONDS
    world.network.delay_seconds, world.network.jitter = DELAY_SECONDS, 0.0
    for node in nodes:
        node.change(step_seconds=STEP_SECONDS, sync_seconds=0.0)


async def between_timers(world: World) -> None:
    await asyncio.sleep(math.ceil(world.now) + 1 + PHASE_SECONDS - world.now)


class _Load:
    """The clients of one row, which are dealt out to the nodes and take turns."""

    def __init__(self, name: str, clients: Sequence[Client]) -> None:
        self.row = ROWS[name]
        self._turns = itertools.cycle(clients)
        self._seeds = itertools.count(zlib.crc32(name.encode()))

    def choose(self, count: int) -> list[Choices]:
        choices = [Choices(seed, CUSTOMERS) for seed in itertools.islice(self._seeds, count)]
        for each in choices if self.row.before else ():
            run_together([(next(self._turns), self.row.before(each))])
        time.sleep(REST_SECONDS)
        return choices

    def run(self, choices: list[Choices], seconds: float = 0.0) -> None:
        row = self.row
        for start in range(0, len(choices), row.clients):
            chosen = choices[start : start + row.clients]
            work = [(next(self._turns), row.operation(each)) for each in chosen]
            run_together(work, is_prepared=row.is_prepared)
            time.sleep(REST_SECONDS + seconds * row.clients / len(choices))


async def measure(
    world: World,
    counter: Instructions | Bytecodes,
    size: int,
    flags: Sequence[str],
    variants: Sequence[str],
    names: Sequence[str],
) -> dict[str, list[str]]:
    """Return for each row the names of the nodes' profiles."""
    for shortcut in SHORTCUTS.keys() & variants:
        turn_off(shortcut)
    database, nodes = await start(world, counter, size, flags)
    client_count = max(size, *(ROWS[name].clients for name in names))
    places = itertools.islice(itertools.cycle(nodes), client_count)
    clients = [Client(node.host, node.port, database) for node in places]

    speed_up(world, nodes)
    if HASHED in variants:
        clients[0].ask("SET nodedb.distribution = hash")
    for text in dict.fromkeys(text for name in names for text in ROWS[name].tables):
        clients[0].ask(text)
    await between_timers(world)

    loads = {name: _Load(name, clients[: max(size, ROWS[name].clients)]) for name in names}
    # In reverse, so that the migration discards no plan of the rows before it.
    for load in reversed(loads.values()):
        # Each node takes long to learn the shapes of simple queries.
        load.run(load.choose(load.row.warm_up * (1 if load.row.is_prepared else size)))
    tell(nodes, START)
    profiles = {}
    for name, load in loads.items():
        load.run(load.choose(min(load.row.warm_up, size)))
        choices = load.choose(load.row.count)
        await asyncio.sleep(load.row.rest_seconds)
        tell(nodes, TAKE)
        began = world.now
        load.run(choices, load.row.seconds)
        profiles[name] = tell(nodes, TAKE)
        world.note(f"{name}: {world.now - began:.6f} s, {' '.join(profiles[name])}")
        if load.row.afterwards:
            clients[0].ask(load.row.afterwards)
    return profiles
