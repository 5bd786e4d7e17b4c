"""Wires up forwarding to homes' leaders, and ends the blocks of gateways that have gone silent.

A transaction's heartbeats come from its coordinator. If that is a healthy upstream, the locks of a
client whose own node is frozen would stay until the node is fenced. So the upstream pings the
gateways of its open blocks, and applies the limits that a row's leader has for a silent
coordinator (PROTOCOL rule 94).
"""

from __future__ import annotations

from collections import Counter
from functools import partial
from typing import TYPE_CHECKING, Final

from cluster.membership.message import Ping, encode_message
from cluster.transport.api import RemoteError, TransportError
from cluster.transport.methods import EXECUTE_AT_HOME, PING
from nodedb.pgwire.driver import try_option
from nodedb.pgwire.home_sessions import HomeSessions
from nodedb.runtime.supervised import SupervisedTask
from nodedb.session.context.home_leaders import HomeLeaders
from nodedb.txn.home_requests import SWEEP_SECONDS, HomeRequests, SlotSweep
from nodedb.txn.liveness.calls import in_background
from sql.errors import SqlError

if TYPE_CHECKING:
    from nodedb.pgwire.config import PgWireSettings
    from nodedb.server.member.member import ClusterMember
    from nodedb.session.manager import SessionManager
    from nodedb.txn.sharding.router import Router

WATCH_SECONDS: Final = 0.25
PING_SECONDS: Final = 1.0
MISSED_IF_AWAITED: Final = 2
"""After this many unanswered pings, a block that others wait for is rolled back."""
MISSED_IF_HOLDING: Final = 4
"""The same for a block with advisory locks: by then its gateway answers its client no more."""
MISSED_MAX: Final = 16
"""After this many, all blocks of that gateway are."""


def forward_to_homes(
    sessions: SessionManager, member: ClusterMember, router: Router, settings: PgWireSettings
) -> HomeSessions:
    """Let this process be a gateway and an upstream. Call this before the member starts."""
    manager, liveness = sessions.transactions, member.liveness
    requests = HomeRequests(manager, liveness)
    requests.on_committed = partial(_note_returned, sessions)
    homes = HomeLeaders(
        sessions.node_id, sessions.metadata, _Members(member), requests, sessions.clock, router
    )
    assert sessions.forwarding is not None
    sessions.forwarding.homes = homes
    executed = HomeSessions(sessions, settings, homes, liveness, try_option)
    watch = GatewayWatch(sessions, executed, member)
    executed.on_count.append(lambda _count: watch.start())
    member.transport.on_stream(EXECUTE_AT_HOME, executed.serve)
    sweep = SlotSweep(manager, liveness, sessions.metadata.notifications.has_tickets_of)
    sweeping = SupervisedTask(
        sessions.timers,
        "slots of requests",
        sweep.run_round,
        period=SWEEP_SECONDS,
        expected=(SqlError, RemoteError),
    )
    liveness.when_started(partial(member.tasks.adopt, sweeping))
    return executed


async def _note_returned(sessions: SessionManager) -> None:
    """Have listeners wait for a commit that is answered from its record (PROTOCOL rule 179)."""
    if (announcer := sessions.notifications.announcer) is not None:
        await announcer.note_returned()


class _Members:
    """Implements ``nodedb.session.context.home_leaders.Members``."""

    def __init__(self, member: ClusterMember) -> None:
        self._member = member

    def leader_of(self, group_id: int) -> int:
        return self._member.directory.leader_of(group_id)

    def address_of(self, node_id: int) -> str | None:
        return self._member.address_of(node_id)

    def is_alive(self, node_id: int) -> bool:
        return self._member.liveness_of(node_id) == "alive"


class GatewayWatch:
    """Looks after the sessions that this process executes, for as long as there are any."""

    def __init__(
        self, sessions: SessionManager, executed: HomeSessions, member: ClusterMember
    ) -> None:
        self._node = sessions
        self._sessions = executed.sessions
        self._member = member
        self._task = SupervisedTask(sessions.timers, "gateway watch", self._look)
        self._asking: set[int] = set()
        self._missed: Counter[int] = Counter()

    def start(self) -> None:
        """Begin to watch, unless that is under way."""
        self._task.schedule(WATCH_SECONDS)

    def _look(self) -> None:
        quiet, heard = set[int](), set[int]()
        for session in self._sessions.values():
            if session.has_heard:
                heard.add(session.gateway_id)
            elif session.is_busy or session.is_dismissed:
                quiet.add(session.gateway_id)
            session.has_heard = False
        quiet -= heard
        for node_id in self._missed.keys() - quiet:
            del self._missed[node_id]
        for node_id in sorted(quiet - self._asking):
            in_background(self._node.timers, "gateway watch", self._ask(node_id))
        if self._sessions:
            self.start()

    async def _ask(self, node_id: int) -> None:
        self._asking.add(node_id)
        try:
            if await self._answers(node_id):
                del self._missed[node_id]
                return
            self._missed[node_id] += 1
            if self._missed[node_id] >= MISSED_IF_AWAITED:
                await self._end_blocks(node_id)
        finally:
            self._asking.discard(node_id)

    async def _answers(self, node_id: int) -> bool:
        address = self._member.address_of(node_id)
        if address is None:
            return False
        ping = encode_message(Ping(self._node.node_id, 0))
        try:
            await self._member.transport.call(address, PING, ping, PING_SECONDS)
        except TransportError:
            return False
        return True

    async def _end_blocks(self, node_id: int) -> None:
        for session in list(self._sessions.values()):
            if session.gateway_id == node_id and session.is_dismissed:
                session.abort("the gateway does not answer")
        waits = self._node.transactions.lock_waits.cluster
        assert waits is not None
        graph = await waits.graph()
        missed = self._missed[node_id]
        for process_id, session in list(self._sessions.items()):
            if session.gateway_id != node_id or not session.is_busy or not missed:
                continue
            # The session itself may be waiting, if its gateway has given this upstream up.
            is_awaited = process_id in graph.requests or graph.waiting_for(process_id)
            may_lose = missed >= MISSED_IF_HOLDING or not session.context.needs_lease
            if (is_awaited and may_lose) or missed >= MISSED_MAX:
                session.abort("the gateway does not answer")
