"""Connects the mechanisms of older clusters to a member."""

from __future__ import annotations

import logging
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Final

from cluster import features
from cluster.transport.methods import EXECUTE
from nodedb.server.older_clusters.central.calls import CentralCalls
from nodedb.server.older_clusters.central.coordination import CentralCoordination
from nodedb.server.older_clusters.central.fencing import Fencing
from nodedb.server.older_clusters.central.gateway_statements import GatewayStatements
from nodedb.server.older_clusters.central.leader import CentralLeader
from nodedb.server.older_clusters.central.moving import CentralMover
from nodedb.server.older_clusters.central.spreading import spread_leaders
from nodedb.server.older_clusters.forwarding.forwarder import CoordinatorForwarder
from nodedb.server.older_clusters.forwarding.sessions import CoordinatorSessions
from nodedb.server.older_clusters.forwarding.switching import propose_gently
from nodedb.server.older_clusters.forwarding.way import WayToCoordinator
from nodedb.server.older_clusters.notify_calls import NotifyCalls
from nodedb.server.older_clusters.requests.records import RequestRecords
from nodedb.server.older_clusters.single_group.coordination import SingleGroupCoordination
from nodedb.server.older_clusters.single_group.newest_reads import NewestReads
from nodedb.server.older_clusters.transaction_status import find_status
from nodedb.txn.transaction import Transaction

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.kv.metadata.state import MetadataState
    from nodedb.pgwire.config import PgWireSettings
    from nodedb.server.member.data_groups import DataGroups
    from nodedb.server.member.member import ClusterMember
    from nodedb.server.member.transactions.notify_log import NotifyLog
    from nodedb.session.manager import SessionManager
    from nodedb.txn.manager import TransactionManager

_LOGGER: Final = logging.getLogger("nodedb.groups")


class OlderCluster:
    """A member's part in a cluster below version 16.

    It answers other nodes in the older ways for as long as the process runs, because they learn of
    a switch at different moments.
    """

    def __init__(
        self,
        member: ClusterMember,
        groups: DataGroups,
        transactions: TransactionManager,
        metadata: MetadataState,
    ) -> None:
        self._member = member
        self._groups = groups
        self._transactions = transactions
        self._metadata = metadata
        self._requests = RequestRecords(transactions)
        self._fencing = Fencing(metadata, groups.router)
        self._calls = CentralCalls(member, groups, self._fencing)
        self._sessions: SessionManager | None = None
        self._way: WayToCoordinator | None = None
        self._is_routing = False
        self.gateway_statements = GatewayStatements(
            groups.router, member.leadership, member.transport
        )
        groups.leader_type = partial(CentralLeader, is_locked=self._is_locked_plainly)
        member.leadership.on_begin.append(self._begin_term)
        member.leadership.on_end.append(self._end_term)
        member.placing.spread_leaders = partial(
            spread_leaders, transactions.replicator, metadata, member.placing.transfer
        )

    def serve(self, sessions: SessionManager, settings: PgWireSettings, log: NotifyLog) -> None:
        """Let the node's sessions use the older ways. No client may have connected yet."""
        member, manager, forwarding = self._member, self._transactions, sessions.forwarding
        leadership, transport = member.leadership, member.transport
        assert forwarding is not None
        self._sessions = sessions
        way = self._way = WayToCoordinator(forwarding, self._requests)
        forwarding.older_gate = partial(CoordinatorForwarder, way)
        transport.on_stream(EXECUTE, CoordinatorSessions(sessions, settings, way).serve)
        member.propose_as_leader = partial(propose_gently, leadership, manager, way)
        reads = way.newest = NewestReads(
            manager.replicator, manager, leadership, transport, member.timers, member.tasks
        )
        reads.attach()
        member.links.on_cycles.append(reads.on_cycle)
        calls = NotifyCalls(
            sessions.notifications,
            member.liveness,
            lambda: leadership.leader_term,
            sessions.timers,
            log.on_lost,
        )
        calls.is_superseded = lambda: log.is_available
        calls.is_forgotten = lambda: features.ALWAYS_DISTRIBUTED.is_active(
            self._metadata.cluster.cluster_version
        )
        calls.attach()
        log.older = calls.news_of

    def coordinate(self) -> None:
        """Use the kind of coordination that fits a cluster which is not distributed."""
        manager, groups = self._transactions, self._groups
        if not self._metadata.cluster.has_several_groups:
            closed = None if self._sessions is None else self._sessions.stale_reads.source
            single = SingleGroupCoordination(manager, self._metadata, self._requests, closed)
            manager.use(single)
            if self._sessions is not None:
                self._sessions.stale_reads.without_leader = single.without_leader
            return
        with self._adding_groups():
            central = CentralCoordination(
                manager, groups.router, self._requests, self._fencing.fence_groups
            )
            manager.use(central)
            groups.go_by(self._calls)
            groups.mover = CentralMover(
                self._member, manager, self._metadata, groups.router, central.relocation
            )
            self.gateway_statements.transactions = central.gateway_transactions
            if self._way is not None:
                self._way.newest = self.gateway_statements
            groups.begin_routing()

    def distribute(self) -> None:
        """Switch to distributed coordination. Connections that are open keep their gates."""
        self._fencing.retire()
        self.gateway_statements.retire()
        self._requests.forget_ended()
        if self._sessions is not None and self._sessions.forwarding is not None:
            self._sessions.forwarding.older_gate = None
            self._sessions.outcomes.older_status = find_status
        with self._adding_groups():
            self._groups.distribute()

    @contextmanager
    def _adding_groups(self) -> Iterator[None]:
        """Surround a switch to a kind that routes keys."""
        is_second = (
            isinstance(self._transactions.coordination, SingleGroupCoordination)
            and self._metadata.cluster.has_several_groups
        )
        if is_second:
            self._groups.pass_step("second_group/begin")
        yield
        if not self._is_routing:
            self._is_routing = True
            self._calls.attach()
            self.gateway_statements.attach()
        if is_second:
            _LOGGER.info("there are several data groups now")
            self._groups.pass_step("second_group/end")

    async def take_over(self, leader_term: int) -> None:
        """Make the first data group refuse the last coordinator, before this node serves."""
        if self._is_routing:
            await self._fencing.fence_first(leader_term)

    def _begin_term(self) -> None:
        manager, decisions = self._transactions, self._metadata.cluster.decisions
        if self._sessions is not None and not manager.coordination.is_distributed:
            self._sessions.schema_changes.resume()
        # Nothing is left prepared, so every decision has taken effect (PROTOCOL rule 20).
        if decisions and manager.coordination.has_one_log:
            manager.forget_decisions(decisions)

    def _end_term(self) -> None:
        if self._sessions is not None and not self._transactions.coordination.is_distributed:
            self._sessions.schema_changes.stop()

    def _is_locked_plainly(self, key: bytes, mode: int) -> bool:
        """Tell whether this process's lock table has a row lock that conflicts with a mode."""
        holders = self._transactions.locks.holders(key, mode)
        return any(isinstance(each, Transaction) and not each.is_gateway for each in holders)
