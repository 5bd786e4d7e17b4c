"""Which processes lead the homes, as a hint for where sessions should run their statements."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final, Protocol

from sql.catalog.descriptor import Schema

if TYPE_CHECKING:
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.runtime.clock import Clock
    from nodedb.txn.home_requests import HomeRequests

AVOIDED_SECONDS: Final = 2.0
"""For this long nothing is forwarded to a process that was lost, or has refused."""
LINKS_MAX: Final = 768
"""The most sessions that are forwarded to one process. Raft snapshots need streams too."""


class Members(Protocol):
    """What this process knows about the others."""

    def leader_of(self, group_id: int) -> int:
        """Return the node id of a group's leader, or 0 if none is known."""

    def address_of(self, node_id: int) -> str | None:
        """Return a member's rpc address."""

    def is_alive(self, node_id: int) -> bool:
        """Tell whether the failure detector has no doubt about a member."""


class HomeLeaders:
    """What the sessions of one process share to reach their executors. No call sends a message."""

    def __init__(
        self,
        node_id: int,
        metadata: MetadataState,
        members: Members,
        requests: HomeRequests,
        clock: Clock,
    ) -> None:
        self.members = members
        self.requests = requests
        self.sent_count = 0
        """Batches of this process's clients that executors have answered."""
        self.lost_count = 0
        """Batches whose executor has refused them, or was lost before it answered."""
        self.link_counts: Counter[int] = Counter()
        """By node id, the sessions that have an executor there."""
        self._node_id = node_id
        self._metadata = metadata
        self._leader_of = members.leader_of
        self._clock = clock
        self._avoided: dict[int, float] = {}
        self._known: tuple[object, object] = None, None
        self._groups: dict[int, set[int]] = {}
        """By database, the groups that have its homes."""

    def has_remote(self, database_id: int) -> bool:
        """Tell whether another process leads any home of a database."""
        homes, catalog = self._metadata.cluster.homes, self._metadata.catalog
        if not homes:
            return False
        if self._known[0] is not homes or self._known[1] is not catalog:
            self._known, self._groups = (homes, catalog), {}
            for home in homes:
                owner = catalog.get(home.owner_id)
                its_database = owner.database_id if isinstance(owner, Schema) else home.owner_id
                self._groups.setdefault(its_database, set()).add(home.group_id)
        for group_id in self._groups.get(database_id, ()):
            if self._leader_of(group_id) != self._node_id:
                return True
        return False

    def home_of(self, database_id: int) -> int:
        """Return the vshard of a database's own home, or 0 if it has none."""
        return self._metadata.cluster.home_of(database_id)

    def leader_of(self, home: int) -> int:
        """Return the node id of a home's leader, or 0 if none is known."""
        return self._leader_of(self._metadata.cluster.group_of_vshard(home))

    def executor_of(self, home: int) -> int:
        """Return the node id of the process that should run a home's statements; 0: this one."""
        node_id = self.leader_of(home)
        if node_id in (0, self._node_id) or not self.members.is_alive(node_id):
            return 0
        if node_id in self._avoided:
            if self._clock.monotonic() < self._avoided[node_id]:
                return 0
            del self._avoided[node_id]
        return node_id

    def avoid(self, node_id: int) -> None:
        """Forward nothing new to a process for a while."""
        self._avoided[node_id] = self._clock.monotonic() + AVOIDED_SECONDS
