"""A simulated cluster for directed tests, with a table in it, and what those tests do with both."""

import asyncio
import contextlib

import asyncpg

from tests.simulation.whole.cluster import READY_SECONDS, Cluster, Node
from tests.simulation.whole.world import World, until


async def with_table(world: World, size: int = 3, *flags: str, name: str = "node") -> Cluster:
    cluster = await Cluster(world, size, *flags, name=name).start()
    await cluster.nodes[0].query("CREATE TABLE t (id int PRIMARY KEY, v int)")
    await cluster.nodes[0].query("INSERT INTO t VALUES (1, 0)")
    return cluster


async def roles(cluster: Cluster) -> list[Node]:
    """Wait for all nodes, and return them with the leader of the table's home first.

    The last one does not lead the metadata group either.
    """
    await cluster.ready()
    [(_, group_id, *_)] = await cluster.nodes[0].query("SHOW ROUTING FOR TABLE t KEY (1)")
    home, oracle = await cluster.leader(group_id), await cluster.leader(0)
    return sorted(cluster.nodes, key=lambda node: (node is not home, node is not oracle))


async def outcome(connection: asyncpg.Connection, text: str, *values) -> str:
    """Return a statement's command tag, or its error's SQLSTATE."""
    try:
        return await connection.execute(text, *values)
    except asyncpg.PostgresError as error:
        return as_sent(error).sqlstate


def as_sent(error: asyncpg.PostgresError) -> asyncpg.PostgresError:
    """asyncpg wraps a FATAL error in one of its own."""
    return error.__cause__ if isinstance(error.__cause__, asyncpg.PostgresError) else error


async def blocked(node: Node, connection: asyncpg.Connection, text: str, *values) -> asyncio.Task:
    """Begin a statement, and wait until it waits for a lock. The task gives its ``outcome``."""
    task = asyncio.create_task(outcome(connection, text, *values))
    waits = f"SELECT FROM pg_locks WHERE NOT granted AND pid = {connection.get_server_pid()}"
    await until(lambda: node.query(waits), READY_SECONDS, "wait for a lock")
    return task


@contextlib.contextmanager
def taking(world: World, least: float, most: float):
    """Require that a block takes so many seconds of virtual time."""
    began = world.now
    yield
    assert least <= world.now - began <= most, f"it has taken {world.now - began:.4f} s"


@contextlib.contextmanager
def cut_off(cluster: Cluster, node: Node):
    """Hold up all traffic between a node and the others. Its clients still reach it."""
    links = node.links([each.host for each in cluster.nodes])
    cluster.world.network.cut(links)
    try:
        yield
    finally:
        cluster.world.network.heal(links)


@contextlib.contextmanager
def delayed(cluster: Cluster, node: Node, seconds: float):
    """Delay that traffic by about so much in each direction."""
    delays = cluster.world.network.delays
    delays |= dict.fromkeys(node.links([each.host for each in cluster.nodes]), seconds)
    try:
        yield
    finally:
        delays.clear()


@contextlib.contextmanager
def frozen(node: Node):
    node.pause()
    try:
        yield
    finally:
        node.resume()


@contextlib.asynccontextmanager
async def repeating(connections, action):
    """Have each connection do something again and again, for the length of a block."""
    is_over = False

    async def repeat(connection) -> None:
        while not is_over:
            await action(connection)
        await connection.close()

    async with asyncio.TaskGroup() as tasks:
        for connection in connections:
            tasks.create_task(repeat(connection))
        yield
        is_over = True
