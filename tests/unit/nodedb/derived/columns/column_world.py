"""Sessions whose workers run in the test's own process, and answer in a later turn."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.derived.columns import message as m
from nodedb.derived.columns.pool import ColumnWorkers
from nodedb.derived.columns.worker.engine import ColumnServer
from nodedb.runtime.errors import ProcessEnded
from nodedb.runtime.waiter import Waiter
from sql.errors import SqlError
from tests.unit.nodedb.session.session_world import Sessions, User

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.derived.columns.folders import WorkerFolders
    from nodedb.runtime.waiter import Interrupts


class InlineWorker:
    """Implements ``nodedb.derived.columns.link.WorkerProcess``."""

    def __init__(self, world: ColumnSessions) -> None:
        self._world = world
        self._server: ColumnServer | None = None
        self._answer: Waiter[bytes] = Waiter()
        self.is_killed = False

    def send(self, message: bytes) -> None:
        request, answer = m.decode_request(message), Waiter()
        self._answer = answer
        self._world.requests.append(request)

        def respond() -> None:
            if self.is_killed:
                answer.set_error(ProcessEnded())
                return
            self._server = self._server or ColumnServer(request)
            answer.set_result(m.encode(self._server.answer(request)))

        if self._world.holds(request):
            self._world.held.append(respond)
        else:
            self._world.node.timers.soon(respond)

    async def receive(self, interrupts: Interrupts) -> bytes:
        return await interrupts.wait(self._answer)

    def kill(self) -> None:
        self.is_killed = True


class ColumnSessions(Sessions):
    """Every query that can be is computed on columns, unless a session says otherwise."""

    def __init__(
        self, count_max: int = 1, memory_bytes: int = 4 << 30, folders: WorkerFolders | None = None
    ) -> None:
        super().__init__(**{"nodedb.columns": "always", "autovacuum": "off"})
        self.processes: list[InlineWorker] = []
        self.requests: list[Any] = []
        self.holds: Callable[[Any], bool] = lambda request: False
        """Tells which requests are not answered before ``release``."""
        self.held: list[Callable[[], None]] = []
        self.pool = ColumnWorkers(
            self.node.timers,
            count_max=count_max,
            node_memory_bytes=memory_bytes,
            start=self._start,
            folders=folders,
        )
        self.manager.attached.add(self.pool)

    def _start(self) -> InlineWorker:
        self.processes.append(InlineWorker(self))
        return self.processes[-1]

    def release(self) -> None:
        """Have what was held answered, once."""
        held, self.held = self.held, []
        for respond in held:
            self.node.timers.soon(respond)
        self.node.timers.run()


def outcome(user: User, text: str) -> str:
    """Return rows with all their digits, or the error."""
    try:
        return repr(user.run(text))
    except SqlError as error:
        return f"{error.sqlstate} {error.message}"


def by_rows(user: User, text: str) -> str:
    user.run("SET nodedb.columns = off")
    found = outcome(user, text)
    user.run("RESET nodedb.columns")
    return found


def explained(user: User, text: str) -> str:
    lines = user.run(f"EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) {text}")
    return "\n".join(line for (line,) in lines)


def is_all_by_columns(user: User, text: str) -> bool:
    """Tell whether the engine computes all of a query."""
    plan = explained(user, text)
    return plan.startswith("Custom Scan (Columnar)") and "(never executed)" in plan
