"""The leader term: when this node may act as the leader of groups 0 and 1, and how it takes over.

A node serves as the leader while it holds the leader leases of both the first data group and the
metadata group, which brings the timestamp oracle and the catalog. The metadata group's leadership
follows that of the data group (``followed_leader``), or the data group moves to a node that can
lead both (``better_leader``). The two therefore have different leaders only briefly.

A new leader takes over in this order:

1. It applies its own empty entry in both groups (PROTOCOL rule 4).
2. It logs a *fence* with its term in the metadata group. No catalog change of an earlier leader
   takes effect after that.
3. It starts a new oracle above the replicated timestamp window (rule 40).
4. It finishes what the coordinator of an older cluster has left undecided (``leftovers``).
5. It reads the sequences anew.

Only then does the *leader term* begin. It ends with the Raft term, or when the node stops leading
either group. This node is the *metadata leader* meanwhile. Statements run in every process
(``serving``), so the end of the term ends no epoch.
"""

from __future__ import annotations

import logging
import math
from typing import TYPE_CHECKING, Final

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.metadata.command import CatalogFence, Command, encode_command
from cluster.metadata.oracle import TimestampOracle, pack_timestamp
from cluster.metadata.outcome import CommandRefused
from nodedb.runtime.waiter import Interrupts, Runner, Waiter
from nodedb.server.member.leadership.leftovers import finish_leftovers
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.metadata.state import ClusterState
    from cluster.raft.core import RaftCore
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.txn.manager import TransactionManager

_LOGGER: Final = logging.getLogger("nodedb.leadership")
HEARD_HEARTBEATS_MAX: Final = 2.5
"""A node counts as reachable if it answered within this many heartbeat intervals."""
RETRY_SECONDS: Final = 0.2
"""The pause between a failed takeover and the next attempt."""


class DataLeadership:
    """Tracks this member's leadership of groups 0 and 1.

    ``on_begin`` is called when a leader term begins, before any statement is served in it, and
    ``on_end`` when it ends.
    """

    def __init__(
        self,
        replicator: Replicator,
        transactions: TransactionManager,
        metadata: MetadataState,
    ) -> None:
        self.leader_term = 0
        self.on_begin: list[Callable[[], None]] = []
        self.on_end: list[Callable[[], None]] = []
        self.vacant_since = 0.0
        """No node served as the leader between this time and the start of this node's term."""
        self._elected_in = 0
        self._replicator = replicator
        self._transactions = transactions
        self._metadata = metadata
        self._node_id = replicator.node_id
        self._now = replicator.now
        self._replica = replicator.replicas[FIRST_DATA_GROUP]
        self._data = self._replica.core
        self._meta = replicator.replicas[METADATA_GROUP].core
        self._taking_over = 0
        """The term in which this node is taking over, 0 for none."""
        self._runner: Runner | None = None
        self._known = (0, 0)
        self._waiting: list[Waiter[None]] = []
        self._is_confirming = False
        self._was_serving = False
        """Whether this node could serve when a waiter last began to wait or was woken."""
        self._retry_at = -math.inf

    # For the statement path

    @property
    def may_serve(self) -> bool:
        """Tell whether this node may begin a strong statement right now."""
        if self.has_lease:
            return True
        if not self.leader_term:
            return False
        # Quiescent groups let their leases expire, and renew them on demand.
        self._confirm()
        return False

    @property
    def has_lease(self) -> bool:
        """Tell the same as ``may_serve``, without waking a quiescent group."""
        return bool(self.leader_term) and self._has_leases()

    def _has_leases(self) -> bool:
        """Tell whether this node has both groups' leader leases now (PROTOCOL rule 37)."""
        now = self._now()
        return self._data.may_serve(now) and self._meta.may_serve(now)

    @property
    def may_serve_stale(self) -> bool:
        """Tell whether this node's replica may answer from its applied state (rule 51)."""
        configuration = self._data.configuration
        return self._replica.is_readable and (
            self._node_id in configuration.voters or self._node_id in configuration.learners
        )

    def changed(self) -> Waiter[None]:
        """Return a waiter that is done, in a later iteration, once something may have changed.

        If this node leads but its leases have lapsed, because its groups were quiescent or a quorum
        was unreachable, it starts to renew them.
        """
        waiter: Waiter[None] = Waiter()
        self._waiting.append(waiter)
        if not self.may_serve:
            self._was_serving = False
            self._confirm()
        return waiter

    def _confirm(self) -> None:
        """Have a quorum of both groups renew the leases (PROTOCOL rule 43)."""
        if self._is_confirming or not self._leads() or self._has_leases():
            return
        self._is_confirming = True
        waiters = [
            self._replicator.read_index(group_id) for group_id in (METADATA_GROUP, FIRST_DATA_GROUP)
        ]
        if all(waiter.done for waiter in waiters):
            self._is_confirming = False
            return  # Refused; the next replication cycle shows why.
        remaining = [waiter for waiter in waiters if not waiter.done]

        def confirmed() -> None:
            remaining.pop()
            if not remaining:
                self._is_confirming = False
                self.notify()

        for waiter in list(remaining):
            waiter.on_done(confirmed)

    def notify(self) -> None:
        """Wake everything that waits on ``changed``."""
        waiting, self._waiting = self._waiting, []
        for waiter in waiting:
            waiter.set_result(None)

    # For liveness; implements ``nodedb.txn.liveness.host.MetadataAccess``

    @property
    def cluster(self) -> ClusterState:
        """What this node has applied of the metadata group."""
        return self._metadata.cluster

    @property
    def applied_index(self) -> int:
        """The index of the last metadata entry that this node has applied."""
        return self._replicator.applied_index(METADATA_GROUP)

    @property
    def leader_id(self) -> int:
        """The leader of the first data group, which the metadata group follows; 0 if unknown."""
        return self._data.leader_id

    def propose(self, command: Command) -> Waiter[int]:
        """Propose a command as the leader. The result is its log index, once it is applied."""
        return self._replicator.propose(METADATA_GROUP, encode_command(command), command)

    def doubt_leader(self) -> None:
        """Wake the groups of a leader that does not answer."""
        if self.leader_id not in (0, self._node_id):
            self._replicator.on_node_suspected(self.leader_id)

    # For the member

    def on_cycle(self) -> None:
        """Begin or end the leader term as needed, after each replication cycle and tick."""
        data, meta = self._data, self._meta
        leads = self._leads()
        if data.is_leader and data.term != self._elected_in:
            self._elected_in, self.vacant_since = data.term, self._now()
        if self.leader_term and (not leads or data.term != self.leader_term):
            self._end()
        if (
            leads
            and not self.leader_term
            and not self._taking_over
            and self._now() >= self._retry_at
        ):
            if self._has_leases():
                self._take_over(data.term)
            else:
                self._confirm()
        # Do not use ``may_serve`` here: called in every cycle, it would prevent quiescence.
        is_serving = bool(self._waiting) and self.leader_term > 0 and self._has_leases()
        known = data.leader_id, meta.leader_id
        if known != self._known or (is_serving and not self._was_serving):
            self._known = known
            self._was_serving = is_serving
            self.notify()

    def _leads(self) -> bool:
        return (
            self._data.is_leader
            and self._meta.is_leader
            # A node must not lead before it knows the cluster, and that has changed over.
            and self._transactions.coordination.is_distributed
        )

    def followed_leader(self) -> int:
        """Return the node to which this one should transfer the metadata group, or 0.

        That is the data group's leader, provided that this node leads only the metadata group and
        that the other votes in both and has just answered. A transfer to a node that is gone would
        block the group.
        """
        leader = self._data.leader_id
        if not self._meta.is_leader or self._data.is_leader or not leader:
            return 0
        return leader if self._may_lead(self._meta, leader) else 0

    def better_leader(self) -> int:
        """Return the node to which this one should transfer the data group, or 0.

        A node must vote in both groups to lead both, so one without a vote in the metadata group
        gives the data group away. The metadata group's leader is the first choice.
        """
        voters = self._meta.configuration.voters
        if not self._data.is_leader or self._meta.is_leader or not voters:
            return 0
        if self._node_id in voters:
            # The metadata group's leader will transfer that group here, if it knows that this node
            # leads the data group. A learner that started while the group was quiescent does not
            # know, so wake the group.
            if self._data.is_quiescent:
                self._replicator.read_index(FIRST_DATA_GROUP)
            return 0
        successors = [voter for voter in voters if self._may_lead(self._data, voter)]
        leader = self._meta.leader_id
        return leader if leader in successors else next(iter(successors), 0)

    def _may_lead(self, group: RaftCore, node_id: int) -> bool:
        """Tell whether a node votes in a group led here, and has just answered.

        No follower answers in a quiescent group, so this wakes the group. No statement would do so
        while the two groups have different leaders.
        """
        progress = group.progress.get(node_id)
        if progress is None or node_id not in group.configuration.voters:
            return False
        if group.is_quiescent:
            self._replicator.read_index(group.group_id)
            return False
        silence_max = HEARD_HEARTBEATS_MAX * group.config.heartbeat_seconds
        return self._now() - progress.heard_at < silence_max

    def _take_over(self, term: int) -> None:
        self._taking_over = term

        def ended(error: BaseException | None) -> None:
            self._taking_over = 0
            self._runner = None
            if not self.leader_term:
                self._transactions.end_leader_term()
                self._retry_at = self._now() + RETRY_SECONDS
            if isinstance(error, SqlError):
                _LOGGER.info(
                    "gave up taking over in term %d: %s", term, error, extra={"term": term}
                )
            else:
                self._transactions.timers.supervisor.note_end("taking over as leader", error)

        self._runner = Runner(self._become_leader(term), ended)
        self._runner.step()

    async def _become_leader(self, term: int) -> None:
        """Take over. Returns without a leader term if another node has taken over meanwhile."""
        manager, metadata = self._transactions, self._metadata
        index = await self.propose(CatalogFence(term, self._node_id))
        outcome = metadata.outcome(index)
        refusal = outcome.reason if isinstance(outcome, CommandRefused) else ""
        if refusal or not self._leads_in(term):
            _LOGGER.info("not taking over in term %d: %s", term, refusal or "no longer leader")
            return
        window = max(metadata.timestamp_window, manager.group.last_timestamp, pack_timestamp(1))
        manager.begin_leader_term(term, TimestampOracle(window))
        await manager.timestamps.ready(Interrupts())
        await finish_leftovers(manager, metadata)
        if not self._leads_in(term):
            return
        self.leader_term = term
        _LOGGER.info("this node leads groups 0 and 1 from term %d on", term, extra={"term": term})
        for callback in self.on_begin:
            callback()
        self.notify()

    def _leads_in(self, term: int) -> bool:
        return self._leads() and self._data.term == term

    def _end(self) -> None:
        extra = {"term": self.leader_term}
        _LOGGER.info(
            "this node no longer leads groups 0 and 1 (term %d)", self.leader_term, extra=extra
        )
        self.leader_term, self.vacant_since = 0, self._now()
        self._transactions.end_leader_term()
        for callback in self.on_end:
            callback()
        self.notify()
