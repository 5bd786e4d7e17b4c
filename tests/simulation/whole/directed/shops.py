"""The shop of ``bench.application`` on a default cluster whose round trips can be counted.

Each packet between two nodes takes exactly one *hop* of virtual time, and all else next to none. So
the time that a client waits is the number of messages that had to follow each other. No kind of
message escapes this count, and neither does a wait for a timer.
"""

import contextlib
import itertools
import math

from bench.application import shop
from bench.application.load import HOMES
from bench.application.work import KINDS, Choices
from tests.lib import raw_client
from tests.simulation.whole.cluster import Cluster, Node
from tests.simulation.whole.world import CLIENT_HOST, World

HOP_SECONDS = 0.002
DATABASES = ("beside", "apart", "hashed")
"""At home in the oracle's process, at home in another process, and hashed over all groups."""


def charge_only_hops(cluster: Cluster) -> None:
    world = cluster.world
    world.slack_seconds = HOP_SECONDS / 1000
    world.network.delay_seconds, world.network.jitter = HOP_SECONDS, 0.0
    for node in cluster.nodes:
        node.change(step_seconds=1e-8, sync_seconds=1e-6)
        world.network.delays |= dict.fromkeys(node.links([CLIENT_HOST]), 0.0)


def round_trips_in(seconds: float) -> int:
    return math.ceil(round(seconds / HOP_SECONDS) / 2)


class Client:
    """It prepares each statement when it first sees it, as the benchmark's client does."""

    def __init__(self, node: Node, database: str) -> None:
        self.node = node
        self.answers = []
        """The rows of each statement of the last operation."""
        self._raw = raw_client.RawClient(node.host, node.port, database=database)
        self._names = {}

    def _ask(self, *messages: bytes):
        answers = self._raw.batch(*messages)
        assert "E" not in dict(answers), (messages, answers)
        rows = [row for tag, row in answers if tag == "D"]
        return [tuple(value and value.encode() for value in row) for row in rows]

    def run(self, operation) -> int:
        """Run an operation, and return its round trips."""
        world, seconds, rows, self.answers = self.node.world, 0.0, None, []
        with contextlib.suppress(StopIteration):
            while True:
                text, *values = operation.send(rows)
                if text not in self._names:
                    self._names[text] = f"s{len(self._names)}"
                    self._ask(raw_client.parse(text, self._names[text]))
                bind = raw_client.bind(*map(str, values), statement=self._names[text])
                began = world.now
                rows = self._ask(bind, raw_client.describe("P"), raw_client.execute())
                seconds += world.now - began
                self.answers.append(rows)
        return round_trips_in(seconds)

    def query(self, text: str) -> None:
        """Send a simple query."""
        assert "E" not in dict(self._raw.simple(text)), text

    def execute(self, text: str) -> int:
        return self.run(each for each in [(text,)])


class Shops:
    """Has a client of each database at each node."""

    def __init__(self, world: World, customers: int) -> None:
        self.cluster = Cluster(world)
        self.clients: dict[str, list[Client]] = {}
        self._customers = customers
        self._seeds = itertools.count(world.seed << 20)

    async def start(self) -> "Shops":
        nodes = (await self.cluster.start()).nodes
        await nodes[0].query("ALTER CLUSTER SET rebalance_interval = 0")  # The homes stay put.
        for name in DATABASES:
            await nodes[0].query(f"CREATE DATABASE {name}")
            if name == "hashed":
                await nodes[0].query("ALTER DATABASE hashed SET nodedb.distribution = hash")
            async with nodes[0].session(database=name) as connection:
                for text in shop.statements(self._customers):
                    await connection.execute(text)
            self.clients[name] = [Client(node, name) for node in nodes]
        homes = {name: node_id for name, _, node_id, _ in await nodes[0].query(HOMES)}
        oracle = await (await self.cluster.leader(0)).node_id()
        assert homes["beside"] == oracle != homes["apart"], (homes, oracle)
        self._watcher = Client(nodes[0], "nodedb")
        charge_only_hops(self.cluster)
        return self

    def begin(self, client: Client, name: str, size: int = 20):
        """Return a new operation, after making the rows that it needs."""
        kind, choices = KINDS[name], Choices(next(self._seeds), self._customers, size)
        if kind.before is not None:
            client.run(kind.before(choices))
        return kind.operation(choices)

    def recorded(self, database: str) -> int:
        """Return the round trips of all statements so far, as the statistics have them."""
        self._watcher.execute(
            "SELECT coalesce(sum(calls * mean_round_trips), 0) FROM nodedb_internal.statements"
            f" WHERE database = '{database}'"
        )
        return round(float(self._watcher.answers[0][0][0]))
