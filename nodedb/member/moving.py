"""When the metadata leader moves vshards, and which ones next."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.member.background import heard
from nodedb.txn.relocation import next_step
from nodedb.waiter import Runner

if TYPE_CHECKING:
    from nodedb.catalog.metadata import MetadataState
    from nodedb.kv.group import DataGroup
    from nodedb.member.member import ClusterMember
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.router import Router

MOVE_PAUSE_SECONDS: Final = 0.5
"""From the beginning of one step of moving vshards to that of the next."""


class VshardMover:
    """Takes one step at a time."""

    def __init__(
        self,
        member: ClusterMember,
        transactions: TransactionManager,
        metadata: MetadataState,
        router: Router,
        groups: dict[int, DataGroup],
    ) -> None:
        self._member = member
        self._transactions = transactions
        self._metadata = metadata
        self._replicator = transactions.replicator
        self._router = router
        self._groups = groups
        self._is_moving = False
        self._move_at = 0.0
        """When vshards are moved next."""

    def attach(self) -> None:
        """Begin: there are several groups."""

    def tick(self) -> None:
        """Move what is wanted elsewhere."""
        if self._metadata.cluster.wanted and not self._is_moving:
            self._move_vshards()

    def _move_vshards(self) -> None:
        """Take the next step towards where vshards are wanted (``nodedb.txn.relocation``)."""
        now = self._replicator.now
        if now() < self._move_at or not self._member.leadership.may_serve:
            return
        relocation = self._router.relocation
        wanted, replicas = self._metadata.cluster.wanted, self._replicator.replicas
        # One that was founded a moment ago may have no leader yet.
        led = {g for g in wanted.values() if g in replicas and replicas[g].core.leader_id}
        found = next_step(
            {vshard: group_id for vshard, group_id in wanted.items() if group_id in led},
            self._router.routing.group_at,
            lambda group_id, vshard: self._groups[group_id].vshard_bytes[vshard],
        )
        if found is None:
            return
        self._is_moving = True
        self._move_at = now() + MOVE_PAUSE_SECONDS

        def ended(error: BaseException | None) -> None:
            self._is_moving = False
            if error is not None:
                relocation.refusal = str(error)
            heard(error)

        Runner(relocation.move(*found), ended).step()
