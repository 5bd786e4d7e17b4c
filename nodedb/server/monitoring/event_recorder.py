"""Records the cluster's events as this process learns of them. It sends no messages.

All witnesses use the same words and marks, by which ``nodedb.runtime.health.events`` knows one
event.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.metadata.settings import BY_NAME, RELOADED, SYSTEM_PREFIX

if TYPE_CHECKING:
    from cluster.metadata.data import NodeRecord
    from cluster.metadata.state import ClusterState
    from nodedb.runtime.health.events import EventSeverity
    from nodedb.session.manager import SessionManager

QUORUM_LOOKS: Final = 3
"""Without a leader at so many looks in a row, it is no election any more."""
_GONE: Final[dict[str, tuple[str, EventSeverity, str]]] = {
    "dead": ("node dead", "error", "does not answer and is taken for dead"),
    "left": ("node left", "info", "has left in order"),
}
_SHOWN_KINDS: Final = ("bool", "integer", "duration")
"""A value of free text may hold a secret."""


class ClusterEventRecorder:
    """Compares the cluster with what it was."""

    def __init__(self, node: SessionManager) -> None:
        self._node = node
        self._record = node.health.events.record
        cluster = node.metadata.cluster
        self._nodes = dict(cluster.nodes)
        self._machines = {each for each in cluster.nodes if cluster.machine_of(each) == each}
        self._settings = dict(cluster.settings)
        self._topology_version = cluster.topology_version
        self._settings_version = cluster.settings_version
        self._cluster_version = cluster.cluster_version
        self._gone: set[int] = set()
        self._terms = {group.group_id: group.term for group in node.cluster.groups()}
        self._leaderless_looks = 0
        node.metadata.on_cluster_change.append(self._follow)

    def note_own_join(self) -> None:
        """Record it here as well: those who were there before may still have been starting."""
        self._joined(self._node.metadata.cluster.nodes[self._node.node_id])

    def look(self) -> None:
        """Record which members have gone or come back, and which lead."""
        self._look_at_liveness()
        view = self._node.cluster
        for group in view.groups():
            if group.leader_id and self._terms.setdefault(group.group_id, group.term) != group.term:
                self._terms[group.group_id] = group.term
                subject = f"group {group.group_id}"
                message = f"{self._name(group.leader_id)} leads {subject} in term {group.term}"
                self._record("leader changed", message, subject=subject, mark=group.term)
        before = self._leaderless_looks
        self._leaderless_looks = 0 if view.has_quorum() else before + 1
        if self._leaderless_looks == QUORUM_LOOKS:
            self.tell("quorum lost", "reaches no leader of a group", severity="error")
        elif before >= QUORUM_LOOKS and not self._leaderless_looks:
            self.tell("quorum back", "reaches the leaders of all its groups again")

    def tell(
        self,
        kind: str,
        words: str,
        node_id: int = 0,
        *,
        severity: EventSeverity = "info",
        mark: int = 0,
    ) -> None:
        """Record an event of a member, by default this one; the words go on from its name."""
        node_id = node_id or self._node.node_id
        subject = f"node {self._node.metadata.cluster.machine_of(node_id)}"
        message = f"{self._name(node_id)} {words}"
        self._record(kind, message, subject=subject, severity=severity, mark=mark)

    def _name(self, node_id: int) -> str:
        machine_id = self._node.metadata.cluster.machine_of(node_id)
        own = f"node {machine_id}"
        return own if machine_id == node_id else f"process {node_id} of {own}"

    def _look_at_liveness(self) -> None:
        for each in self._node.cluster.nodes():
            if each.node_id == self._node.node_id or each.state == "decommissioned":
                continue
            if each.liveness in _GONE and each.node_id not in self._gone:
                self._gone.add(each.node_id)
                kind, severity, words = _GONE[each.liveness]
                self.tell(kind, words, each.node_id, severity=severity)
            elif each.liveness == "alive" and each.node_id in self._gone:
                self._gone.remove(each.node_id)
                self.tell("node back", "answers again", each.node_id)

    def _follow(self, cluster: ClusterState) -> None:
        """Look at what an entry of the metadata group has changed; most change none of this."""
        if cluster.topology_version != self._topology_version:
            self._topology_version = cluster.topology_version
            self._compare_nodes(cluster)
        if cluster.settings_version != self._settings_version:
            self._settings_version = cluster.settings_version
            self._compare_settings(cluster)
        if cluster.cluster_version != self._cluster_version:
            version = self._cluster_version = cluster.cluster_version
            message = f"the cluster version is {version}"
            self._record("cluster upgraded", message, subject="cluster", mark=version)

    def _joined(self, record: NodeRecord) -> None:
        if self._node.metadata.cluster.machine_of(record.node_id) == record.node_id:
            self._machines.add(record.node_id)
            self.tell("node joined", "has joined", record.node_id, mark=record.join_order)

    def _compare_nodes(self, cluster: ClusterState) -> None:
        before, self._nodes = self._nodes, dict(cluster.nodes)
        for node_id, record in self._nodes.items():
            if node_id not in before:
                self._joined(record)
            elif record.state != before[node_id].state and node_id in self._machines:
                words = f"is {record.state}, it was {before[node_id].state}"
                self.tell(f"node {record.state}", words, node_id, mark=record.changed_index)
        for node_id in (before.keys() - self._nodes.keys()) & self._machines:
            self._machines.remove(node_id)
            self.tell("node removed", "is no member any more", node_id, mark=node_id)

    def _compare_settings(self, cluster: ClusterState) -> None:
        before, self._settings = self._settings, dict(cluster.settings)
        for key in sorted(before.keys() | self._settings.keys()):
            (node_id, name), value = key, self._settings.get(key)
            is_system = name.startswith(SYSTEM_PREFIX) and name != RELOADED
            if value == before.get(key) or not (is_system or name in BY_NAME):
                continue
            if value is None:
                words = "was reset"
            elif not is_system and BY_NAME[name].kind in _SHOWN_KINDS:
                words = f"was set to {value}"
            else:
                words = "was set"
            scope = " by ALTER SYSTEM" if is_system else f" for node {node_id}" if node_id else ""
            shown = name.removeprefix(SYSTEM_PREFIX)
            message = f"{shown} {words}{scope}"
            self._record("setting changed", message, subject=shown, mark=cluster.settings_version)
