"""Sessions whose graphs run in the test's own process, and answer in a later turn."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.derived.vectors import message as m
from nodedb.derived.vectors.graphs import VectorGraphs
from nodedb.derived.vectors.worker.vector_set import VectorServer
from nodedb.runtime.errors import ProcessEnded
from nodedb.runtime.waiter import Waiter
from tests.unit.nodedb.session.session_world import Sessions, User

if TYPE_CHECKING:
    import random
    from collections.abc import Callable

    from nodedb.runtime.waiter import Interrupts


class InlineGraph:
    """Implements ``nodedb.derived.columns.link.WorkerProcess``."""

    def __init__(self, world: VectorSessions) -> None:
        self._world = world
        self.server = VectorServer()
        self._answer: bytes | None = None
        self._heard: Waiter[None] = Waiter()
        self.is_killed = False

    def send(self, message: bytes) -> None:
        request, self._answer = m.decode_request(message), None
        self._world.requests.append(request)

        def respond() -> None:
            self._answer = m.encode(self.server.answer(request))
            self._heard.set_result(None)

        if self._world.holds(request):
            self._world.held.append(respond)
        else:
            self._world.node.timers.soon(respond)

    async def receive(self, interrupts: Interrupts) -> bytes:
        while not self.is_killed:
            if self._answer is not None:
                return self._answer
            self._heard = Waiter()
            await interrupts.wait(self._heard)
        raise ProcessEnded

    def kill(self) -> None:
        self.is_killed = True


class VectorSessions(Sessions):
    """A database with the extension."""

    def __init__(self, memory_bytes: int = 8 << 30) -> None:
        super().__init__(autovacuum="off")
        self.processes: list[InlineGraph] = []
        self.requests: list[Any] = []
        self.holds: Callable[[Any], bool] = lambda request: False
        """Tells which requests are not answered before ``release``."""
        self.held: list[Callable[[], None]] = []
        self.graphs = VectorGraphs(
            self.node.timers,
            node_memory_bytes=memory_bytes,
            start=self._start,
            catalog=lambda: self.node.metadata.catalog,
        )
        self.manager.attached.add(self.graphs)
        self.user().run("CREATE EXTENSION vector")

    def _start(self) -> InlineGraph:
        self.processes.append(InlineGraph(self))
        return self.processes[-1]

    def link(self) -> None:
        """Have the graphs do what they do while nobody asks."""
        for process in self.processes:
            while process.server.has_work():
                process.server.link_some()

    def release(self) -> None:
        """Have what was held answered, and hold nothing more."""
        held, self.held, self.holds = self.held, [], lambda request: False
        for respond in held:
            self.node.timers.soon(respond)
        self.node.timers.run()


def some_vector(rng: random.Random, dimensions: int = 4) -> str:
    return str([round(rng.gauss(0, 1), 3) for _ in range(dimensions)])


def by_scan(user: User, text: str) -> Any:
    """Return a query's rows without any graph."""
    user.run("SET enable_indexscan = off; SET nodedb.columns = off")
    assert "Order By" not in explained(user, text, "COSTS OFF")
    found = user.run(text)
    user.run("RESET enable_indexscan; RESET nodedb.columns")
    return found


def explained(user: User, text: str, options: str = "ANALYZE, COSTS OFF, TIMING OFF") -> str:
    return "\n".join(line for (line,) in user.run(f"EXPLAIN ({options}) {text}"))


def is_by_graph(user: User, text: str) -> bool:
    plan = explained(user, text)
    return "Order By" in plan and "Table Scanned" not in plan
