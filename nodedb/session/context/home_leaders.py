"""Which processes lead the homes and tenants, as a hint for where statements should run."""

from __future__ import annotations

from collections import Counter
from itertools import islice
from typing import TYPE_CHECKING, Final, Protocol

from cluster.ids import VSHARD_COUNT
from sql.catalog.descriptor import Schema, Table
from sql.catalog.groups import HASHED_TABLES

if TYPE_CHECKING:
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.runtime.clock import Clock
    from nodedb.txn.buffer.write_buffer import WriteBuffer
    from nodedb.txn.home_requests import HomeRequests
    from nodedb.txn.sharding.router import Router

AVOIDED_SECONDS: Final = 2.0
"""For this long nothing is forwarded to a process that was lost, or has refused."""
LINKS_MAX: Final = 768
"""The most sessions that are forwarded to one process. Raft snapshots need streams too."""
_WRITES_SEEN: Final = 8


class Members(Protocol):
    """What this process knows about the others."""

    def leader_of(self, group_id: int) -> int:
        """Return the node id of a group's leader, or 0 if none is known."""

    def address_of(self, node_id: int) -> str | None:
        """Return a member's rpc address."""

    def is_alive(self, node_id: int) -> bool:
        """Tell whether the failure detector has no doubt about a member."""


class HomeLeaders:
    """What the sessions of one process share to reach their upstreams. No call sends a message."""

    def __init__(
        self,
        node_id: int,
        metadata: MetadataState,
        members: Members,
        requests: HomeRequests,
        clock: Clock,
        router: Router,
    ) -> None:
        self.members = members
        self.requests = requests
        self.claims = router.claims
        self.routing = router.routing
        self.journal_bytes = 0
        self.recovered_count = 0
        """Blocks that have lost their upstream, and have run again."""
        self.unrecovered_counts: Counter[str] = Counter()
        """Those that have failed instead, by the reason."""
        self.sent_count = 0
        """Batches of this process's clients that upstreams have answered."""
        self.lost_count = 0
        """Batches whose upstream has refused them, or was lost before it answered."""
        self.link_counts: Counter[int] = Counter()
        """By node id, the sessions that have an upstream there."""
        self._node_id = node_id
        self._metadata = metadata
        self._leader_of = members.leader_of
        self._clock = clock
        self._avoided: dict[int, float] = {}
        self._known: tuple[object, object] = None, None
        self._groups: dict[int, set[int]] = {}
        """By database, the groups that have its homes."""
        self._with_tenants: set[int] = set()
        """The databases that have a table with ``distribute_by``."""

    def has_remote(self, database_id: int) -> bool:
        """Tell whether another process leads any home or tenant of a database."""
        cluster = self._metadata.cluster
        if self._known[0] is not cluster.homes or self._known[1] is not self._metadata.catalog:
            self._look_again()
        for group_id in self._groups.get(database_id, ()):
            if self._leader_of(group_id) != self._node_id:
                return True
        if database_id in self._with_tenants:
            for each in cluster.vshards:
                if self._leader_of(each.group_id) != self._node_id:
                    return True
        return False

    def has_tenants(self, database_id: int) -> bool:
        """Tell whether a database has a table with ``distribute_by``."""
        if self._known[1] is not self._metadata.catalog:
            self._look_again()
        return database_id in self._with_tenants

    def _look_again(self) -> None:
        homes, catalog = self._metadata.cluster.homes, self._metadata.catalog

        def database_of(owner_id: int) -> int:
            owner = catalog.get(owner_id)
            return owner.database_id if isinstance(owner, Schema) else owner_id

        self._known, self._groups = (homes, catalog), {}
        for home in homes:
            self._groups.setdefault(database_of(home.owner_id), set()).add(home.group_id)
        hashed = catalog.members(HASHED_TABLES, Table)
        self._with_tenants = {database_of(t.schema_id) for t in hashed if t.distribute_by}

    def home_of(self, database_id: int) -> int:
        """Return the vshard of a database's own home, or 0 if it has none."""
        return self._metadata.cluster.home_of(database_id)

    def leader_of(self, vshard: int) -> int:
        """Return the node id of a vshard's leader, or 0 if none is known."""
        return self._leader_of(self._metadata.cluster.group_of_vshard(vshard))

    def upstream_of(self, vshard: int) -> int:
        """Return the node id of the process for a vshard's statements; 0: this one."""
        node_id = self.leader_of(vshard)
        if node_id in (0, self._node_id) or not self.members.is_alive(node_id):
            return 0
        if node_id in self._avoided:
            if self._clock.monotonic() < self._avoided[node_id]:
                return 0
            del self._avoided[node_id]
        return node_id

    def stand_in_for(self, vshard: int, try_count: int) -> int:
        """Return another process to run a lost block, a different one with each try; 0: none.

        Any process will do. The leader is the cheapest, and one that has just failed the worst.
        """
        now, leader_id = self._clock.monotonic(), self.leader_of(vshard)
        others = {each.node_id for each in self._metadata.cluster.live_epochs.values()}
        ranked = sorted(
            others - {self._node_id},
            key=lambda each: (
                self._avoided.get(each, 0.0) > now or not self.members.is_alive(each),
                self._avoided.get(each, 0.0) if try_count else each != leader_id,
                each,
            ),
        )
        return ranked[0] if ranked else 0

    def slot_beside(self, buffer: WriteBuffer, database_id: int) -> int | None:
        """Return a vshard that a transaction has written, if possible one that is led here."""
        if not self.has_tenants(database_id) or not isinstance(buffer.writes, dict):
            return None
        written = (write[2] for write in islice(buffer.writes.values(), _WRITES_SEEN))
        lasting = [vshard for vshard in written if self.may_have_slots(vshard, database_id)]
        for vshard in lasting:
            if self.leader_of(vshard) == self._node_id:
                return vshard
        return lasting[0] if lasting else None

    def may_have_slots(self, vshard: int, database_id: int) -> bool:
        """Tell whether a vshard is known here, and is no home that a block could drop."""
        return vshard < VSHARD_COUNT or vshard == self.home_of(database_id)

    def avoid(self, node_id: int) -> None:
        """Forward nothing new to a process for a while."""
        self._avoided[node_id] = self._clock.monotonic() + AVOIDED_SECONDS
