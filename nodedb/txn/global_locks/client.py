"""One life's side of the book: what its sessions hold and want, and the proxies of all.

A granted lock also stands in the process's own lock table, under its real owner. So savepoints and
the end of a transaction release it like any other, and ``follow`` tells the keeper.

A keeper's notes are heard only once the catalog here is as new as the keeper's was: nobody gets a
lock, or gets past a proxy, before it knows what the last holder has changed.
"""

from __future__ import annotations

from collections import Counter, deque
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Waiter
from nodedb.txn.global_locks import message as m
from nodedb.txn.global_locks.cached_locks import CachedLocks
from nodedb.txn.global_locks.channel import GlobalLockChannel
from sql.errors import CannotConnectNow, SqlError

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.locks.table import LockOwner, LockTable
    from nodedb.runtime.timers import Timers

SILENT_SECONDS_MAX: Final = 10.0
"""How long requests wait for a keeper that does not answer."""


class GlobalLockRequest(NamedTuple):
    """A request of this process."""

    owner: LockOwner
    want: m.WantLock
    verdict: Waiter[m.Verdict]


class GlobalLockClient:
    """``send(node, envelope)`` reaches a keeper.

    ``releasing`` counts by session what was given back and may still stand in the book.
    """

    def __init__(
        self,
        epoch: int,
        locks: LockTable,
        timers: Timers,
        send: Callable[[int, m.LockEnvelope], None],
        catalog_index: Callable[[], int],
        releasing: Counter[int],
    ) -> None:
        self.epoch = epoch
        self.read: Waiter[None] = Waiter()
        """Done when the process has all proxies, and may serve (PROTOCOL rule 74)."""
        self.granted: dict[LockOwner, dict[tuple[m.GlobalResource, int], m.WantLock]] = {}
        self._locks = locks
        self._timers = timers
        self._send = send
        self._catalog_index = catalog_index
        self._releasing = releasing
        self._given_back: deque[tuple[int, int]] = deque()
        """(position in the channel, session)."""
        self._channel: GlobalLockChannel | None = None
        self._inbox: deque[tuple[int, m.LockMessage]] = deque()
        self._cached_locks = CachedLocks(locks, self._post)
        self._numbers = count(1)
        self._wanted: dict[int, GlobalLockRequest] = {}
        self._wanted_ids: dict[int, tuple[m.WantIds, Waiter[int]]] = {}
        self._next_id = 0

    # For sessions

    def ask(
        self,
        owner: LockOwner,
        resource: m.GlobalResource,
        mode: int,
        *,
        waits: bool,
        now_us: int,
        overtakes: bool = False,
    ) -> GlobalLockRequest:
        """Ask for a lock. Who stops waiting for the verdict calls ``withdraw``."""
        want = m.WantLock(
            number=next(self._numbers),
            resource=resource,
            mode=mode,
            session=owner.deadlock_name,
            started=owner.started,
            is_expendable=owner.is_expendable,
            held=self._locks.modes_of(owner, resource) | (mode if overtakes else 0),
            waits=waits,
            since_us=now_us,
        )
        booked = self._wanted[want.number] = GlobalLockRequest(owner, want, Waiter())
        self._post(want)
        return booked

    def withdraw(self, booked: GlobalLockRequest) -> None:
        """Take a request back, unless it has its verdict."""
        if self._wanted.pop(booked.want.number, None) is not None:
            self._give_back(booked.want)
            self._cached_locks.drop((self.epoch, booked.want.number))

    def follow(self, owner: LockOwner) -> None:
        """Give back what an owner no longer has in this process's lock table."""
        for resource, mode in list(self.granted.get(owner, ())):
            if not self._locks.holds(owner, resource, mode):
                self.release(owner, resource, mode)

    def release(self, owner: LockOwner, resource: m.GlobalResource, mode: int) -> None:
        """Give one lock back, if it is the book's."""
        wants = self.granted.get(owner)
        if wants is not None and (want := wants.pop((resource, mode), None)) is not None:
            self._give_back(want)
            if not wants:
                del self.granted[owner]

    def ask_ids(self, id_count: int) -> Waiter[int]:
        """Ask for descriptor ids in a row; the waiter gets the first."""
        want = m.WantIds(next(self._numbers), id_count)
        waiter: Waiter[int] = Waiter()
        self._wanted_ids[want.number] = want, waiter
        self._post(want)
        return waiter

    # For the process

    def on_envelope(self, node_id: int, envelope: m.LockEnvelope) -> None:
        """Hear a keeper."""
        channel = self._channel
        if envelope.epoch != self.epoch or (
            channel is not None and envelope.server_term < channel.server_term
        ):
            return
        if channel is None or envelope.server_term > channel.server_term:
            channel = self._tell_all(node_id, envelope.server_term)
        self._inbox.extend(
            (envelope.catalog_index, message) for message in channel.receive(envelope)
        )
        self._forget_given_back(channel.confirmed_count)
        self.hear()

    def hear(self) -> None:
        """Carry out the notes that the catalog is new enough for."""
        while self._inbox and self._inbox[0][0] <= self._catalog_index():
            self._on_message(self._inbox.popleft()[1])

    @property
    def is_awaited(self) -> bool:
        """Tell whether a session here needs the keeper to go on."""
        return bool(self._wanted or self._wanted_ids or self._cached_locks.waiting_sessions())

    def tick(self) -> None:
        """Say who is waited for here, and give up on a keeper that is out of reach."""
        channel = self._channel
        if channel is None or not self.is_awaited:
            return
        if channel.silent_seconds >= SILENT_SECONDS_MAX:
            self._fail_requests(_no_server)
            for request in self._cached_locks.waiting_sessions():
                request.waiter.set_error(_no_server())
        elif not channel.silent_seconds:
            self._post(m.StillWaiting(sorted(self._cached_locks.awaited_epochs())))

    def close(self) -> None:
        """End with the life. The keeper frees its locks when the log says so, not before."""
        self._leave_server()
        self.granted.clear()
        self._fail_requests(LeaderChanged)
        self._timers.soon(self._cached_locks.end_listing)  # When those behind them have been told.
        self.read.set_error(LeaderChanged())

    def _leave_server(self) -> None:
        if self._channel is not None:
            self._channel.close()
        self._channel = None
        self._inbox.clear()
        self._cached_locks.begin_listing()
        if self._given_back:
            self._forget_given_back(self._given_back[-1][0])

    def _tell_all(self, node_id: int, server_term: int) -> GlobalLockChannel:
        """Turn to a new keeper, and answer its survey."""
        self._leave_server()
        channel = self._channel = GlobalLockChannel(
            self._timers,
            partial(self._send, node_id),
            self._catalog_index,
            is_to_server=True,
            server_term=server_term,
            epoch=self.epoch,
        )
        for wants in self.granted.values():
            for want in wants.values():
                channel.post(msgspec.structs.replace(want, is_granted=True))
        for booked in self._wanted.values():
            channel.post(booked.want)
        for ids, _ in self._wanted_ids.values():
            channel.post(ids)
        channel.post(m.AllTold(self._next_id))
        return channel

    def _on_message(self, message: m.LockMessage) -> None:
        match message:
            case m.Verdict() if booked := self._wanted.get(message.number):
                self._on_verdict(booked, message)
            case m.PlaceCachedLock(name=(epoch, number)) if (
                epoch != self.epoch or number in self._wanted
            ):
                self._cached_locks.place(message)
            case m.DropCachedLock():
                self._cached_locks.drop(message.name)
            case m.Echo():
                self._post(m.Echoed(message.name))
            case m.IdsGiven() if message.number in self._wanted_ids:
                want, waiter = self._wanted_ids.pop(message.number)
                self._next_id = message.first + want.count
                waiter.set_result(message.first)
            case m.AllListed():
                self._cached_locks.end_listing()
                self.read.set_result(None)
            case _:
                pass  # The survey was answered as it came; the rest is about what is over.

    def _on_verdict(self, booked: GlobalLockRequest, verdict: m.Verdict) -> None:
        owner, want, waiter = booked
        if waiter.done:
            self.withdraw(booked)
            return
        del self._wanted[want.number]
        if verdict.is_granted:
            self._locks.impose(owner, want.resource, want.mode)
            self.granted.setdefault(owner, {})[want.resource, want.mode] = want
        self._cached_locks.drop((self.epoch, want.number))
        waiter.set_result(verdict)

    def _give_back(self, want: m.WantLock) -> None:
        if self._channel is not None:
            session = int(want.session)
            self._given_back.append((self._channel.post(m.GiveBack(want.number)), session))
            self._releasing[session] += 1

    def _forget_given_back(self, confirmed_count: int) -> None:
        while self._given_back and self._given_back[0][0] <= confirmed_count:
            session = self._given_back.popleft()[1]
            self._releasing[session] -= 1
            if not self._releasing[session]:
                del self._releasing[session]

    def _fail_requests(self, error: Callable[[], SqlError]) -> None:
        wanted_ids, self._wanted_ids = self._wanted_ids, {}
        for booked in list(self._wanted.values()):
            booked.verdict.set_error(error())
        for _, waiter in wanted_ids.values():
            waiter.set_error(error())

    def _post(self, message: m.ClientLockMessage) -> None:
        if self._channel is not None:
            self._channel.post(message)


def _no_server() -> CannotConnectNow:
    return CannotConnectNow(
        "the database system is not accepting connections",
        detail="The leader of the metadata group, which grants locks, cannot be reached.",
        hint="Try again in a moment.",
    )
