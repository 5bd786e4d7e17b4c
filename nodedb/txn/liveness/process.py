"""A process's own epoch, and its calls to the metadata leader and to all live processes.

An epoch begins with an entry of the metadata log. The process begins statements only under the
epoch's lease, which it renews for as long as statements arrive. The leader ends an epoch only after
its lease has expired. Each process that applies that entry *fences* the epoch: it releases the
epoch's locks and refuses its later requests (PROTOCOL rule 73).

A request that was already in flight cannot commit afterwards either. A process uses a commit
timestamp only once it has applied the metadata entries that preceded it, and it checks the
coordinator's epoch at that point.
"""

from __future__ import annotations

import contextlib
import logging
import math
from functools import partial
from typing import TYPE_CHECKING, Final, assert_never

from cluster.metadata.command import ChangeKeys, EndEpoch
from cluster.transport.api import CallUnanswered, RemoteError, TransportError
from cluster.transport.methods import LIVENESS
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Waiter
from nodedb.txn.liveness import message as m
from nodedb.txn.liveness.calls import CALL_SECONDS, LOOK_SECONDS, in_background, started
from nodedb.txn.liveness.leases import LEASE_SECONDS
from nodedb.txn.liveness.server import LivenessServer
from sql.errors import CannotConnectNow, SqlError, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.metadata.data import EpochRecord
    from nodedb.txn.liveness.calls import EpochCalls, EpochHandler
    from nodedb.txn.liveness.host import MetadataAccess

_LOGGER: Final = logging.getLogger("nodedb.lives")
FRESH_SECONDS: Final = 0.5
"""A statement that finds the lease older than this starts a renewal."""
PATIENCE_SECONDS: Final = 0.25
"""A process that has not answered for this long is suspected, at most once in this period."""
RESIGN_SECONDS: Final = 1.0
HORIZON_SECONDS: Final = 3.0


class Liveness:
    """This process's epoch and lease, and its view of the other processes' epochs.

    ``oldest_snapshot`` returns the oldest timestamp at which this process may still read.
    """

    def __init__(
        self,
        *,
        node_id: int,
        incarnation: int,
        host: MetadataAccess,
        calls: EpochCalls,
        now: Callable[[], float],
        oldest_snapshot: Callable[[], int],
    ) -> None:
        self.node_id = node_id
        self.epoch = 0
        """This process's epoch, or 0. It is set before the process begins to serve in it."""
        self._is_started = False
        self._on_start: list[Callable[[], object]] = []
        self.before_serving: list[Callable[[int], Awaitable[None]]] = []
        """Awaited with each new epoch before it serves. If one raises SqlError, all run again."""
        self.before_resigning: list[Callable[[], Awaitable[None]]] = []
        """Awaited before the process ends its epoch for good. They never raise."""
        self.on_begin: list[Callable[[], None]] = []
        self.on_end: list[Callable[[], None]] = []
        self.on_lease: list[Callable[[], None]] = []
        """Called when the process gets a lease after a time without one."""
        self.on_fenced: list[Callable[[int, int], None]] = []
        """Called with the node id and the epoch when any epoch ends, this process's included."""
        self.on_call = calls.on_call
        self._incarnation = incarnation
        self._host = host
        self._calls = calls
        self.timers = calls.timers
        self._now = now
        self._oldest_snapshot = oldest_snapshot
        self._server: LivenessServer | None = None
        self._has_begun = self._is_renewing = self._has_resigned = False
        self._fresh_until = self._lease_until = -math.inf
        self._known: dict[int, EpochRecord] = {}
        self._known_version = 0
        self._given_up = 0
        self._suspected_at: dict[int, float] = {}
        self._applying: list[tuple[int, Waiter[None]]] = []

    def when_started(self, callback: Callable[[], object]) -> None:
        """Call back once this process uses epochs, which it may do already."""
        if self._is_started:
            callback()
        else:
            self._on_start.append(callback)

    def start(self) -> None:
        """Start distributed coordination. This process must not be in a leader term now."""
        self._is_started = True
        for callback in self._on_start:
            callback()
        self.on_call(LIVENESS, self._answer)
        self._host.on_begin.insert(0, self._start_server)
        self._host.on_end.append(self._stop_server)
        self.on_cycle()
        self._renew_soon()

    # Live epochs

    def live_epochs(self) -> dict[int, int]:
        """Return the live epochs by node id, as far as this process has applied the log."""
        return {node_id: each.epoch for node_id, each in sorted(self._host.cluster.epochs.items())}

    def has_ended(self, epoch: int) -> bool:
        """Tell whether this process knows that an epoch has ended."""
        cluster = self._host.cluster
        return epoch not in cluster.live_epochs and cluster.has_ended(epoch)  # A hot path.

    @property
    def knows_leader(self) -> bool:
        """Tell whether this process knows of a metadata leader."""
        return self._host.leader_id != 0

    def on_applied(self) -> None:
        """End this process's epoch if the entry just applied ends it, before other code reacts."""
        if self.epoch and self.has_ended(self.epoch):
            _LOGGER.warning(
                "the cluster has fenced this process (epoch %d); its open transactions fail "
                "with 40001 and can be retried",
                self.epoch,
            )
            self._end()

    def on_cycle(self) -> None:
        """Fence ended epochs and wake the callers of ``applied``, after a replication cycle."""
        cluster = self._host.cluster
        if cluster.epochs_version != self._known_version and self._is_started:
            self.on_applied()
            before, self._known = self._known, dict(cluster.live_epochs)
            self._known_version = cluster.epochs_version
            for epoch in sorted(before.keys() - self._known.keys()):
                self._fence_epoch(before[epoch])
            self._calls.drop_unwanted()
        if self._applying:
            applied, waiting = self._host.applied_index, self._applying
            self._applying = [each for each in waiting if each[0] > applied and not each[1].done]
            for index, waiter in waiting:
                if index <= applied:
                    waiter.set_result(None)

    def _fence_epoch(self, record: EpochRecord) -> None:
        self._suspected_at.pop(record.epoch, None)
        if self._server is not None:
            self._server.leases.forget(record.epoch)
        for callback in self.on_fenced:
            callback(record.node_id, record.epoch)

    def applied(self, index: int) -> Waiter[None]:
        """Return a waiter that is done once this process has applied a metadata entry."""
        waiter: Waiter[None] = Waiter()
        if self._host.applied_index >= index:
            waiter.set_result(None)
        else:
            self._applying.append((index, waiter))
        return waiter

    # The lease

    @property
    def may_serve(self) -> bool:
        """Tell whether a statement may begin right now, and start to renew an ageing lease."""
        if self._now() < self._fresh_until:
            return True
        self._renew_soon()
        return self.has_lease

    @property
    def has_lease(self) -> bool:
        """Tell whether the lease is valid right now, without renewing it."""
        return self._now() < self._lease_until

    def _renew_soon(self) -> None:
        if not self._is_renewing:
            self._is_renewing = True
            in_background(self.timers, "liveness", self._renew())

    async def _renew(self) -> None:
        await self._calls.pause(0.0)  # Do not run inside the caller of ``may_serve``.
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
            await self._ask_server(m.Resign(self._given_up), RESIGN_SECONDS)
        asked_at = self._now()
        request = m.encode(m.RenewLease(self._incarnation))
        answer = await self._call_leader(self.epoch, LIVENESS, request, asked_at + LEASE_SECONDS)
        granted = m.replies.decode(answer)
        await self.applied(granted.index)
        if self._has_resigned or granted.epoch == self._given_up or self.has_ended(granted.epoch):
            return False
        if not self._has_begun:
            await self._begin(granted.epoch)
        if self.epoch != granted.epoch:
            return False
        had_lease = self.has_lease
        self._fresh_until, self._lease_until = asked_at + FRESH_SECONDS, asked_at + LEASE_SECONDS
        if not had_lease:
            for callback in self.on_lease:
                callback()
        return self.has_lease

    async def _begin(self, epoch: int) -> None:
        self.epoch = epoch
        for prepare in self.before_serving:
            await prepare(epoch)
            if self.epoch != epoch:
                return
        self._has_begun = True
        _LOGGER.info("this process coordinates its clients' transactions (epoch %d)", epoch)
        for callback in self.on_begin:
            callback()

    def _end(self) -> None:
        self.epoch, self._has_begun = 0, False
        self._fresh_until = self._lease_until = -math.inf
        for callback in self.on_end:
            callback()

    def give_up(self) -> None:
        """End this epoch, so that its requests in flight cannot take effect, and get a new one."""
        if self.epoch:
            self._given_up = self.epoch
            self._end()
            self._renew_soon()

    async def resign(self) -> None:
        """End this epoch for good, so that the others need not wait for its lease to expire."""
        for finish in self.before_resigning:
            await finish()
        self._has_resigned = True
        if self.epoch:
            self._end()
        record = self._host.cluster.epochs.get(self.node_id)
        if record is not None and record.incarnation == self._incarnation:
            with contextlib.suppress(SqlError):
                await self._ask_server(m.Resign(record.epoch), RESIGN_SECONDS)

    # Calls to the metadata leader

    async def ask_leader(
        self, method: int, payload: bytes, seconds: float = CALL_SECONDS, *, is_once: bool = False
    ) -> bytes:
        """Call the metadata leader, retrying across leader changes; 57P03 after ``seconds``.

        The handler may run more than once. With ``is_once``, a call that may have arrived is not
        repeated, and a missing answer raises 40003.
        """
        epoch, deadline = self.epoch, self._now() + seconds
        grace = PATIENCE_SECONDS if is_once else 0.0
        while True:
            try:
                return await self._call_leader(epoch, method, payload, deadline, grace)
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

    async def _call_leader(
        self, epoch: int, method: int, payload: bytes, deadline: float, grace: float = 0.0
    ) -> bytes:
        """Call once. A leader that has handed over gets ``grace`` more seconds to answer."""
        host, now = self._host, self._now
        leader_id, doubt_at = host.leader_id, now() + PATIENCE_SECONDS

        def is_wanted() -> bool:
            nonlocal doubt_at, deadline
            if now() > doubt_at:
                doubt_at = math.inf
                host.doubt_leader()
            if host.leader_id not in (0, leader_id):
                deadline = min(deadline, now() + grace)
            return now() < deadline

        return await self._calls.call(leader_id, epoch, method, payload, is_wanted)

    async def _ask_server(self, request: m.LivenessRequest, seconds: float) -> m.LivenessReply:
        return m.replies.decode(await self.ask_leader(LIVENESS, m.encode(request), seconds))

    async def all_applied(self, index: int, seconds: float = CALL_SECONDS) -> None:
        """Wait until all live processes have applied a metadata entry. Raises 57P03."""
        if self._server is not None or not await self._all_confirm(index):
            await self._ask_server(m.AwaitApplied(index), seconds)

    async def _all_confirm(self, index: int) -> bool:
        """Probe the others directly, which saves the way to the leader. Only it can fence them.

        A process that has applied the entry knows of every epoch that began before it.
        """
        if self._host.applied_index < index:
            return False
        deadline = self._now() + PATIENCE_SECONDS
        call = partial(self._calls.call, is_wanted=lambda: self._now() < deadline)
        probes = [
            started(call(node_id, 0, LIVENESS, m.encode(m.ProbeEpoch(epoch, index))))
            for node_id, epoch in self.live_epochs().items()
            if epoch != self.epoch
        ]
        try:
            for probe in probes:
                await probe
        except TransportError:
            return False
        return True

    async def horizon(self) -> int:
        """Return the oldest timestamp at which any live process reads. Raises 57P03."""
        return (await self._ask_server(m.AskHorizon(), HORIZON_SECONDS)).oldest_snapshot

    async def announce_key_changes(self, epoch: int) -> None:
        """Have the log say that an epoch updates primary keys, unless it does. Raises 57P03."""
        while (record := self._host.cluster.live_epochs.get(epoch)) and record.keeps_keys:
            with contextlib.suppress(LeaderChanged, StatementCompletionUnknown):
                await self._ask_server(m.AnnounceKeyChanges(epoch), CALL_SECONDS)
                return
            await self._calls.pause()

    def suspect(self, epoch: int) -> None:
        """Tell the leader that an epoch is awaited. The leader ends it if its process is silent."""
        is_due = self._now() > self._suspected_at.get(epoch, -math.inf) + PATIENCE_SECONDS
        if is_due and epoch != self.epoch and epoch in self._known:
            self._suspected_at[epoch] = self._now()
            in_background(
                self.timers,
                "liveness",
                self._ask_server(m.SuspectEpoch(epoch), 2 * PATIENCE_SECONDS),
            )

    # Calls to live processes

    async def ask(
        self, node_id: int, method: int, payload: bytes, *, as_leader: bool = False
    ) -> bytes | None:
        """Call a process until it answers. Return None if it has no epoch, or that ends first.

        Raises LeaderChanged (40001) when neither the caller's epoch nor its term as the metadata
        leader is left. For a leader that asks ``as_leader``, only the term counts.
        """
        record = self._host.cluster.epochs.get(node_id)
        if record is None:
            return None
        server, epoch, suspect_at = self._server, self.epoch, self._now() + PATIENCE_SECONDS

        def is_wanted() -> bool:
            if self._now() > suspect_at:
                self.suspect(record.epoch)
            is_asking = self.epoch == epoch
            if server is not None:
                is_asking = self._server is server or (is_asking and epoch > 0 and not as_leader)
            return is_asking and not self.has_ended(record.epoch)

        while is_wanted():
            with contextlib.suppress(TransportError):
                return await self._calls.call(node_id, epoch, method, payload, is_wanted)
            if is_wanted():
                await self._calls.pause(LOOK_SECONDS)
        if not self.has_ended(record.epoch):
            raise LeaderChanged
        return None

    async def call_once(self, node_id: int, method: int, payload: bytes) -> bytes:
        """Call a process, and neither repeat that nor suspect it. Raises TransportError."""
        return await self._calls.call(node_id, 0, method, payload, lambda: True)

    async def ask_all(
        self, method: int, payload: bytes, *, as_leader: bool = False
    ) -> dict[int, bytes]:
        """Call every live process, this one included, as ``ask`` does. Return answers by node."""
        asked = {
            node_id: started(self.ask(node_id, method, payload, as_leader=as_leader))
            for node_id in self.live_epochs()
        }
        answers = {node_id: await answer for node_id, answer in asked.items()}
        return {node_id: answer for node_id, answer in answers.items() if answer is not None}

    # Answering

    def on_leader_call(self, method: int, handler: EpochHandler) -> None:
        """Set a handler that starts only under the leader lease. An ended epoch gets 40001."""
        self.on_call(method, partial(self._answer_as_leader, handler))

    async def _answer_as_leader(
        self, handler: EpochHandler, node_id: int, epoch: int, payload: bytes
    ) -> bytes:
        await self._lead()
        if self.has_ended(epoch):
            raise LeaderChanged
        return await handler(node_id, epoch, payload)

    async def _lead(self) -> LivenessServer:
        """Return the server while this process has the leader lease. Raises RemoteError."""
        if self._server is not None and not self._host.may_serve:
            await self._host.changed()  # The lease lapsed while the groups were quiescent.
        if self._server is None or not self._host.may_serve:
            raise RemoteError("", "it does not hold the metadata leader's lease")
        return self._server

    async def _answer(self, node_id: int, _epoch: int, payload: bytes) -> bytes:
        request = m.requests.decode(payload)
        if isinstance(request, m.ProbeEpoch):
            return m.encode(await self._answer_probe(request))
        server, reply = await self._lead(), m.LivenessReply()
        match request:
            case m.RenewLease():
                reply = await server.renew(node_id, request.incarnation)
            case m.Resign():
                await self._host.propose(EndEpoch(request.epoch))
            case m.AnnounceKeyChanges():
                await self._host.propose(ChangeKeys(request.epoch))
            case m.SuspectEpoch():
                server.suspect(request.epoch, is_awaited=True)
            case m.AwaitApplied():
                await server.all_applied(request.index)
            case m.AskHorizon():
                reply = m.LivenessReply(oldest_snapshot=await server.oldest_snapshot())
            case _ as unreachable:
                assert_never(unreachable)
        return m.encode(reply)

    async def _answer_probe(self, probe: m.ProbeEpoch) -> m.LivenessReply:
        await self.applied(probe.index)
        record = self._host.cluster.live_epochs.get(probe.epoch)
        own = self.node_id, self._incarnation
        if record is None or (record.node_id, record.incarnation) != own or self._has_resigned:
            raise RemoteError("", "that epoch does not belong to this process")
        return m.LivenessReply(oldest_snapshot=self._oldest_snapshot())

    # As the metadata leader

    def _start_server(self) -> None:
        self._server = LivenessServer(self._host, self._calls, self._now)
        self._server.begin()
        if not self.epoch:  # An idle process stays fenced, but a leader runs the schedules.
            self._renew_soon()

    def _stop_server(self) -> None:
        if self._server is not None:
            self._server.stop()
        self._server = None

    def tick(self, is_live: Callable[[int], bool]) -> None:
        """As the leader, probe processes that the failure detector misses; end overdue epochs."""
        server = self._server
        if server is not None:
            for node_id, epoch in self.live_epochs().items():
                if not is_live(node_id):
                    server.suspect(epoch, is_awaited=False)
            server.tick()
