"""Gateway transactions: statements that nodes other than the coordinator run by themselves.

Under central coordination one node coordinates, because it has the locks on tables and names. Most
statements need none of those: they change rows by their keys while no DDL is running. Such a
statement can run at its client's node, which asks the groups' leaders itself. It is a *gateway
transaction*. The coordinator gives it a timestamp, which is its name and its snapshot, and thereby
promises that no definition is changing and that no table is locked against writers.

Before that promise ends, the coordinator *blocks* all gateway transactions that it has admitted.
Each group's leader then refuses every name up to a fresh timestamp, and waits for those that are
committing. No gateway transaction is admitted until the reason is gone, and statements run at the
coordinator meanwhile. They also do so whenever a gateway transaction meets an obstacle: a lock that
is not free soon, a second group to write, or a change of leader. It has had no effect then.

The reasons to block are DDL, from a transaction's first DDL statement to its end; a table lock that
conflicts with writers; and a move of vshards, whose writes the coordinator has to know.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster import features
from nodedb.kv.requests import request as r
from nodedb.txn.groups.concurrent import gather
from nodedb.txn.groups.coordinator import REQUEST_SECONDS
from nodedb.txn.groups.refusals import refusal_error

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Sequence

    from nodedb.txn.groups.coordinator import Coordinator


class GatewayTransactions:
    """Whether gateway transactions are admitted. Only the coordinator's instance matters."""

    def __init__(
        self,
        coordinator: Coordinator,
        groups: Callable[[], Sequence[int]],
        cluster_version: Callable[[], int],
    ) -> None:
        self._coordinator = coordinator
        self._groups = groups
        self._cluster_version = cluster_version
        self._reasons: set[Hashable] = set()
        self._are_blocked = False
        """The leaders refuse every gateway transaction that was admitted so far."""

    @property
    def are_welcome(self) -> bool:
        """Tell whether a statement that begins now may write as a gateway transaction."""
        return not self._reasons and self._are_known

    @property
    def _are_known(self) -> bool:
        return features.GATEWAY_TRANSACTIONS.is_active(self._cluster_version())

    def begin_leader_term(self) -> None:
        """Note that another coordinator may have let gateway transactions in."""
        self._are_blocked = False

    async def block(self, reason: Hashable) -> None:
        """Admit no gateway transaction until ``readmit``, and stop those already admitted.

        Raises CannotConnectNow (57P03) when a group cannot be asked.
        """
        self._reasons.add(reason)
        if self._are_blocked or not self._are_known:
            return
        coordinator = self._coordinator
        request = r.Bar(await coordinator.timestamp(REQUEST_SECONDS))
        ask = coordinator.until_served
        answers = await gather([ask(g, request, REQUEST_SECONDS) for g in self._groups()])
        for answer, _ in answers:
            if isinstance(answer, r.Refused):
                raise refusal_error(answer)
        self._are_blocked = reason in self._reasons

    def readmit(self, reason: Hashable) -> None:
        """Let gateway transactions in again, if this was the last reason not to."""
        if reason in self._reasons:
            self._reasons.discard(reason)
            self._are_blocked = self._are_blocked and bool(self._reasons)
