"""One coordinator at a time, in a cluster without lives: a new one fences the groups."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.ids import FIRST_DATA_GROUP
from nodedb.kv import request as r
from nodedb.txn.distributed import gather
from nodedb.txn.timestamps import leader_has_changed

if TYPE_CHECKING:
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.server.member.member import ClusterMember
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.router import Router

FENCE_SECONDS: Final = 10.0


class Fencing:
    """Does nothing once every process coordinates."""

    def __init__(
        self, member: ClusterMember, transactions: TransactionManager, metadata: MetadataState
    ) -> None:
        self._member = member
        self._transactions = transactions
        self._metadata = metadata
        self._fenced: dict[int, int] = {}
        """In which of this node's terms as coordinator a group has refused its predecessors."""

    def attach(self, router: Router) -> None:
        """Begin: there are several groups."""
        self._router = router
        self._member.leadership.before_begin = self._fence_first

    def is_due(self, group_id: int, leader_term: int) -> bool:
        """Tell whether a group has to be fenced before anything is taken there."""
        return not self._transactions.is_distributed and self._fenced.get(group_id, 0) < leader_term

    async def _fence_first(self, leader_term: int) -> None:
        """Fence the first group, whose log tells which requests of clients were carried out.

        Those that changed a definition are only prepared there: the metadata group has decided.
        """
        if self._transactions.is_distributed:
            return
        await self.fence(FIRST_DATA_GROUP, leader_term)
        ask = self._router.coordinator.until_served
        for transaction_id, timestamp in list(self._metadata.cluster.decisions.items()):
            await ask(FIRST_DATA_GROUP, r.Finish(transaction_id, timestamp), FENCE_SECONDS)

    async def fence_groups(self, leader_term: int) -> None:
        """Have all groups refuse what earlier coordinators may still ask for."""
        await gather(
            [self.fence(group_id, leader_term) for group_id in self._router.routing.groups]
        )

    async def fence(self, group_id: int, leader_term: int) -> None:
        """Have one group refuse them."""
        if self.is_due(group_id, leader_term):
            coordinator = self._router.coordinator
            answer, _ = await coordinator.until_served(
                group_id, r.Fence(leader_term), FENCE_SECONDS
            )
            if not isinstance(answer, r.Done):
                raise leader_has_changed()
            self._fenced[group_id] = max(leader_term, self._fenced.get(group_id, 0))
