"""A cluster's data groups: who leads them here, and the way to the others.

A request for a group goes to its leader as this node's replica knows it: in process where that is
this node, else by a call. The node that leads the metadata group and the first data group gives the
timestamps (PROTOCOL rule 39), and after taking over finishes what its predecessor had decided (rule
20). Each node keeps its transactions alive at the leaders.

None of this is needed while there is one group. The entry that founds a second one ends the
leader's term, and nobody leads who has not applied it: so to clients it is a change of leader, and
transactions that take all keys for the first group's never meet those that route them.
"""

from __future__ import annotations

import contextlib
import logging
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.transport.api import PeerUnavailable, RemoteError, TransportError
from cluster.transport.methods import DATA_GROUP, TIMESTAMPS
from nodedb.kv import request as r
from nodedb.kv.fault_points import OperationStep, pass_no_step
from nodedb.kv.leaseholder import NewestTimestamp
from nodedb.kv.local_leader import LocalLeader
from nodedb.member.gateway_statements import GatewayStatements
from nodedb.txn.distributed import Coordinator, gather
from nodedb.txn.local_groups import LocalGroups
from nodedb.txn.relocation import next_step
from nodedb.txn.requests import forget_old
from nodedb.txn.router import Router
from nodedb.txn.routing import Routing
from nodedb.txn.timestamps import leader_has_changed
from nodedb.waiter import Runner
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.transport.api import Peer
    from nodedb.catalog.metadata import MetadataState
    from nodedb.kv.group import DataGroup
    from nodedb.member.member import ClusterMember
    from nodedb.schedule import Schedule
    from nodedb.txn.manager import TransactionManager

_LOGGER: Final = logging.getLogger("nodedb.groups")
CALL_SECONDS: Final = 8.0
"""Longer than a leader lets a request wait."""
TIMESTAMP_SECONDS: Final = 2.0
TICK_SECONDS: Final = 0.25
MOVE_PAUSE_SECONDS: Final = 0.5
"""From the beginning of one step of moving vshards to that of the next."""
TOUCH_TICKS: Final = 4
FORGET_TICKS: Final = 40
FENCE_SECONDS: Final = 10.0
FINISH_SECONDS: Final = 60.0
_FENCING: Final = r.Lock, r.Stage, r.Commit, r.Prepare, r.FenceVshards
_ADDRESSED = msgspec.msgpack.Decoder(tuple[int, int, bytes])
"""(group, term of the coordinator or 0, request)."""


class DataGroups:
    """All data groups, from this node.

    ``open_group`` starts this node's replica of one that was founded since; ``on_open`` is told of
    each leaseholder, those of the beginning included, ``on_gateway_statements`` of the way in for
    statements once there are several groups. ``closed(group)`` is up to where a replica here
    serves.
    """

    def __init__(
        self,
        member: ClusterMember,
        groups: dict[int, DataGroup],
        transactions: TransactionManager,
        metadata: MetadataState,
        schedule: Schedule,
        open_group: Callable[[int], DataGroup],
        on_open: Callable[[LocalLeader], None],
        on_gateway_statements: Callable[[GatewayStatements], None],
        closed: Callable[[int], int],
        pass_step: Callable[[OperationStep], None] = pass_no_step,
    ) -> None:
        self._on_gateway_statements = on_gateway_statements
        self._pass_step = pass_step
        self._member = member
        self._transactions = transactions
        self._metadata = metadata
        self._replicator = transactions.replicator
        self._transport = member.transport
        self._schedule = schedule
        self._open_group = open_group
        self._on_open = on_open
        self._tick_count = 0
        self._newest = NewestTimestamp()
        local = LocalGroups(self._newest, closed)
        self.leaseholders = local.leaders
        self._routing = Routing(metadata)
        self.router = Router(
            transactions,
            Coordinator(self.ask, self.allocate, self._newest, schedule, self._replicator.now),
            self._routing,
            local,
            self.fence_groups,
            lambda: member.leadership.has_lease,
        )
        self.router.relocation.pass_step = pass_step
        self.gateway_statements = GatewayStatements(
            self.router, member.leadership, member.transport
        )
        self._groups = groups
        self._is_moving = False
        self._move_at = 0.0
        """When vshards are moved next."""
        self._fenced: dict[int, int] = {}
        """In which of this node's terms as coordinator a group has refused its predecessors."""

    def start(self) -> None:
        """Begin to look after the groups."""
        self._member.supervisor.repeat("data groups", TICK_SECONDS, self._tick)
        if len(self._groups) > 1:
            self._begin_routing()

    def _await_second_group(self) -> None:
        """Begin to route once there is one, and nothing of the last term is on its way."""
        manager = self._transactions
        if self._metadata.cluster.has_several_groups and not (
            manager.leader_term or manager.is_committing
        ):
            self._pass_step("second_group/begin")
            self._begin_routing()
            _LOGGER.info("there are several data groups now")
            self._pass_step("second_group/end")

    def _begin_routing(self) -> None:
        for group in self._groups.values():
            self._lead(group)
        self._transactions.route_by(self.router)
        self._on_gateway_statements(self.gateway_statements)
        self._transport.on_call(DATA_GROUP, self._on_request)
        self._transport.on_call(TIMESTAMPS, self._on_timestamps)
        self.gateway_statements.attach()
        self._member.leadership.before_begin = self._fence_first
        self._member.leadership.on_begin.append(self._finish_changes)

    def _lead(self, group: DataGroup) -> None:
        """Be ready to lead a group."""
        leaseholder = self.leaseholders[group.group_id] = LocalLeader(
            group,
            self._replicator,
            self._schedule,
            self._newest,
            self.allocate,
            self.ask,
            self.router.is_locked_plainly,
        )
        self._on_open(leaseholder)

    def _follow_groups(self) -> None:
        """Open the groups that were founded since."""
        for group_id in sorted(self._metadata.cluster.groups.keys() - self._replicator.replicas):
            _LOGGER.info("group %d is new", group_id, extra={"group": group_id})
            self._lead(self._open_group(group_id))

    # One coordinator at a time

    async def _fence_first(self, leader_term: int) -> None:
        """Fence the first group, whose log tells which requests of clients were carried out.

        Those that changed a definition are only prepared there: the metadata group has decided.
        """
        await self._fence(FIRST_DATA_GROUP, leader_term)
        ask = self.router.coordinator.until_served
        for transaction_id, timestamp in list(self._metadata.cluster.decisions.items()):
            await ask(FIRST_DATA_GROUP, r.Finish(transaction_id, timestamp), FENCE_SECONDS)

    async def fence_groups(self, leader_term: int) -> None:
        """Have all groups refuse what earlier coordinators may still ask for."""
        await gather([self._fence(group_id, leader_term) for group_id in self._routing.groups])

    async def _fence(self, group_id: int, leader_term: int) -> None:
        if self._fenced.get(group_id, 0) < leader_term:
            coordinator = self.router.coordinator
            answer, _ = await coordinator.until_served(
                group_id, r.Fence(leader_term), FENCE_SECONDS
            )
            if not isinstance(answer, r.Done):
                raise leader_has_changed()
            self._fenced[group_id] = max(leader_term, self._fenced.get(group_id, 0))

    # The way to the leaders

    async def ask(self, group_id: int, request: r.Request) -> r.Answer:
        """Have a group's leader answer. Raises Unanswered."""
        leader_term = self._transactions.leader_term
        if isinstance(request, _FENCING) and self._fenced.get(group_id, 0) < leader_term:
            try:
                await self._fence(group_id, leader_term)
            except SqlError as error:  # It says nothing of what an earlier try has done.
                return r.Refused(r.NOT_SERVED, detail=error.message)
        replica = self._replicator.replicas.get(group_id)
        if replica is None:
            return r.Refused(r.NOT_SERVED, detail="this node has no replica of it yet")
        core = replica.core
        if core.is_leader:
            return await self._answer(group_id, leader_term, request)
        address = self._member.address_of(core.leader_id) if core.leader_id else None
        if address is None:
            return r.Refused(r.NOT_SERVED, detail="it has no leader")
        payload = msgspec.msgpack.encode((group_id, leader_term, r.encode(request)))
        try:
            answer = await self._transport.call(address, DATA_GROUP, payload, CALL_SECONDS)
        except PeerUnavailable as error:
            return r.Refused(r.NOT_SERVED, detail=str(error))
        except TransportError as error:
            raise r.Unanswered(str(error)) from error
        return r.decode_answer(answer)

    async def _on_request(self, peer: Peer, payload: bytes) -> bytes:
        del peer
        try:
            group_id, leader_term, request = _ADDRESSED.decode(payload)
            answer = await self._answer(group_id, leader_term, r.decode_request(request))
        except (r.Unanswered, r.UnknownRequest, msgspec.MsgspecError) as error:
            raise RemoteError("", str(error)) from error
        return r.encode(answer)

    async def _answer(self, group_id: int, leader_term: int, request: r.Request) -> r.Answer:
        if group_id != METADATA_GROUP:
            leaseholder = self.leaseholders.get(group_id)
            if leaseholder is None:
                return r.Refused(r.NOT_SERVED, detail="this node has no replica of it yet")
            return await leaseholder.answer_coordinator(request, leader_term)
        assert isinstance(request, r.Status)
        if not self._member.leadership.may_serve:
            return r.Refused(r.NOT_SERVED)
        decisions = self._metadata.cluster.decisions
        outcome = self.router.decisions.outcome_of_change(request.transaction_id, decisions)
        return r.Ended(outcome)

    # Timestamps

    async def allocate(self) -> int:
        """Return a fresh timestamp. Raises Unanswered."""
        leadership = self._member.leadership
        if leadership.leader_term:
            if not leadership.may_serve:
                raise r.Unanswered("this node does not lead for sure")
            return await self.router.allocate()
        address = leadership.leader_address
        if address is None:
            raise r.Unanswered("the metadata group has no leader")
        try:
            answer = await self._transport.call(address, TIMESTAMPS, b"", TIMESTAMP_SECONDS)
        except TransportError as error:
            raise r.Unanswered(str(error)) from error
        return int.from_bytes(answer, "big")

    async def _on_timestamps(self, peer: Peer, payload: bytes) -> bytes:
        del peer, payload
        if not self._member.leadership.leader_term:
            raise RemoteError("", "this node does not give timestamps")
        try:
            return (await self.allocate()).to_bytes(8, "big")
        except r.Unanswered as error:
            raise RemoteError("", str(error)) from error

    # What goes on by itself

    def _tick(self) -> None:
        if self._transactions.router is None:
            self._await_second_group()
        if self._transactions.router is None:
            return
        if len(self._metadata.cluster.groups) > len(self._replicator.replicas):
            self._follow_groups()
        for leaseholder in self.leaseholders.values():
            leaseholder.tick()
        self._tick_count += 1
        if self._tick_count % TOUCH_TICKS == 0:
            self._touch_all()
        if self._metadata.cluster.wanted and not self._is_moving:
            self._move_vshards()
        if self._tick_count % FORGET_TICKS == 0 and self._member.leadership.has_lease:
            forget_old(self._transactions)

    def _move_vshards(self) -> None:
        """Take the next step towards where vshards are wanted (``nodedb.txn.relocation``)."""
        now = self._replicator.now
        if now() < self._move_at or not self._member.leadership.may_serve:
            return
        relocation = self.router.relocation
        wanted, replicas = self._metadata.cluster.wanted, self._replicator.replicas
        # One that was founded a moment ago may have no leader yet.
        led = {g for g in wanted.values() if g in replicas and replicas[g].core.leader_id}
        found = next_step(
            {vshard: group_id for vshard, group_id in wanted.items() if group_id in led},
            self._routing.group_at,
            lambda group_id, vshard: self._groups[group_id].vshard_bytes[vshard],
        )
        if found is None:
            return
        self._is_moving = True
        self._move_at = now() + MOVE_PAUSE_SECONDS

        def ended(error: BaseException | None) -> None:
            self._is_moving = False
            if error is not None:
                relocation.refusal = str(error)
            _heard(error)

        Runner(relocation.move(*found), ended).step()

    def _touch_all(self) -> None:
        """Tell the leaders which transactions are alive, and which old snapshots are read."""
        names = self.router.names_by_group()
        oldest = self.router.oldest_long_snapshot()
        for group_id in self._routing.groups if oldest else names:
            request = r.Touch(names.get(group_id, ()), oldest, self._replicator.node_id)
            Runner(self._touch(group_id, request), _heard).step()

    async def _touch(self, group_id: int, request: r.Touch) -> None:
        with contextlib.suppress(r.Unanswered):
            await self.ask(group_id, request)

    def _finish_changes(self) -> None:
        """Tell all groups what earlier leaders have decided with a change of the catalog."""
        if self._metadata.cluster.decisions:
            Runner(self._finish_all(dict(self._metadata.cluster.decisions)), _heard).step()

    async def _finish_all(self, decisions: dict[int, int]) -> None:
        ask = self.router.coordinator.until_served
        confirmed = []
        for transaction_id, timestamp in decisions.items():
            request = r.Finish(transaction_id, timestamp)
            answers = [await ask(g, request, FINISH_SECONDS) for g in self._routing.groups]
            # Forgotten too early, a group that asks would be told that it was not committed.
            if all(answer == r.Ended(timestamp) for answer, _ in answers):
                confirmed.append(transaction_id)
        if confirmed:
            self._transactions.forget_decisions(confirmed)


def _heard(error: BaseException | None) -> None:
    """Note what went wrong in the background: whoever needs it done asks again."""
    if error is not None and not isinstance(error, (SqlError, r.Unanswered)):
        _LOGGER.error("a task of the data groups failed", exc_info=error)
