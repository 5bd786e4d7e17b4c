"""Sends requests to the data groups' leaders over the transport, and answers them."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final

from cluster.transport.api import PeerUnavailable
from nodedb.kv.leader.exchange import Exchange
from nodedb.kv.leader.group_requests import NO_REPLICA, GroupRequests
from nodedb.kv.leader.read_costs import ReadCosts
from nodedb.kv.leader.silent_peers import SilentPeers
from nodedb.kv.requests import request as r
from nodedb.server.member.groups.replica_reads import READS, ReplicaReads
from nodedb.txn.statistics.distances import LeaderDistances

if TYPE_CHECKING:
    from collections.abc import Awaitable

    from nodedb.runtime.waiter import Interrupts
    from nodedb.server.member.member import ClusterMember
    from nodedb.txn.groups.local_groups import LocalGroups
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.sharding.router import Router

_NO_GROUP: Final = -1
"""The group id of a probe. Every process refuses a request to it at once, with the same answer."""


class GroupCalls:
    """Sends and answers requests. Implements ``nodedb.kv.leader.group_requests.Peers``."""

    def __init__(
        self,
        member: ClusterMember,
        transactions: TransactionManager,
        local: LocalGroups,
    ) -> None:
        replicator = transactions.replicator
        self.requests = GroupRequests(
            replicator.node_id,
            transactions,
            local.leaders,
            member.directory.leader_of,
            transactions.timers,
            replicator.now,
            self,
            ReadCosts(local.pages.counts),
        )
        self.requests.on_requests = transactions.scheduler.note_visitor
        self._leader_of = member.directory.leader_of
        self._member = member
        self._replicator = replicator
        self._transport = member.transport
        self._replica_reads = ReplicaReads(member, local)
        self._silent = SilentPeers(
            transactions.timers,
            self._probe,
            lambda node_id: member.liveness_of(node_id) != "alive",
        )

    def attach(self, router: Router) -> None:
        """Start answering other processes."""
        self._routing = router.routing
        router.coordinator.is_silent = lambda group: self._silent.is_silent(self._leader_of(group))
        configuration_of = self._member.directory.configuration_of
        router.coordinator.distances = LeaderDistances(
            self._replicator.node_id,
            self._leader_of,
            lambda group_id: len(configuration_of(group_id).voters),
        )
        self._transport.own_duplex = partial(self.requests.make_exchange, router.coordinator.newest)

    def ask(
        self, group_id: int, request: r.Request, payer: Interrupts | None = None
    ) -> Awaitable[r.Answer]:
        """Send a request to a group's leader. Awaiting the result may raise Unanswered."""
        if isinstance(request, READS) and (read := self._replica_reads.ask(group_id, request)):
            return read
        return self.requests.ask(group_id, request, payer)

    def is_led_elsewhere(self, group_id: int, node_id: int) -> bool:
        """Tell whether a group has another leader by now, or the node has turned out silent."""
        if group_id == _NO_GROUP:
            return False
        self._silent.doubt(node_id)
        return self._silent.is_silent(node_id) or self._leader_of(group_id) not in (0, node_id)

    def _probe(self, node_id: int) -> None:
        def answered(answer: r.Answer | None) -> None:
            if answer == NO_REPLICA:
                self._silent.heard(node_id)

        with suppress(PeerUnavailable):
            self._connected(node_id).ask(_NO_GROUP, r.AskApplied(), 0, answered)

    def exchange_with(self, node_id: int) -> Exchange:
        """Return the exchange with a node. Raises PeerUnavailable if it is silent or unknown."""
        if self._silent.is_silent(node_id):
            raise PeerUnavailable("its leader does not answer")
        return self._connected(node_id)

    def _connected(self, node_id: int) -> Exchange:
        address = self._member.address_of(node_id) if node_id else None
        if address is None:
            raise PeerUnavailable("it has no leader")
        exchange = self._transport.duplex_with(node_id, address)
        assert isinstance(exchange, Exchange)
        return exchange

    def last_cutover(self) -> int:
        """Return the timestamp of the last cutover in the routing table of this process."""
        return self._routing.last_cutover
