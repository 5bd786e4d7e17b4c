"""Computes parts for the statements of any process, at the cost of their databases."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.transport.api import RemoteError, StreamBroken
from cluster.transport.config import CHUNK_BYTES_MAX
from nodedb.derived.columns import message as m
from nodedb.derived.columns.parts import message as p
from nodedb.derived.columns.parts.versions import PartVersions
from nodedb.derived.columns.worker_state import (
    ANY_COPY,
    MOVED,
    CannotCopy,
    CopySource,
    WorkerUser,
)
from nodedb.runtime.scheduling.accounts import Job
from nodedb.runtime.waiter import Interrupts
from nodedb.txn.liveness.calls import started
from sql.errors import QueryCanceled, SqlError
from sql.executor.columnar import NotByColumns, NotInParts

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.transport.api import Peer, Stream
    from nodedb.derived.columns.link import WorkerLink
    from nodedb.derived.columns.pool import ColumnWorkers
    from nodedb.runtime.scheduling.scheduler import FairScheduler
    from nodedb.txn.sharding.router import Router

    TakeBatch = Callable[[bytes], Awaitable[None]]

_BATCH_BYTES_MAX: Final = CHUNK_BYTES_MAX - 64


class PartServer:
    """That of one process; ``workers`` is None if it has none."""

    def __init__(
        self, workers: ColumnWorkers | None, router: Router, scheduler: FairScheduler
    ) -> None:
        self._workers = workers
        self._router = router
        self._scheduler = scheduler

    async def on_stream(self, _peer: Peer, payload: bytes, stream: Stream) -> None:
        """Answer another process."""
        try:
            request = p.decode_part(payload)
        except (msgspec.MsgspecError, UnicodeDecodeError) as error:
            raise RemoteError("08P01", f"a bad part of a query: {error}") from error
        interrupts = Interrupts()

        async def watch() -> None:
            with suppress(StreamBroken):
                await stream.receive()
            cancel(interrupts)

        async def send(batch: bytes) -> None:
            await stream.send(m.encode(p.PartRows(batch)))

        started(watch())
        with suppress(StreamBroken):
            await stream.send(m.encode(await self.compute(request, interrupts, send)))

    async def compute(
        self, request: p.ComputePart, interrupts: Interrupts, take: TakeBatch
    ) -> p.PartDone | p.PartRefused:
        """Pass a part's rows to ``take``, and tell whether they were all."""
        job = Job(self._scheduler.account(request.database_id))
        await self._scheduler.admission(job)
        try:
            work = self._compute(request, job, interrupts, take)
            return p.PartDone(await self._scheduler.meter.charging(job, work))
        except CannotCopy as refusal:
            return p.PartRefused(str(refusal), is_final=refusal.name != ANY_COPY)
        except NotByColumns as refusal:
            return p.PartRefused(str(refusal), is_final=not isinstance(refusal, NotInParts))
        except SqlError as error:
            return p.PartRefused(f"reading has failed with {error.sqlstate}", is_final=True)

    async def _compute(
        self, request: p.ComputePart, job: Job, interrupts: Interrupts, take: TakeBatch
    ) -> int:
        scheduler = self._scheduler
        if self._workers is None:
            raise NotInParts("it has no workers")
        if request.dialect != p.DIALECT:
            raise NotInParts("it runs another release")
        self._check_routing(request)

        async def checkpoint() -> None:
            interrupts.check()
            if scheduler.meter.is_slice_used(job):
                await interrupts.wait(scheduler.turn(job))

        sources = [
            CopySource(
                each.shape,
                each.positions,
                PartVersions(self._router, each, request.timestamp, interrupts),
            )
            for each in request.tables
        ]
        user = WorkerUser(interrupts, job.account, scheduler.now, checkpoint)
        run = partial(self._run, request, take)
        return await self._workers.compute(sources, request.cost, user, run)

    def _check_routing(self, request: p.ComputePart) -> None:
        if self._router.routing.last_cutover != request.last_cutover:
            raise NotByColumns(MOVED)

    async def _run(self, request: p.ComputePart, take: TakeBatch, link: WorkerLink) -> int:
        self._check_routing(request)

        async def take_short(batch: bytes) -> None:
            if len(batch) > _BATCH_BYTES_MAX:
                raise NotInParts("the result has very long rows")
            await take(batch)

        query = m.RunQuery(request.text, request.parameters, request.file_bytes_max, is_part=True)
        return await link.run(query, request.checks, take_short)


def cancel(interrupts: Interrupts) -> None:
    """End a part that nobody waits for any more."""
    interrupts.interrupt(QueryCanceled("the statement has ended"))
