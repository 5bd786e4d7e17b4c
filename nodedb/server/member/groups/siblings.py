"""The other processes of this node, as the owners of the groups that this one may read."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from nodedb.kv.leader.group_requests import GroupRequests
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.requests.request import OnAnswer
    from nodedb.kv.requests.tail_requests import AskTail
    from nodedb.server.member.member import ClusterMember
    from nodedb.storage.sharing.foreign_file import ForeignFile
    from nodedb.storage.sharing.shared_file import SharedFile


class DataFiles(Protocol):
    """This process's access to the data files of its node (``nodedb.server.node.data``)."""

    @property
    def shared_file(self) -> SharedFile | None:
        """Its own; None if its engine has no file."""

    def open_foreign(self, folder: str) -> ForeignFile:
        """Open another's. Raises StorageError."""


class Siblings:
    """Implements ``nodedb.txn.snapshots.readers.Owners``."""

    def __init__(
        self, member: ClusterMember, metadata: MetadataState, calls: GroupRequests
    ) -> None:
        self._member = member
        self._metadata = metadata
        self._calls = calls

    def owner_of(self, group_id: int) -> int:
        """Return the one that has a replica of a group, or 0. A node has at most one for long."""
        configuration = self._member.directory.configuration_of(group_id)
        members = *configuration.voters, *configuration.learners
        return next(filter(self._is_sibling, members), 0)

    def _is_sibling(self, node_id: int) -> bool:
        cluster, own_id = self._metadata.cluster, self._member.node_id
        return node_id != own_id and cluster.machine_of(node_id) == cluster.machine_of(own_id)

    def send_to(self, node_id: int, request: AskTail, on_answer: OnAnswer) -> None:
        """Ask one of them once."""
        self._calls.send_to(node_id, request, on_answer)
