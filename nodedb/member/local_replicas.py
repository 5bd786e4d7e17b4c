"""This process's replicas of data groups."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

from nodedb.kv.local_leader import LocalLeader

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.catalog.metadata import MetadataState
    from nodedb.kv.group import DataGroup
    from nodedb.member.member import ClusterMember
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.router import Router

_LOGGER: Final = logging.getLogger("nodedb.groups")


class LocalReplicas:
    """``open_group`` starts a replica; ``on_open`` is told of each leaseholder."""

    def __init__(
        self,
        member: ClusterMember,
        transactions: TransactionManager,
        metadata: MetadataState,
        router: Router,
        groups: dict[int, DataGroup],
        open_group: Callable[[int], DataGroup],
        on_open: Callable[[LocalLeader], None],
        make_leader: Callable[[DataGroup], LocalLeader],
    ) -> None:
        self._member = member
        self._transactions = transactions
        self._metadata = metadata
        self._replicator = transactions.replicator
        self._leaders = router.local.leaders
        self._groups = groups
        self._open_group = open_group
        self._on_open = on_open
        self._make_leader = make_leader

    def attach(self) -> None:
        """Begin: there are several groups."""
        for group in self._groups.values():
            self._lead(group)

    def tick(self) -> None:
        """Follow the metadata group."""
        if len(self._metadata.cluster.groups) > len(self._replicator.replicas):
            self._follow_groups()

    def _lead(self, group: DataGroup) -> None:
        """Be ready to lead a group."""
        leader = self._leaders[group.group_id] = self._make_leader(group)
        self._on_open(leader)

    def _follow_groups(self) -> None:
        """Open the groups that were founded since."""
        for group_id in sorted(self._metadata.cluster.groups.keys() - self._replicator.replicas):
            _LOGGER.info("group %d is new", group_id, extra={"group": group_id})
            self._lead(self._open_group(group_id))
