"""The node's connection to one column worker."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol, TypeVar

from nodedb.derived.columns import message as m
from sql.executor.columnar import NotByColumns

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.runtime.waiter import Interrupts

_Answer = TypeVar("_Answer", bound=m.ColumnsMessage)


class WorkerProcess(Protocol):
    """What is needed of ``nodedb.runtime.workers.process.ChildProcess``."""

    def send(self, message: bytes) -> None:
        """Begin to send a message; the last one must have been answered."""

    def receive(self, interrupts: Interrupts) -> Awaitable[Any]:
        """Return the bytes of its answer. Raises ProcessEnded, MessageTooLong."""

    def kill(self) -> None:
        """End it."""


class WorkerDisk(Protocol):
    """What is needed of ``nodedb.derived.columns.folders.WorkerFolders``."""

    kept_bytes: int

    def new_path(self) -> str:
        """Name a folder."""

    def room_bytes(self) -> int:
        """Return how much all workers may still add."""

    def remove(self, path: str) -> None:
        """Remove a folder."""


class WorkerFallback(NotByColumns):
    """The worker has not done what it was asked."""


class WorkerLink:
    """One statement's use of a worker. ``is_waiting``: a request has not been answered."""

    def __init__(self, process: WorkerProcess, interrupts: Interrupts) -> None:
        self._process = process
        self._interrupts = interrupts
        self.is_waiting = False

    def send(self, request: m.WorkerRequest) -> None:
        """Have it begin; the node may prepare the next request meanwhile."""
        assert not self.is_waiting, request
        self.is_waiting = True
        self._process.send(m.encode(request))

    async def answer(self, kind: type[_Answer]) -> _Answer:
        """Return the answer to the last request. Raises WorkerFallback."""
        answer = m.decode_answer(await self._process.receive(self._interrupts))
        self.is_waiting = False
        if isinstance(answer, m.Declined):
            raise WorkerFallback(answer.reason)
        assert isinstance(answer, kind), answer
        return answer

    async def ask(self, request: m.WorkerRequest, kind: type[_Answer]) -> _Answer:
        """Send a request, and return its answer."""
        self.send(request)
        return await self.answer(kind)

    async def run(
        self,
        query: m.RunQuery,
        checks: list[tuple[str, list[Any]]],
        take: Callable[[bytes], Awaitable[None]],
    ) -> int:
        """Run a query's checks, pass its batches to ``take``, and return the number of rows."""
        for check in checks:
            await self.ask(m.RunQuery(*check, query.file_bytes_max), m.ResultBatches)
        request: m.WorkerRequest = query
        row_count = 0
        while True:
            answer = await self.ask(request, m.ResultBatches)
            row_count += answer.row_count
            for batch in answer.batches:
                await take(batch)
            if answer.is_last:
                return row_count
            request = m.FetchMore()
