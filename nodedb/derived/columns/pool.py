"""A node's column workers: started when a query is worth it, shared by weight, ended when idle."""

from __future__ import annotations

import logging
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final, TypeVar

from nodedb.derived.columns import message as m
from nodedb.derived.columns.worker_state import ANY_COPY, CannotCopy, ColumnWorker
from nodedb.runtime.errors import MessageTooLong, ProcessEnded
from nodedb.runtime.supervised import SupervisedTask
from nodedb.runtime.waiter import Waiter
from sql.executor.columnar import KEY, WIDE, NotByColumns

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.derived.columns.link import WorkerDisk, WorkerLink, WorkerProcess
    from nodedb.derived.columns.shapes import CopyShape
    from nodedb.derived.columns.worker_state import CopySource, WorkerUser
    from nodedb.runtime.scheduling.accounts import Account
    from nodedb.runtime.timers import Timers

MEMORY_SHARE: Final = 4
"""All workers together may have one part in so many of the node's memory."""
MEMORY_BYTES_MIN: Final = 256 << 20
"""Of one worker; its libraries take half of that."""
LIBRARY_BYTES: Final = 128 << 20
LOOK_SECONDS: Final = 60.0
IDLE_LOOKS: Final = 10
"""After so many a copy that nobody has read is dropped, and what has failed is tried again."""
_COST_OF_COPY: Final = 2000.0
_COST_OF_COPIED_ROW: Final = 0.01
_SECONDS_OF_COST: Final = 25e-6
"""The three are in the planner's units."""
_Result = TypeVar("_Result")
_LOGGER: Final = logging.getLogger("nodedb.columns")


class ColumnWorkers:
    """``count_max`` is 0 where there is too little memory for one."""

    def __init__(
        self,
        timers: Timers,
        *,
        count_max: int,
        node_memory_bytes: int,
        start: Callable[[], WorkerProcess],
        folders: WorkerDisk | None = None,
    ) -> None:
        share = node_memory_bytes // MEMORY_SHARE
        self.count_max = min(count_max, share // MEMORY_BYTES_MIN)
        self.workers: list[ColumnWorker] = []
        self.computed_count = self.refused_count = self.loaded_count = 0
        memory_bytes = share // max(self.count_max, 1) - LIBRARY_BYTES
        self._settings = m.Configure(memory_bytes, KEY, WIDE)
        self._timers = timers
        self._start = start
        self._folders = folders
        self._waiting: list[tuple[Account, Waiter[None]]] = []
        self._virtual_now = 0.0
        self._looks = 0
        self._sweeping = SupervisedTask(timers, "idle columnar copies", self._look)
        self._spent: dict[str, tuple[int, float]] = {}
        """Copies that are not there: at which look one was last wanted, and what that has cost."""
        self._failed: dict[str, tuple[int, str]] = {}
        """Those that could not be made, at which look, and why."""

    def close(self) -> None:
        """End all workers."""
        while self.workers:
            self.workers.pop().end()

    async def compute(
        self,
        sources: list[CopySource],
        cost: float,
        user: WorkerUser,
        run: Callable[[WorkerLink], Awaitable[_Result]],
    ) -> _Result:
        """Have a worker ``run`` a query that has a ``cost`` by rows. Raises NotByColumns."""
        try:
            self._check_failures(sources)
            worker = await self._take(cost * _SECONDS_OF_COST, user)
            work = worker.compute(sources, user, partial(self._admit, cost), run)
            result = await self._use(worker, work, user)
        except NotByColumns:
            self.refused_count += 1
            raise
        self.computed_count += 1
        return result

    def _check_failures(self, sources: list[CopySource]) -> None:
        self._sweeping.schedule(LOOK_SECONDS)
        for name in (ANY_COPY, *(each.shape.name for each in sources)):
            if name in self._failed:
                raise CannotCopy(name, self._failed[name][1])

    def _admit(self, cost: float, shapes: list[CopyShape]) -> None:
        """Let tables be copied once queries have spent about as much for want of that.

        So a rare query, or a table that changes fast, never costs many times the rows' work.
        """
        spent = {s.name: self._spent.pop(s.name, (0, 0.0))[1] + cost for s in shapes}
        if min(spent.values()) < _COST_OF_COPY + _COST_OF_COPIED_ROW * sum(s.rows for s in shapes):
            self._spent.update({key: (self._looks, total) for key, total in spent.items()})
            raise NotByColumns("copying its tables does not pay yet")

    async def _take(self, seconds: float, user: WorkerUser) -> ColumnWorker:
        """Return a free worker, or wait for one as long as the rows would take."""
        if (worker := self._free_worker()) is not None:
            return worker
        waiter: Waiter[None] = Waiter()
        is_late = False

        def time_out() -> None:
            nonlocal is_late
            is_late = True
            _wake(waiter)

        timer = None if seconds == inf else self._timers.later(seconds, time_out)
        try:
            while (worker := self._free_worker()) is None:
                if is_late:
                    raise NotByColumns("all workers are busy")
                waiter = Waiter()
                self._waiting.append((user.account, waiter))
                await user.interrupts.wait(waiter)
        finally:
            if timer is not None:
                timer.cancel()
        return worker

    def _free_worker(self) -> ColumnWorker | None:
        """Take the first that is free: it has been used most, so it has the most copies."""
        worker = next((each for each in self.workers if not each.is_busy), None)
        if worker is None and len(self.workers) < self.count_max:
            worker = ColumnWorker(self._start, self._settings, self._folders)
            self.workers.append(worker)
        if worker is not None:
            worker.is_busy = True
        return worker

    async def _use(
        self, worker: ColumnWorker, work: Awaitable[_Result], user: WorkerUser
    ) -> _Result:
        account, began = user.account, user.now()
        # An account saves nothing up while it is idle.
        self._virtual_now = max(self._virtual_now, account.worker_virtual_time)
        account.worker_virtual_time = self._virtual_now
        try:
            return await work
        except CannotCopy as refusal:
            _LOGGER.warning("queries are computed by rows: %s", refusal)
            self._failed[refusal.name] = self._looks, str(refusal)
            raise
        except MessageTooLong:
            raise NotByColumns("the result has very long rows") from None
        except ProcessEnded:
            _LOGGER.warning("a worker for columns has ended unexpectedly")
            raise NotByColumns("the worker has ended") from None
        finally:
            account.charge_worker(user.now() - began)
            self._give_back(worker)

    def _give_back(self, worker: ColumnWorker) -> None:
        worker.is_busy = False
        self.loaded_count += worker.loaded_count
        worker.loaded_count = 0
        if not worker.is_sound and worker in self.workers:
            self.workers.remove(worker)
            worker.end()
        waiting, self._waiting = self._waiting, []
        for _, waiter in sorted(waiting, key=lambda each: each[0].worker_virtual_time):
            self._timers.soon(partial(_wake, waiter))

    def _look(self) -> None:
        self._looks += 1
        since = self._looks - IDLE_LOOKS
        self._spent = {key: cost for key, cost in self._spent.items() if cost[0] > since}
        self._failed = {key: why for key, why in self._failed.items() if why[0] > since}
        for worker in [each for each in self.workers if not each.is_busy]:
            for name, copy in list(worker.copies.items()):
                copy.idle_looks += 1
                if copy.idle_looks >= IDLE_LOOKS:
                    worker.drop(name)
            if not worker.copies:
                self.workers.remove(worker)
                worker.end()
        if self.workers or self._spent or self._failed:
            self._sweeping.schedule(LOOK_SECONDS)


def _wake(waiter: Waiter[None]) -> None:
    waiter.set_result(None)
