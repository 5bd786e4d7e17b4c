"""Cached locks: copies of strong table locks in the lock table where a process grants weak ones.

While a request waits at the server, its cached lock only keeps a place in the local queue. Readers
that arrive later are then served later, as on a standalone node. When it is the request's turn at
the server, the cached lock acquires the lock.
"""

from __future__ import annotations

from collections import deque
from itertools import chain, islice
from typing import TYPE_CHECKING, Final

from nodedb.kv.locks.table import CatalogResource
from nodedb.txn.global_locks.message import (
    GATE,
    CachedLockOutcome,
    EntryName,
    PlaceCachedLock,
    WantLock,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Hashable, Sequence

    from nodedb.kv.locks.table import LockRequest, LockTable
    from nodedb.txn.global_locks.message import GlobalResource

REMEMBERED_MAX: Final = 1024
PlacementMark = tuple[int, "Sequence[GlobalResource]"]
"""How many cached locks were ever placed, and the resources of those that stand."""


class StandIn:
    """Stands in for a session as the owner of one lock, in another lock table than its own."""

    def __init__(self, name: EntryName, want: WantLock) -> None:
        self.name = name
        self.want = want
        self.started = want.started
        self.is_expendable = want.is_expendable
        self.deadlock_name = want.session
        self.held: list[Hashable] = []
        self.waiting: LockRequest | None = None


class CachedLocks:
    """All cached locks of one process. ``tell`` sends a message to the server."""

    def __init__(self, locks: LockTable, tell: Callable[[CachedLockOutcome], object]) -> None:
        self._locks = locks
        self._tell = tell
        self._cached_locks: dict[EntryName, StandIn] = {}
        self._places: dict[EntryName, LockRequest] = {}
        self._attempts: dict[EntryName, int] = {}
        """The attempt number of each cached lock that the current server has placed."""
        self._placed_count = 0
        self._placed: deque[GlobalResource] = deque(maxlen=REMEMBERED_MAX)

    def mark(self) -> PlacementMark:
        """Return what ``may_have_placed`` counts from."""
        standing = self._cached_locks and [
            each.want.resource for each in self._cached_locks.values()
        ]
        return self._placed_count, standing or ()

    def may_have_placed(self, relations: Collection[int], mark: PlacementMark) -> bool:
        """Tell whether anybody has had or wanted a strong lock on some relations since a mark.

        The gate of any replicated table counts too, because it excludes the locks on parent rows.
        """
        count = self._placed_count - mark[0]
        since = chain(mark[1], islice(reversed(self._placed), count))
        return count > len(self._placed) or any(
            each in relations or (isinstance(each, CatalogResource) and each.kind == GATE)
            for each in since
        )

    def place(self, message: PlaceCachedLock) -> None:
        """Bring a cached lock into the state that the server asks for."""
        name, want = message.name, message.want
        cached = self._cached_locks.setdefault(name, StandIn(name, want))
        self._attempts[name] = message.attempt
        self._placed_count += 1
        self._placed.append(want.resource)
        if want.is_granted:
            # If this cached lock is new here, this process's epoch is new too. Local holders of the
            # table belong to the ended epoch and cannot commit, so it need not wait.
            self._locks.impose(cached, want.resource, want.mode)
            self._leave_queue(cached)
            return
        if name not in self._places:
            self._step_back(cached)
        if message.attempt and name in self._places:
            self._take(cached, message.attempt)

    def drop(self, name: EntryName) -> None:
        """Remove a cached lock, if it exists."""
        cached = self._cached_locks.pop(name, None)
        if cached is not None:
            self._attempts.pop(name, None)
            self._leave_queue(cached)
            self._locks.release_all(cached)

    def begin_listing(self) -> None:
        """Start over with a new server. Cached locks stay until it has listed those it needs."""
        self._attempts.clear()

    def end_listing(self) -> None:
        """Remove the cached locks that the server has not placed since ``begin_listing``."""
        for name in sorted(self._cached_locks.keys() - self._attempts.keys()):
            self.drop(name)

    def awaited_epochs(self) -> set[int]:
        """Return the epochs whose cached locks block a session of this process."""
        awaited = {request.lock.resource for request in self.waiting_sessions()}
        return {
            epoch
            for (epoch, _), each in self._cached_locks.items()
            if each.want.resource in awaited
        }

    def waiting_sessions(self) -> list[LockRequest]:
        """Return the waiting requests of local sessions for tables that have a cached lock."""
        tables = {each.want.resource for each in self._cached_locks.values()}
        requests = (each for each in self._locks.waiting() if each.lock.resource in tables)
        return [each for each in requests if not isinstance(each.owner, StandIn)]

    def _step_back(self, cached: StandIn) -> None:
        """Only keep a place in the queue: the last, or the first if it had its turn already."""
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
