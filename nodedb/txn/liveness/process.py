"""A process's own life, and its way to the metadata leader and to all who live (PROTOCOL rule 73).

A life is an entry of the metadata log. Statements begin only under its lease, which is renewed for
as long as there are any. The leader ends a life after its lease; each process that applies that
entry *bars* it: frees what it held, and takes nothing of it any more. What was on its way cannot
commit later, for a timestamp is used only once the entries before it are applied, and the life is
looked at then.
"""

from __future__ import annotations

import contextlib
import logging
import math
from functools import partial
from typing import TYPE_CHECKING, Final, assert_never

from cluster.metadata.command import EndLife
from cluster.transport.api import CallUnanswered, RemoteError, TransportError
from cluster.transport.methods import LIFE
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Waiter
from nodedb.txn.liveness import message as m
from nodedb.txn.liveness.calls import CALL_SECONDS, LOOK_SECONDS, in_background, started
from nodedb.txn.liveness.leases import LEASE_SECONDS
from nodedb.txn.liveness.server import LifeKeeper
from sql.errors import CannotConnectNow, SqlError, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.metadata.data import LifeRecord
    from nodedb.txn.liveness.calls import LifeCalls, LifeHandler
    from nodedb.txn.liveness.host import MetadataAccess

_LOGGER: Final = logging.getLogger("nodedb.lives")
FRESH_SECONDS: Final = 0.5
"""A statement that finds the lease older than this has it renewed."""
PATIENCE_SECONDS: Final = 0.25
"""After so long without an answer a process is suspected, and not more often."""
RESIGN_SECONDS: Final = 1.0
HORIZON_SECONDS: Final = 3.0


class Lives:
    """``oldest_snapshot`` gives the oldest timestamp at which this process may still read."""

    def __init__(
        self,
        *,
        node_id: int,
        incarnation: int,
        host: MetadataAccess,
        calls: LifeCalls,
        now: Callable[[], float],
        oldest_snapshot: Callable[[], int],
    ) -> None:
        self.node_id = node_id
        self.life = 0
        """This process's own, from before it serves; 0 for none."""
        self.is_on = False
        """Every process coordinates."""
        self.before_serving: list[Callable[[int], Awaitable[None]]] = []
        """Awaited with a new life; all of them again if one raises an SqlError."""
        self.on_begin: list[Callable[[], None]] = []
        self.on_end: list[Callable[[], None]] = []
        self.on_lease: list[Callable[[], None]] = []
        """Called when there is a lease again."""
        self.on_barred: list[Callable[[int, int], None]] = []
        """Called with the node and the life of any process, this one too, that has ended."""
        self.on_call = calls.on_call
        self._incarnation = incarnation
        self._host = host
        self._calls = calls
        self._now = now
        self._oldest_snapshot = oldest_snapshot
        self._keeper: LifeKeeper | None = None
        self._has_begun = self._is_renewing = self._has_resigned = False
        self._fresh_until = self._lease_until = -math.inf
        self._known: dict[int, LifeRecord] = {}
        self._known_version = 0
        self._given_up = 0
        self._suspected_at: dict[int, float] = {}
        self._applying: list[tuple[int, Waiter[None]]] = []

    def start(self) -> None:
        """Begin to live; between two terms of this process as the leader."""
        self.is_on = True
        self.on_call(LIFE, self._answer)
        self._host.on_begin.insert(0, self._begin_keeping)
        self._host.on_end.append(self._end_keeping)
        self.on_turn()
        self._renew_soon()

    # Who lives

    def living(self) -> dict[int, int]:
        """Return the lives by node, as far as this process has applied them."""
        return {node_id: each.life for node_id, each in sorted(self._host.cluster.lives.items())}

    def has_ended(self, life: int) -> bool:
        """Tell whether a life is known to be over."""
        cluster = self._host.cluster
        return life not in cluster.living and cluster.has_ended(life)  # Each request asks.

    @property
    def knows_leader(self) -> bool:
        """Tell whether there seems to be a metadata leader."""
        return self._host.leader_id != 0

    def on_applied(self) -> None:
        """End this process's life with the entry that does, before anybody hears of that."""
        if self.life and self.has_ended(self.life):
            _LOGGER.warning("this process was barred: its transactions end (life %d)", self.life)
            self._end()

    def on_turn(self) -> None:
        """Follow the metadata group, after a turn of the replicator."""
        cluster = self._host.cluster
        if cluster.lives_version != self._known_version and self.is_on:
            self.on_applied()
            before, self._known = self._known, dict(cluster.living)
            self._known_version = cluster.lives_version
            for life in sorted(before.keys() - self._known.keys()):
                self._bar(before[life])
            self._calls.drop_unwanted()
        if self._applying:
            applied, waiting = self._host.applied_index, self._applying
            self._applying = [each for each in waiting if each[0] > applied and not each[1].done]
            for index, waiter in waiting:
                if index <= applied:
                    waiter.set_result(None)

    def _bar(self, record: LifeRecord) -> None:
        self._suspected_at.pop(record.life, None)
        if self._keeper is not None:
            self._keeper.leases.forget(record.life)
        for callback in self.on_barred:
            callback(record.node_id, record.life)

    def applied(self, index: int) -> Waiter[None]:
        """Return what is done once this process has applied an entry of the metadata group."""
        waiter: Waiter[None] = Waiter()
        if self._host.applied_index >= index:
            waiter.set_result(None)
        else:
            self._applying.append((index, waiter))
        return waiter

    # The lease

    @property
    def may_serve(self) -> bool:
        """Tell whether a statement may begin in this very step; being asked renews the lease."""
        if self._now() < self._fresh_until:
            return True
        self._renew_soon()
        return self.has_lease

    @property
    def has_lease(self) -> bool:
        """Tell the same, and wake nobody."""
        return self._now() < self._lease_until

    def _renew_soon(self) -> None:
        if not self._is_renewing:
            self._is_renewing = True
            in_background(self._renew())

    async def _renew(self) -> None:
        await self._calls.pause(0.0)  # Not amid whatever has asked.
        try:
            while not self._has_resigned:
                with contextlib.suppress(SqlError, TransportError):
                    if await self._take_lease():
                        return
                await self._calls.pause()
        finally:
            self._is_renewing = False

    async def _take_lease(self) -> bool:
        if self._given_up and not self.has_ended(self._given_up):
            await self._ask_keeper(m.Resign(self._given_up), RESIGN_SECONDS)
        asked_at = self._now()
        request = m.encode(m.RenewLease(self._incarnation))
        answer = await self._call_leader(self.life, LIFE, request, asked_at + LEASE_SECONDS)
        granted = m.replies.decode(answer)
        await self.applied(granted.index)
        if self._has_resigned or granted.life == self._given_up or self.has_ended(granted.life):
            return False
        if not self._has_begun:
            await self._begin(granted.life)
        if self.life != granted.life:
            return False
        had_lease = self.has_lease
        self._fresh_until, self._lease_until = asked_at + FRESH_SECONDS, asked_at + LEASE_SECONDS
        if not had_lease:
            for callback in self.on_lease:
                callback()
        return self.has_lease

    async def _begin(self, life: int) -> None:
        self.life = life
        for prepare in self.before_serving:
            await prepare(life)
            if self.life != life:
                return
        self._has_begun = True
        _LOGGER.info("this process coordinates its clients' transactions (life %d)", life)
        for callback in self.on_begin:
            callback()

    def _end(self) -> None:
        self.life, self._has_begun = 0, False
        self._fresh_until = self._lease_until = -math.inf
        for callback in self.on_end:
            callback()

    def give_up(self) -> None:
        """End this process's life, and whatever of it is on its way; a new one follows."""
        if self.life:
            self._given_up = self.life
            self._end()
            self._renew_soon()

    async def resign(self) -> None:
        """End this process's life for good, so that nobody has to wait for its lease."""
        life, self._has_resigned = self.life, True
        if life:
            self._end()
            with contextlib.suppress(SqlError):
                await self._ask_keeper(m.Resign(life), RESIGN_SECONDS)

    # Asking the leader

    async def ask_leader(
        self, method: int, payload: bytes, seconds: float = CALL_SECONDS, *, is_once: bool = False
    ) -> bytes:
        """Have the metadata leader answer, whoever that is or will be; 57P03 after ``seconds``.

        It may hear the question several times. Not if it ``is_once``: no answer is 40003 then.
        """
        life, deadline = self.life, self._now() + seconds
        while True:
            try:
                return await self._call_leader(life, method, payload, deadline)
            except TransportError as error:
                if is_once and isinstance(error, CallUnanswered):
                    raise StatementCompletionUnknown(
                        "the leader of the metadata group was lost before it answered"
                    ) from error
                if self._now() >= deadline:
                    raise CannotConnectNow(
                        "the database system is not accepting connections",
                        detail=f"The leader of the metadata group cannot be reached: {error}.",
                        hint="Try again in a moment.",
                    ) from error
            await self._calls.pause()

    async def _call_leader(self, life: int, method: int, payload: bytes, deadline: float) -> bytes:
        host, now = self._host, self._now
        leader_id, doubt_at = host.leader_id, now() + PATIENCE_SECONDS

        def is_wanted() -> bool:
            nonlocal doubt_at
            if now() > doubt_at:
                doubt_at = math.inf
                host.doubt_leader()
            return now() < deadline and host.leader_id in (0, leader_id)

        return await self._calls.call(leader_id, life, method, payload, is_wanted)

    async def _ask_keeper(self, request: m.LifeRequest, seconds: float) -> m.LifeReply:
        return m.replies.decode(await self.ask_leader(LIFE, m.encode(request), seconds))

    async def all_applied(self, index: int, seconds: float = CALL_SECONDS) -> None:
        """Return when all who live have applied an entry of the metadata group. Raises 57P03."""
        await self._ask_keeper(m.AwaitApplied(index), seconds)

    async def horizon(self) -> int:
        """Return the oldest timestamp at which any living process reads. Raises 57P03."""
        return (await self._ask_keeper(m.AskHorizon(), HORIZON_SECONDS)).oldest_snapshot

    def suspect(self, life: int) -> None:
        """Say that somebody waits for a life, which is ended if its process is silent."""
        is_due = self._now() > self._suspected_at.get(life, -math.inf) + PATIENCE_SECONDS
        if is_due and life != self.life and life in self._known:
            self._suspected_at[life] = self._now()
            in_background(self._ask_keeper(m.SuspectLife(life), 2 * PATIENCE_SECONDS))

    # Asking those who live

    async def ask(self, node_id: int, method: int, payload: bytes) -> bytes | None:
        """Ask a process until it answers; None if it has no life, or that ends first.

        LeaderChanged (40001) when the term ends in which the leader asks, or another asker's life.
        """
        record = self._host.cluster.lives.get(node_id)
        if record is None:
            return None
        keeper, life, suspect_at = self._keeper, self.life, self._now() + PATIENCE_SECONDS

        def is_wanted() -> bool:
            if self._now() > suspect_at:
                self.suspect(record.life)
            is_asking = self.life == life if keeper is None else self._keeper is keeper
            return is_asking and not self.has_ended(record.life)

        while is_wanted():
            with contextlib.suppress(TransportError):
                return await self._calls.call(node_id, life, method, payload, is_wanted)
            if is_wanted():
                await self._calls.pause(LOOK_SECONDS)
        if not self.has_ended(record.life):
            raise LeaderChanged
        return None

    async def ask_all(self, method: int, payload: bytes) -> dict[int, bytes]:
        """Do as ``ask`` with all who live now, this process too; returns the answers by node."""
        asked = {node_id: started(self.ask(node_id, method, payload)) for node_id in self.living()}
        answers = {node_id: await answer for node_id, answer in asked.items()}
        return {node_id: answer for node_id, answer in answers.items() if answer is not None}

    # Answering

    def on_leader_call(self, method: int, handler: LifeHandler) -> None:
        """Set a handler that begins under the leader's lease; an ended life gets 40001 instead."""
        self.on_call(method, partial(self._answer_as_leader, handler))

    async def _answer_as_leader(
        self, handler: LifeHandler, node_id: int, life: int, payload: bytes
    ) -> bytes:
        await self._lead()
        if self.has_ended(life):
            raise LeaderChanged
        return await handler(node_id, life, payload)

    async def _lead(self) -> LifeKeeper:
        """Return in a step in which this process is the leader for sure. Raises RemoteError."""
        if self._keeper is not None and not self._host.may_serve:
            await self._host.changed()  # The groups slept.
        if self._keeper is None or not self._host.may_serve:
            raise RemoteError("", "it does not lead for sure")
        return self._keeper

    async def _answer(self, node_id: int, _life: int, payload: bytes) -> bytes:
        request = m.requests.decode(payload)
        if isinstance(request, m.ProbeLife):
            return m.encode(await self._answer_probe(request))
        keeper, reply = await self._lead(), m.LifeReply()
        match request:
            case m.RenewLease():
                reply = await keeper.renew(node_id, request.incarnation)
            case m.Resign():
                await self._host.propose(EndLife(request.life))
            case m.SuspectLife():
                keeper.suspect(request.life, is_awaited=True)
            case m.AwaitApplied():
                await keeper.all_applied(request.index)
            case m.AskHorizon():
                reply = m.LifeReply(oldest_snapshot=await keeper.oldest_snapshot())
            case _ as unreachable:
                assert_never(unreachable)
        return m.encode(reply)

    async def _answer_probe(self, probe: m.ProbeLife) -> m.LifeReply:
        await self.applied(probe.index)
        record = self._host.cluster.living.get(probe.life)
        own = self.node_id, self._incarnation
        if record is None or (record.node_id, record.incarnation) != own or self._has_resigned:
            raise RemoteError("", "that is not the life of this process")
        return m.LifeReply(oldest_snapshot=self._oldest_snapshot())

    # As the leader

    def _begin_keeping(self) -> None:
        self._keeper = LifeKeeper(self._host, self._calls, self._now)
        self._keeper.begin()

    def _end_keeping(self) -> None:
        if self._keeper is not None:
            self._keeper.stop()
        self._keeper = None

    def tick(self, is_live: Callable[[int], bool]) -> None:
        """Look after those whom the failure detector misses, and those who are probed."""
        keeper = self._keeper
        if keeper is not None:
            for node_id, life in self.living().items():
                if not is_live(node_id):
                    keeper.suspect(life, is_awaited=False)
            keeper.tick()
