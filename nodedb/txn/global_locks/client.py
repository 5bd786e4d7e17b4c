"""The global lock client of one epoch: its sessions' locks and requests, and the cached locks.

A granted lock is also entered in the process's own lock table, under its real owner. A rollback to
a savepoint or the end of the transaction therefore releases it like any other lock, and ``follow``
then tells the server.

The client acts on a server's message only once the local catalog is as new as the server's was. A
session thus cannot get a lock, or get past a cached lock, before its process knows what the
previous holder changed.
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
"""How long requests wait for a server that does not answer, before they fail with 57P03."""


class GlobalLockRequest(NamedTuple):
    """A request of this process that waits for the server's verdict."""

    owner: LockOwner
    want: m.WantLock
    verdict: Waiter[m.Verdict]


class GlobalLockClient:
    """Asks the server for locks on behalf of this process's sessions.

    ``send(node, envelope)`` sends to the server on that node. ``releasing`` counts, by session, the
    locks that were released here and that the server may still list as held.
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
        """Done when the process has all cached locks, and so may serve (PROTOCOL rule 74)."""
        self.granted: dict[LockOwner, dict[tuple[m.GlobalResource, int], m.WantLock]] = {}
        self.on_cached_lock: Callable[[m.GlobalResource], None] = lambda _resource: None
        """Called before a cached lock is placed, and so before the server hears that it is held."""
        self._locks = locks
        self._timers = timers
        self._send = send
        self._catalog_index = catalog_index
        self._releasing = releasing
        self._given_back: deque[tuple[int, int]] = deque()
        """Releases that the server has not acknowledged: (position in the channel, session)."""
        self._channel: GlobalLockChannel | None = None
        self._inbox: deque[tuple[int, m.LockMessage]] = deque()
        self.cached_locks = CachedLocks(locks, self._post)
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
        """Request a lock. A caller that stops waiting for the verdict must call ``withdraw``."""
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
        pending = self._wanted[want.number] = GlobalLockRequest(owner, want, Waiter())
        self._post(want)
        return pending

    def withdraw(self, pending: GlobalLockRequest) -> None:
        """Cancel a request, unless its verdict has arrived."""
        if self._wanted.pop(pending.want.number, None) is not None:
            self._give_back(pending.want)
            self.cached_locks.drop((self.epoch, pending.want.number))

    def follow(self, owner: LockOwner) -> None:
        """Release at the server the locks that an owner no longer has in the local lock table."""
        for resource, mode in list(self.granted.get(owner, ())):
            if not self._locks.holds(owner, resource, mode):
                self.release(owner, resource, mode)

    def release(self, owner: LockOwner, resource: m.GlobalResource, mode: int) -> None:
        """Release one lock at the server, if the server granted it."""
        wants = self.granted.get(owner)
        if wants is not None and (want := wants.pop((resource, mode), None)) is not None:
            self._give_back(want)
            if not wants:
                del self.granted[owner]

    def ask_ids(self, id_count: int) -> Waiter[int]:
        """Request consecutive descriptor ids. The waiter gets the first of them."""
        want = m.WantIds(next(self._numbers), id_count)
        waiter: Waiter[int] = Waiter()
        self._wanted_ids[want.number] = want, waiter
        self._post(want)
        return waiter

    # For the process

    def on_envelope(self, node_id: int, envelope: m.LockEnvelope) -> None:
        """Handle an envelope from a server. One of an earlier server term is ignored."""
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
        """Act on the queued messages for which the local catalog is new enough."""
        while self._inbox and self._inbox[0][0] <= self._catalog_index():
            self._on_message(self._inbox.popleft()[1])

    @property
    def is_awaited(self) -> bool:
        """Tell whether a local session is blocked until the server sends something."""
        return bool(self._wanted or self._wanted_ids or self.cached_locks.waiting_sessions())

    def tick(self) -> None:
        """Report the epochs that block local sessions, or fail these if the server is silent."""
        channel = self._channel
        if channel is None or not self.is_awaited:
            return
        if channel.silent_seconds >= SILENT_SECONDS_MAX:
            self._fail_requests(_no_server)
            for request in self.cached_locks.waiting_sessions():
                request.waiter.set_error(_no_server())
        elif not channel.silent_seconds:
            self._post(m.StillWaiting(sorted(self.cached_locks.awaited_epochs())))

    def close(self) -> None:
        """Stop, because the epoch has ended.

        The server releases the epoch's locks when it applies the log entry that says so, not
        before.
        """
        self._leave_server()
        self.granted.clear()
        self._fail_requests(LeaderChanged)
        # Drop the cached locks only after the sessions queued behind them have got their errors.
        self._timers.soon(self.cached_locks.end_listing)
        self.read.set_error(LeaderChanged())

    def _leave_server(self) -> None:
        if self._channel is not None:
            self._channel.close()
        self._channel = None
        self._inbox.clear()
        self.cached_locks.begin_listing()
        if self._given_back:
            self._forget_given_back(self._given_back[-1][0])

    def _tell_all(self, node_id: int, server_term: int) -> GlobalLockChannel:
        """Switch to a new server, and report to it every lock that is held or requested."""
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
        for pending in self._wanted.values():
            channel.post(pending.want)
        for ids, _ in self._wanted_ids.values():
            channel.post(ids)
        channel.post(m.AllTold(self._next_id))
        return channel

    def _on_message(self, message: m.LockMessage) -> None:
        match message:
            case m.Verdict() if pending := self._wanted.get(message.number):
                self._on_verdict(pending, message)
            case m.PlaceCachedLock(name=(epoch, number)) if (
                epoch != self.epoch or number in self._wanted
            ):
                self.on_cached_lock(message.want.resource)
                self.cached_locks.place(message)
            case m.DropCachedLock():
                self.cached_locks.drop(message.name)
            case m.Echo():
                self._post(m.Echoed(message.name))
            case m.IdsGiven() if message.number in self._wanted_ids:
                want, waiter = self._wanted_ids.pop(message.number)
                self._next_id = message.first + want.count
                waiter.set_result(message.first)
            case m.AllListed():
                self.cached_locks.end_listing()
                self.read.set_result(None)
            case _:
                pass  # ``_tell_all`` has answered a survey; the rest concerns finished requests.

    def _on_verdict(self, pending: GlobalLockRequest, verdict: m.Verdict) -> None:
        owner, want, waiter = pending
        if waiter.done:
            self.withdraw(pending)
            return
        del self._wanted[want.number]
        if verdict.is_granted:
            self._locks.impose(owner, want.resource, want.mode)
            self.granted.setdefault(owner, {})[want.resource, want.mode] = want
        self.cached_locks.drop((self.epoch, want.number))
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
        for pending in list(self._wanted.values()):
            pending.verdict.set_error(error())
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
