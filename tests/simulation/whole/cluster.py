"""Nodes and commands in a simulated world. Each runs the ``nodedb`` command, as a user's does."""

import asyncio
import contextlib
import json
import signal
from collections import Counter
from functools import partial
from itertools import pairwise

import asyncpg

from nodedb.cli.main import main
from tests.histories.clients import FAILURES
from tests.simulation.whole.limited_disk import report_commits
from tests.simulation.whole.system.space import taken_bytes
from tests.simulation.whole.world import ROOT, Machine, World, until

READY_SECONDS = 120.0
CONNECT_SECONDS = 5.0
ANSWER_SECONDS = 60.0
HTTP_PORT, RPC_PORT = 8080, 7000
SEGMENT_BYTES = 4 << 20


def _run_node(flags: list[str]) -> int:
    report_commits()
    return main(["start", *flags])


AT_LEADERS = ("--set", "nodedb.replica_reads=off")
"""Flags for a cluster whose gateways forward reads, as those without a replica do."""


class Node(Machine):
    port = 5432
    is_leaving = False
    """An operator has told it to drain or to leave the cluster."""
    may_lack_space = False
    """Its disk is full, or was so a moment ago."""

    def __init__(self, world: World, name: str, *flags: str) -> None:
        super().__init__(world, name)
        self.store = ROOT / name
        self.rpc = f"{self.host}:{RPC_PORT}"
        self.url = f"postgresql://nodedb@{self.host}:{self.port}/nodedb"
        self.flags = [
            *("--store", str(self.store), "--insecure", "--fault-injection"),
            *("--sql-addr", f"{self.host}:{self.port}", "--http-addr", f"{self.host}:{HTTP_PORT}"),
            *("--rpc-addr", self.rpc, "--wal-segment-bytes", str(SEGMENT_BYTES), *flags),
        ]

    def start(self) -> None:
        self.is_leaving = False
        self.execute(partial(_run_node, list(self.flags)))

    async def is_ready(self) -> bool:
        with contextlib.suppress(OSError):
            return (await self.http("/health/ready"))[0] == 200
        return False

    async def ready(self) -> None:
        async def is_ready() -> bool:
            assert self.is_running, f"{self.name} has ended:\n{self.log()[-2000:]}"
            return await self.is_ready()

        await until(is_ready, READY_SECONDS, f"ready {self.name}")

    async def drain(self) -> None:
        self.is_leaving = True
        self.send_signal(signal.SIGTERM)
        assert await self.ended() == 0, f"{self.name} has not drained:\n{self.log()[-2000:]}"

    def fill_disk(self, left_bytes: int = 0) -> None:
        self.may_lack_space = True
        bytes_max = taken_bytes(self.store) + left_bytes
        self.change(full_folder=str(self.store), folder_bytes_max=bytes_max)

    def free_disk(self) -> None:
        self.change(full_folder="")

    async def connect(self, **options) -> asyncpg.Connection:
        options = {"user": "nodedb", "database": "nodedb", "timeout": CONNECT_SECONDS, **options}
        return await asyncpg.connect(host=self.host, port=self.port, ssl=False, **options)

    @contextlib.asynccontextmanager
    async def session(self, **options):
        connection = await self.connect(**options)
        try:
            yield connection
        finally:
            connection.terminate()

    async def query(self, text: str, *arguments, **options) -> list[asyncpg.Record]:
        """Run one statement on a fresh connection."""
        async with self.session(**options) as connection, asyncio.timeout(ANSWER_SECONDS):
            return await connection.fetch(text, *arguments)

    async def http(self, path: str, body: dict | None = None) -> tuple[int, str]:
        """Return the status and the body of an answer. Raises OSError."""
        method, data = ("GET", "") if body is None else ("POST", json.dumps(body))
        async with asyncio.timeout(CONNECT_SECONDS):
            reader, writer = await asyncio.open_connection(self.host, HTTP_PORT)
            with contextlib.closing(writer):
                head = (
                    f"{method} {path} HTTP/1.0\r\nHost: {self.host}\r\nContent-Length: {len(data)}"
                )
                writer.write(f"{head}\r\n\r\n{data}".encode())
                head, _, text = (await reader.read()).decode().partition("\r\n\r\n")
        if not head:
            raise ConnectionResetError
        return int(head.split()[1]), text

    async def metrics(self) -> dict[str, float]:
        """Return each sample by its name with its labels."""
        lines = (await self.http("/metrics"))[1].splitlines()
        samples = (line.rpartition(" ") for line in lines if line and not line.startswith("#"))
        return {name: float(value) for name, _, value in samples}

    async def node_id(self) -> int:
        return int(dict(await self.query("SHOW CLUSTER"))["node_id"])


class Cluster:
    """With a size of 1 it is a standalone node."""

    def __init__(self, world: World, size: int = 3, *flags: str, name: str = "node") -> None:
        self.world = world
        self.nodes = [Node(world, f"{name}{place + 1}", *flags) for place in range(size)]
        self._name, self._flags, self._made_count = name, flags, size
        if size > 1:
            for node in self.nodes:
                node.flags += self._joining()

    def _joining(self) -> list[str]:
        return ["--join", ",".join(node.rpc for node in self.nodes[:3])]

    def add_node(self) -> Node:
        """Return one more node, which joins when it is started."""
        self._made_count += 1
        name = f"{self._name}{self._made_count}"
        self.nodes.append(Node(self.world, name, *self._flags, *self._joining()))
        return self.nodes[-1]

    async def start(self) -> "Cluster":
        """Start all nodes, and wait until the rows are spread and replicated."""
        for node in self.nodes:
            node.start()
        await self.ready()
        if len(self.nodes) > 1:
            await until(self._has_formed, READY_SECONDS, "formed cluster")
        return self

    async def ready(self) -> None:
        for node in self.nodes:
            await node.ready()

    async def _has_formed(self) -> bool:
        factor = dict(pairwise(self._flags)).get("--replication-factor", 3)
        copies = min(len(self.nodes), int(factor), 3)
        async with self.nodes[0].session() as connection:
            groups = await connection.fetch("SHOW RAFT GROUPS")
        voters = 3 if copies == 3 else 1  # Of two nodes, the second is a learner.
        if any(each["role"] != "none" and each["members"] < voters for each in groups):
            return False
        leaders = Counter(each["leader_id"] for each in groups if each["vshards"])
        counts = [each["vshards"] for each in groups if each["vshards"]]
        is_spread = len(leaders) >= copies and all(leaders) and max(counts) < 2 * min(counts)
        return is_spread or "--num-groups" in self._flags

    async def leaders(self) -> dict[int, Node]:
        """Return the nodes that say that they lead, by group."""
        found = {}
        for node in [node for node in self.nodes if node.is_running and not node.is_paused]:
            with contextlib.suppress(*FAILURES):
                groups = await node.query("SHOW RAFT GROUPS")
                found |= {each["group_id"]: node for each in groups if each["role"] == "leader"}
        return found

    async def leader(self, group_id: int) -> Node:
        async def find() -> Node | None:
            return (await self.leaders()).get(group_id)

        return await until(find, READY_SECONDS, f"leader of group {group_id}")

    async def transfer(self, group_id: int, target: Node) -> None:
        """Ask a group's leader to hand over."""
        wanted = {"transfer": [{"group": group_id, "target": await target.node_id()}]}
        status, text = await (await self.leader(group_id)).http("/debug/fault", wanted)
        assert status == 200, text


async def command(world: World, *arguments: str, seconds: float = 300.0) -> tuple[int, str]:
    """Run the ``nodedb`` command on a machine of its own; return its status and its output."""
    machine = Machine(world, f"command{len(world.machines)}")
    machine.execute(partial(main, arguments))
    return await machine.ended(seconds), machine.log()
