"""Gateway transactions: statements that nodes other than the coordinator run by themselves.

One node coordinates the transactions of a cluster with several data groups, for it has the locks of
tables and names. Most statements need none of that: they change rows by their keys, while nobody
changes their tables. Such a statement can run at the node whose client has sent it, which asks the
groups' leaders itself. It is a *gateway transaction*: the coordinator gives it a timestamp, which
is its name and its snapshot, and with that says that definitions are settled and no table is locked
against writers.

Before that ceases to be so, all gateway transactions that were let in are *barred*: each group's
leader refuses whoever has a name up to a timestamp of now, and waits for those that are committing
(``nodedb.kv.leader.coordinated_group``). Nobody is let in until the reason is gone; statements then
run at the coordinator, as they do whenever a gateway transaction finds something in its way: a lock
that is not free soon, a second group to write, a leader that has changed. Nothing of it has
happened then.

Reasons to bar them: changes of definitions, from the first DDL statement of a transaction to its
end; tables locked in a mode that writers conflict with; vshards that are being moved, whose writes
have to be known.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv import request as r
from nodedb.txn.distributed import REQUEST_SECONDS, gather, refusal_error

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Sequence

    from nodedb.txn.distributed import Coordinator

GATEWAY_TRANSACTIONS_VERSION: Final = 3
"""The cluster version from which on all leaders know gateway transactions."""


class GatewayTransactions:
    """Whether the coordinator lets gateway transactions in. Means something only where that is."""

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
        """No gateway transaction that was ever let in can do anything any more."""

    @property
    def are_welcome(self) -> bool:
        """Tell whether a statement that begins now may write as a gateway transaction."""
        return not self._reasons and self._are_known

    @property
    def _are_known(self) -> bool:
        return self._cluster_version() >= GATEWAY_TRANSACTIONS_VERSION

    def begin_leader_term(self) -> None:
        """Note that another coordinator may have let gateway transactions in."""
        self._are_blocked = False

    async def block(self, reason: Hashable) -> None:
        """Keep gateway transactions out until ``readmit``; nothing more comes of those let in.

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
