"""Proxies: the book's strong table locks in one process's lock table, where the weak ones are.

While an entry waits in the book its proxy only keeps a place in the queue, so that readers who come
later are served later, as on one node. When it is the entry's turn the proxy takes the lock.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.txn.global_locks.message import CachedLockOutcome, EntryName, PlaceCachedLock, WantLock

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable

    from nodedb.kv.locks.table import LockRequest, LockTable


class StandIn:
    """The owner of one lock in a table other than its session's own, or on its way there."""

    def __init__(self, name: EntryName, want: WantLock) -> None:
        self.name = name
        self.want = want
        self.started = want.started
        self.is_expendable = want.is_expendable
        self.deadlock_name = want.session
        self.held: list[Hashable] = []
        self.waiting: LockRequest | None = None


class CachedLocks:
    """All of one process; ``tell`` reaches the keeper."""

    def __init__(self, locks: LockTable, tell: Callable[[CachedLockOutcome], object]) -> None:
        self._locks = locks
        self._tell = tell
        self._cached_locks: dict[EntryName, StandIn] = {}
        self._places: dict[EntryName, LockRequest] = {}
        self._attempts: dict[EntryName, int] = {}
        """Of the proxies that the present keeper has named."""

    def place(self, message: PlaceCachedLock) -> None:
        """Bring a proxy into the state that the keeper names."""
        name, want = message.name, message.want
        cached = self._cached_locks.setdefault(name, StandIn(name, want))
        self._attempts[name] = message.attempt
        if want.is_granted:
            # If it is new, so is this life: who has the table here cannot commit any more.
            self._locks.impose(cached, want.resource, want.mode)
            self._leave_queue(cached)
            return
        if name not in self._places:
            self._step_back(cached)
        if message.attempt and name in self._places:
            self._take(cached, message.attempt)

    def drop(self, name: EntryName) -> None:
        """Remove a proxy, if there is one."""
        cached = self._cached_locks.pop(name, None)
        if cached is not None:
            self._attempts.pop(name, None)
            self._leave_queue(cached)
            self._locks.release_all(cached)

    def begin_listing(self) -> None:
        """Keep all until a new keeper has said which are still needed."""
        self._attempts.clear()

    def end_listing(self) -> None:
        """Remove those that were not named since ``begin_listing``."""
        for name in sorted(self._cached_locks.keys() - self._attempts.keys()):
            self.drop(name)

    def awaited_epochs(self) -> set[int]:
        """Return the lives whose proxies are in somebody's way."""
        awaited = {request.lock.resource for request in self.waiting_sessions()}
        return {
            epoch
            for (epoch, _), each in self._cached_locks.items()
            if each.want.resource in awaited
        }

    def waiting_sessions(self) -> list[LockRequest]:
        """Return the requests of this process's own sessions for tables that have a proxy."""
        tables = {each.want.resource for each in self._cached_locks.values()}
        requests = (each for each in self._locks.waiting() if each.lock.resource in tables)
        return [each for each in requests if not isinstance(each.owner, StandIn)]

    def _step_back(self, cached: StandIn) -> None:
        """Only keep a place: the last one, or the first if it was the proxy's turn already."""
        locks, want = self._locks, cached.want
        is_first = bool(cached.held) or cached.waiting is not None
        place = locks.keep_place(cached, want.resource, want.mode, is_first=is_first)
        place.since_us = want.since_us
        self._places[cached.name] = place
        locks.forget(cached)
        locks.release_all(cached)

    def _take(self, cached: StandIn, attempt: int) -> None:
        name, overtakes = cached.name, bool(cached.want.held & cached.want.mode)
        waiter = self._locks.take_place(self._places.pop(name), overtakes=overtakes)

        def taken() -> None:
            if self._attempts.get(name) == attempt:
                self._tell(CachedLockOutcome(name, attempt, is_held=bool(cached.held)))

        if waiter.done or not cached.want.waits:
            self._locks.forget(cached)
            taken()
        else:
            waiter.on_done(taken)

    def _leave_queue(self, cached: StandIn) -> None:
        self._locks.forget(cached)
        place = self._places.pop(cached.name, None)
        if place is not None:
            self._locks.leave_place(place)
