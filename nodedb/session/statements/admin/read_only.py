"""``ALTER CLUSTER SET read_only`` and ``ALTER NODE n SET read_only``: clients may only read.

To its clients such a node is what PostgreSQL's hot standby is: ``in_hot_standby`` and
``transaction_read_only`` are on, writes fail with 25006, and drivers that look for a server that
takes writes try the next one. Clients of other nodes, and the node's own work, are not concerned.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.metadata.settings import value_of
from nodedb.runtime.supervised import SupervisedTask

if TYPE_CHECKING:
    from nodedb.session.context.context import NodeContext

STANDBY: Final = "in_hot_standby"
REPEAT_SECONDS: Final = 1.0


class ReadOnlySetting:
    """Follows the setting for the sessions of one node."""

    def __init__(self, node: NodeContext) -> None:
        self._node = node
        self._is_on = False
        self._telling = SupervisedTask(node.timers, "read-only mode", self._tell_sessions)
        node.metadata.on_cluster_change.append(lambda _: self._follow())
        self._follow()

    @property
    def defaults(self) -> dict[str, str]:
        """What a session begins with."""
        return {STANDBY: "on"} if self._is_on else {}

    def _follow(self) -> None:
        cluster = self._node.metadata.cluster
        is_on = bool(value_of("read_only", cluster.setting("read_only", self._node.node_id)))
        if is_on != self._is_on:
            self._is_on = is_on
            self._telling.run_now()

    def _tell_sessions(self) -> None:
        """Tell all sessions, twice: a forwarded session may hand back the old state."""
        wanted = "on" if self._is_on else "off"
        told = False
        for session in self._node.sessions.local.values():
            if session.settings.get(STANDBY) != wanted:
                session.settings.set_default(STANDBY, wanted)
                told = True
        if told or self._is_on:
            self._telling.schedule(REPEAT_SECONDS)
