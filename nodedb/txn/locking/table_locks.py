"""Taking all locks other than row locks: on tables, on catalog names, and advisory ones.

With one coordinator they are all in its lock table. Under distributed coordination only the weak
table locks are, up to ROW EXCLUSIVE. The others come from the global lock manager
(``nodedb.txn.global_locks``).
"""

from __future__ import annotations

from enum import Enum
from functools import partial
from typing import TYPE_CHECKING, Final, TypeVar

from nodedb.kv.locks.table import ROW_EXCLUSIVE
from nodedb.runtime.errors import LeaderChanged
from nodedb.txn.global_locks.ddl_requests import CatalogQuestion, ask_everybody
from nodedb.txn.liveness.calls import in_background, started
from nodedb.txn.locking.waiting import QueueDeadlock
from sql.errors import LockNotAvailable

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.kv.locks.table import LockOwner, LockTable
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.timers import Timer, Timers
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.global_locks.client import GlobalLockClient, GlobalLockRequest
    from nodedb.txn.global_locks.message import GlobalResource, Verdict
    from nodedb.txn.global_locks.server import GlobalLockServer
    from nodedb.txn.liveness.process import Liveness
    from nodedb.txn.locking.waiting import LockWaits
    from nodedb.txn.transaction import Transaction

_Answer = TypeVar("_Answer")
LAST_TRY_MS: Final = 500
"""After ``lock_timeout``, one more try of this length gets a lock that is in fact free."""
OVERTAKINGS_MAX: Final = 16
"""A request that has gone to the front so often, and is in a cycle again, gets 40P01."""
TOGETHER_MAX: Final = 256
"""So many requests leave at once. Every process handles them in one step of its event loop."""


class Taken(Enum):
    """The result of asking for a lock."""

    NOT = "it is not free, and was not waited for"
    FREE = "what was looked up before still holds"
    AFTER_OTHERS = "its last holder may have changed what was looked up"


def is_weak(resource: GlobalResource, mode: int) -> bool:
    """Tell whether any process grants a lock by itself."""
    return isinstance(resource, int) and mode <= ROW_EXCLUSIVE


class TableLocks:
    """One process's table locks.

    It has a ``global_client`` during each of its epochs, and a ``global_server`` while it is the
    metadata leader.
    """

    def __init__(
        self,
        locks: LockTable,
        waits: LockWaits,
        timers: Timers,
        clock: Clock,
        has_global_locks: Callable[[], bool],
    ) -> None:
        self.global_client: GlobalLockClient | None = None
        self.global_server: GlobalLockServer | None = None
        self.liveness: Liveness | None = None
        self._locks = locks
        self._waits = waits
        self._timers = timers
        self._clock = clock
        self._has_global_locks = has_global_locks

    async def take(
        self,
        running: Transaction,
        resource: GlobalResource,
        mode: int,
        *,
        owner: LockOwner | None = None,
        waits: bool = True,
        seen_index: int = 0,
        is_private: bool = False,
    ) -> Taken:
        """Take a lock for a session's ``running`` transaction, or for another ``owner`` of its.

        The caller has looked at the catalog of ``seen_index``. Raises as ``LockWaits.wait``, 40001
        when the transaction's epoch has ended, and 57P03 when the global lock server cannot be
        reached.

        A relation ``is_private`` if only this session can use it. Its lock is then taken in this
        process alone, where the cached lock of another session's DROP still excludes it.
        """
        owner = running if owner is None else owner
        has_global_locks = self._has_global_locks() and not is_private
        if not has_global_locks or is_weak(resource, mode):
            if self._locks.try_acquire(owner, resource, mode):
                return Taken.FREE
            if waits:
                await self.wait(running, owner, resource, mode)
                return Taken.AFTER_OTHERS
            if not has_global_locks:
                return Taken.NOT
            # The cached lock in its way may already be released. The global lock server knows.
        elif self._locks.holds(owner, resource, mode):
            return Taken.FREE
        if waits:
            verdict = await self._wait_for_global_lock(
                running, owner, resource, mode, overtakes=False
            )
        else:
            verdict = await self._ask(running, owner, resource, mode, 0, waits=False)
        return _taken(verdict, seen_index)

    async def take_free(
        self, running: Transaction, wanted: Sequence[tuple[GlobalResource, int]], seen_index: int
    ) -> list[Taken]:
        """Ask for global locks together, and keep those before the first that is not free.

        The transaction must hold none of them yet. Raises as ``take``.
        """
        kept: list[Taken] = []
        for start in range(0, len(wanted), TOGETHER_MAX):
            end = start + TOGETHER_MAX
            try:
                for verdict in await self._ask_together(running, wanted[start:end]):
                    if not verdict.is_granted:
                        return kept
                    kept.append(_taken(verdict, seen_index))
            finally:
                for resource, mode in reversed(wanted[len(kept) : end]):
                    self.release(running, resource, mode)
        return kept

    async def _ask_together(
        self, running: Transaction, wanted: Sequence[tuple[GlobalResource, int]]
    ) -> list[Verdict]:
        """None of the requests queues, so only a silent process can hold up their verdicts."""
        global_client, now_us = self.global_client_of(running), self._clock.wall_us()
        requests = [
            global_client.ask(running, resource, mode, waits=False, now_us=now_us)
            for resource, mode in wanted
        ]
        timer: Timer | None = None
        if running.lock_timeout_ms:
            seconds = (running.lock_timeout_ms + LAST_TRY_MS) / 1000
            timer = self._timers.later(seconds, partial(_expire, *requests))
        verdicts: list[Verdict] = []
        try:
            for request in requests:
                verdict = await running.interrupts.wait(request.verdict)
                verdicts.append(verdict)
        finally:
            for request in requests:
                global_client.withdraw(request)
            running.interrupts.lock_wait_ms += max(self._waited_ms(requests[0]), 0.0)
            if timer is not None:
                timer.cancel()
        return verdicts

    async def wait(
        self, running: Transaction, owner: LockOwner, resource: GlobalResource, mode: int
    ) -> None:
        """Wait for a lock in this process's lock table; raises as ``take``."""
        try:
            await self._waits.wait(owner, resource, mode, running)
        except QueueDeadlock:
            # Only the global lock server can make the cached locks in its way step back.
            await self._wait_for_global_lock(running, owner, resource, mode, overtakes=True)

    async def _wait_for_global_lock(
        self,
        running: Transaction,
        owner: LockOwner,
        resource: GlobalResource,
        mode: int,
        *,
        overtakes: bool,
    ) -> Verdict:
        """Ask until a lock is granted: again from the front of its queue, if that ends a cycle."""
        ask = partial(self._ask, running, owner, resource, mode)
        overtakings_left = OVERTAKINGS_MAX
        while True:
            try:
                verdict = await ask(running.lock_timeout_ms, waits=True, overtakes=overtakes)
            except QueueDeadlock:
                if not overtakings_left:
                    self._waits.count_deadlock(running)
                    raise
                overtakes, overtakings_left = True, overtakings_left - 1
                continue
            except LockNotAvailable:
                verdict = await ask(LAST_TRY_MS, waits=False)
                if not verdict.is_granted:
                    raise
            if not verdict.is_granted:
                raise LeaderChanged  # A cached lock has lost its place in the queue.
            return verdict

    def release(self, owner: LockOwner, resource: GlobalResource, mode: int) -> bool:
        """Release one lock; False if it was not held."""
        if self.global_client is not None:
            self.global_client.release(owner, resource, mode)
        return self._locks.release(owner, resource, mode)

    def release_all(self, owner: LockOwner) -> None:
        """Release all that an owner has."""
        self._locks.release_all(owner)
        self.follow(owner)

    def follow(self, owner: LockOwner) -> None:
        """Release at the global lock server what an owner has just released in this process."""
        if self.global_client is not None and owner in self.global_client.granted:
            self.global_client.follow(owner)

    def global_client_of(self, running: Transaction) -> GlobalLockClient:
        """Return the global lock client. Raises 40001 unless the transaction is of its epoch."""
        if self.global_client is None or self.global_client.epoch != running.epoch:
            raise LeaderChanged
        return self.global_client

    async def ask_everybody(
        self, question: CatalogQuestion, kind: type[_Answer], interrupts: Interrupts
    ) -> list[_Answer]:
        """Return the answers of all live processes, unless the statement is cancelled."""
        assert self.liveness is not None
        return await interrupts.wait(started(ask_everybody(self.liveness, question, kind)))

    async def _ask(
        self,
        running: Transaction,
        owner: LockOwner,
        resource: GlobalResource,
        mode: int,
        timeout_ms: int,
        *,
        waits: bool,
        overtakes: bool = False,
    ) -> Verdict:
        global_client, later, now_us = (
            self.global_client_of(running),
            self._timers.later,
            self._clock.wall_us(),
        )
        request = global_client.ask(
            owner, resource, mode, waits=waits, now_us=now_us, overtakes=overtakes
        )
        logged: list[str] = []

        async def log() -> None:
            if what := await self._waits.log_row_wait(running, self._waited_ms(request)):
                logged.append(what)

        timers: list[Timer] = []
        if timeout_ms:
            timers.append(later(timeout_ms / 1000, lambda: _expire(request)))
        if waits and running.log_waits_ms:
            timers.append(
                later(
                    running.log_waits_ms / 1000,
                    lambda: in_background(self._timers, "logging a lock wait", log()),
                )
            )
        try:
            verdict = await running.interrupts.wait(request.verdict)
        finally:
            global_client.withdraw(request)
            running.interrupts.lock_wait_ms += max(self._waited_ms(request), 0.0)
            for timer in timers:
                timer.cancel()
        if logged:
            self._waits.log_acquired(owner, logged[0], self._waited_ms(request))
        return verdict

    def _waited_ms(self, request: GlobalLockRequest) -> float:
        return (self._clock.wall_us() - request.want.since_us) / 1000


def _taken(verdict: Verdict, seen_index: int) -> Taken:
    if not verdict.is_granted:
        return Taken.NOT
    return Taken.AFTER_OTHERS if verdict.changed_index > seen_index else Taken.FREE


def _expire(*requests: GlobalLockRequest) -> None:
    for request in requests:
        request.verdict.set_error(LockNotAvailable("canceling statement due to lock timeout"))
