"""Alerts for a cluster that works now, but whose layout will fail it when a node is lost."""

from __future__ import annotations

import threading
from pathlib import Path
from typing import TYPE_CHECKING, Final

from cluster.ids import METADATA_GROUP
from cluster.metadata.settings import BACKUP_REPOSITORY
from nodedb.backup.scheduled.known import KnownRepository

if TYPE_CHECKING:
    from nodedb.session.manager import SessionManager

LAYOUT_SECONDS: Final = 5.0
_LOOKS: Final = 3
"""A cause has to last so many looks: a third node may be joining, or a mount may lag."""
_TWO_NODES: Final = "NodedbTwoNodes"
_NOT_SHARED: Final = "NodedbBackupFolderNotShared"
_ACTIONS: Final = {
    _TWO_NODES: "Add a third node: a majority has to remain when one is lost.",
    _NOT_SHARED: "Backups stop when it is this node's turn to take them. Mount the same folder on "
    "every node, or set backup_location to s3://BUCKET/PATH.",
}


class LayoutAlerts:
    """Those of one member. Call ``look`` every ``LAYOUT_SECONDS``."""

    def __init__(self, node: SessionManager) -> None:
        self._node = node
        self._looks = dict.fromkeys(_ACTIONS, 0)
        self._is_reading = False
        self._has_found = False

    def look(self) -> None:
        """Hold the alerts whose cause has lasted, and end the others."""
        for name, summary in ((_TWO_NODES, self._two_nodes()), (_NOT_SHARED, self._not_shared())):
            self._looks[name] = self._looks[name] + 1 if summary else 0
            if self._looks[name] >= _LOOKS:
                self._node.health.alerts.hold(name, "", summary, _ACTIONS[name])
            else:
                self._node.health.alerts.end(name)

    def _two_nodes(self) -> str:
        node, cluster = self._node, self._node.metadata.cluster
        machines = {
            cluster.machine_of(node_id)
            for node_id, record in cluster.nodes.items()
            if record.state != "decommissioned" and record.role != "replica"
        }
        if len(machines) != 2 or node.cluster.leader_of_group(METADATA_GROUP) != node.node_id:
            return ""
        return "the cluster has two nodes, so the loss of one can stop it and lose rows"

    def _not_shared(self) -> str:
        node_id, cluster = self._node.node_id, self._node.metadata.cluster
        location = cluster.setting("backup_location") or ""
        is_alone = all(cluster.machine_of(each) == node_id for each in cluster.nodes)
        if "://" in location or is_alone or cluster.machine_of(node_id) != node_id:
            return ""
        known = KnownRepository.decode(cluster.setting(BACKUP_REPOSITORY) or "", location)
        if not known.id or (node_id in cluster.nodes and cluster.nodes[node_id].role == "replica"):
            return ""
        has_found, self._has_found = self._has_found, False
        if not self._is_reading:
            # A network mount can hang, and must hold up neither the loop nor the node's exit.
            threading.Thread(target=self._read, args=(known, Path(location)), daemon=True).start()
        return "" if has_found else f"node {node_id} does not see the backups in {location}"

    def _read(self, known: KnownRepository, folder: Path) -> None:
        self._is_reading = True
        self._has_found = known.is_in(folder)
        self._is_reading = False
