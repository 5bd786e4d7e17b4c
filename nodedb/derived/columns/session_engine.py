"""A statement's query: on this process's copies alone, or in parts that a worker here combines."""

from __future__ import annotations

from contextlib import ExitStack, closing
from functools import partial
from typing import TYPE_CHECKING, Any

from nodedb.derived.columns import message as m
from nodedb.derived.columns.parts.asking import PartTerms
from nodedb.derived.columns.parts.gathered import GatheredRows
from nodedb.derived.columns.shapes import shape_of
from nodedb.derived.columns.worker_state import CopySource, WorkerUser
from sql.errors import OutOfMemory
from sql.executor.columnar import NotByColumns, SentRows

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.derived.columns.link import WorkerLink
    from nodedb.derived.columns.parts.asking import PartCalls
    from nodedb.derived.columns.pool import ColumnWorkers
    from nodedb.runtime.scheduling.accounts import Account
    from nodedb.runtime.waiter import Interrupts
    from sql.executor.columnar import ColumnQuery
    from sql.functions.context import ExecutionContext


class SessionEngine:
    """The workers as one session uses them. Implements ``sql.executor.columnar.ColumnEngine``."""

    def __init__(
        self,
        workers: ColumnWorkers,
        peers: PartCalls | None,
        *,
        interrupts: Interrupts,
        account: Account,
        now: Callable[[], float],
        database_id: int,
        file_bytes_max: int,
    ) -> None:
        self._workers = workers
        self._peers = peers
        self._interrupts = interrupts
        self._account = account
        self._now = now
        self._database_id = database_id
        self._file_bytes_max = file_bytes_max

    def leaders(self) -> dict[int, list[int]]:
        """Return the nodes that would compute parts, with their data groups."""
        return {} if self._peers is None else self._peers.leaders()

    async def compute(
        self, query: ColumnQuery, context: ExecutionContext, cost: float, sent: list[SentRows]
    ) -> Iterator[list[list[Any]]]:
        """Return all batches. Raises NotByColumns."""
        terms = PartTerms(self._database_id, cost, self._file_bytes_max)
        with ExitStack() as stack:
            gathered = []
            for part in query.parts:
                assert self._peers is not None
                rows = stack.enter_context(closing(GatheredRows(part.name, context.memory)))
                sent += await self._peers.compute(part, context, terms, self._interrupts, rows)
                gathered.append(rows)
            sources = [
                CopySource(shape_of(table), positions, context.store.versions(table))
                for table, positions in query.tables
            ]
            user = WorkerUser(self._interrupts, self._account, self._now, context.checkpoint)
            run = partial(self._batches, query, gathered, context)
            return _decoded(await self._workers.compute(sources, cost, user, run), context)

    async def _batches(
        self,
        query: ColumnQuery,
        gathered: list[GatheredRows],
        context: ExecutionContext,
        link: WorkerLink,
    ) -> list[bytes]:
        """Take the whole result: no client holds a worker, and no row is out before an error is."""
        batches: list[bytes] = []
        size = 0

        async def take(batch: bytes) -> None:
            nonlocal size
            batches.append(batch)
            size += len(batch)
            try:
                # The operators above need memory too.
                context.memory.check(2 * size)
            except OutOfMemory:
                raise NotByColumns("the result does not fit the query's memory") from None

        try:
            for rows in gathered:
                await rows.hand_over(link)
            request = m.RunQuery(query.text, query.parameters, self._file_bytes_max)
            await link.run(request, query.checks, take)
        finally:
            if gathered and not link.is_waiting:
                await link.ask(m.DropCopies([part.name for part in query.parts]), m.Accepted)
        return batches


def _decoded(batches: list[bytes], context: ExecutionContext) -> Iterator[list[list[Any]]]:
    held = sum(map(len, batches))
    batches.reverse()
    try:
        context.memory.charge(held)
        while batches:
            batch = batches.pop()
            held -= len(batch)
            context.memory.release(len(batch))
            yield m.decode_batch(batch)
    finally:
        context.memory.release(held)
