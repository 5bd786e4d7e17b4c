"""Repairs this process's damaged replicas from their peers (docs/design/repair.md).

A damaged replica *withdraws*: it serves nothing, sends no snapshot and hands the lead over, but it
still appends to its log and votes. The Raft core then asks the leader for a snapshot, and the
replica keeps its old state until the new one is installed.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.metadata.data import REPAIR_VERSION
from nodedb.kv.replication.withdrawal import Withdrawal
from nodedb.runtime.health.alerts import ALERTS

if TYPE_CHECKING:
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.health.alerts import AlertTracker
    from nodedb.runtime.health.events import EventLog
    from nodedb.server.member.snapshots import SnapshotTransfers
    from nodedb.txn.liveness.process import Liveness

_LOGGER: Final = logging.getLogger("nodedb.repairs")
_ALERT: Final = "NodedbReplicaDamaged"


class Repairs:
    """Begins the repairs of one process, and reports on them."""

    def __init__(
        self,
        replicator: Replicator,
        metadata: MetadataState,
        snapshots: SnapshotTransfers,
        liveness: Liveness,
    ) -> None:
        self._replicator = replicator
        self._metadata = metadata
        self._snapshots = snapshots
        self._liveness = liveness
        self._open: set[int] = set()
        self.outcome_counts = {"replaced": 0}
        replicator.can_replace = self.can_replace

    def report_to(self, alerts: AlertTracker, events: EventLog) -> None:
        """Say where repairs are shown. Call this before the member starts."""
        self._alerts, self._events = alerts, events

    @property
    def withdrawn_count(self) -> int:
        """How many replicas of this process have withdrawn."""
        return sum(each.core.is_withdrawn for each in self._replicator.replicas.values())

    def can_replace(self, group_id: int) -> bool:
        """Tell whether a group has another voter, and all nodes know how to repair."""
        replica = self._replicator.replicas.get(group_id)
        if replica is None or self._metadata.cluster.cluster_version < REPAIR_VERSION:
            return False
        return any(voter != self._replicator.node_id for voter in replica.core.configuration.voters)

    def replace(self, group_id: int, reason: str) -> None:
        """Withdraw a replica at once, until a snapshot has replaced its state.

        Repeating it is harmless. Unless ``can_replace``, it only logs the reason.
        """
        if not self.can_replace(group_id):
            _LOGGER.error("group %d: no peer can replace the replica here: %s", group_id, reason)
            return
        self._replicator.withdraw(group_id, Withdrawal(reason))
        self._begin(group_id, reason)

    def step(self) -> None:
        """Report the withdrawals that have begun or ended since the last step."""
        replicas = self._replicator.replicas
        for group_id, replica in replicas.items():
            if replica.withdrawal is not None:
                self._begin(group_id, replica.withdrawal.reason)
        for group_id in sorted(self._open):
            if group_id not in replicas or not replicas[group_id].core.is_withdrawn:
                self._end(group_id)
        meta, data = replicas[METADATA_GROUP].core, replicas[FIRST_DATA_GROUP].core
        if meta.is_withdrawn and data.is_leader and meta.leader_id:
            self._replicator.transfer_leadership(FIRST_DATA_GROUP, meta.leader_id)

    def _begin(self, group_id: int, reason: str) -> None:
        if group_id in self._open:
            return
        self._open.add(group_id)
        summary = f"{self._name(group_id)} is damaged and has withdrawn: {reason}"
        _LOGGER.error("%s", summary, extra={"group": group_id})
        severity, action = ALERTS[_ALERT]
        self._alerts.hold(_ALERT, f"group {group_id}", summary, action, severity)
        self._events.record(
            "replica damaged", summary, subject=f"group {group_id}", severity="error"
        )
        if group_id == METADATA_GROUP:
            self._liveness.give_up()  # Its statements were planned by a catalog in doubt.

    def _end(self, group_id: int) -> None:
        self._open.remove(group_id)
        self.outcome_counts["replaced"] += 1
        summary = f"{self._name(group_id)} is replaced"
        _LOGGER.warning("%s", summary, extra={"group": group_id})
        self._alerts.end(_ALERT, f"group {group_id}")
        self._events.record("replica repaired", summary, subject=f"group {group_id}")

    def _name(self, group_id: int) -> str:
        return f"node {self._replicator.node_id}'s replica of group {group_id}"
