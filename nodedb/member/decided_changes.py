"""Transactions that the metadata group's log decides, as the data groups learn of them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv import request as r
from nodedb.member.background import heard
from nodedb.waiter import Runner

if TYPE_CHECKING:
    from nodedb.catalog.metadata import MetadataState
    from nodedb.member.member import ClusterMember
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.router import Router

FINISH_SECONDS: Final = 60.0


class DecidedChanges:
    """A new leader finishes what its predecessor had decided (PROTOCOL rule 20)."""

    def __init__(
        self, member: ClusterMember, transactions: TransactionManager, metadata: MetadataState
    ) -> None:
        self._member = member
        self._transactions = transactions
        self._metadata = metadata
        self._replicator = transactions.replicator

    def attach(self, router: Router) -> None:
        """Begin: there are several groups."""
        self._router = router
        self._member.leadership.on_begin.append(self._finish_changes)

    async def status(self, request: r.Status) -> r.Answer:
        """Tell a group what has become of a transaction."""
        if not self._member.leadership.may_serve:
            return r.Refused(r.NOT_SERVED)
        decisions = self._metadata.cluster.decisions
        outcome = self._router.decisions.outcome_of_change(request.transaction_id, decisions)
        return r.Ended(outcome)

    def _finish_changes(self) -> None:
        """Tell all groups what earlier leaders have decided with a change of the catalog."""
        if self._metadata.cluster.decisions:
            Runner(self._finish_all(dict(self._metadata.cluster.decisions)), heard).step()

    async def _finish_all(self, decisions: dict[int, int]) -> None:
        ask = self._router.coordinator.until_served
        confirmed = []
        for transaction_id, timestamp in decisions.items():
            request = r.Finish(transaction_id, timestamp)
            answers = [await ask(g, request, FINISH_SECONDS) for g in self._router.routing.groups]
            # Forgotten too early, a group that asks would be told that it was not committed.
            if all(answer == r.Ended(timestamp) for answer, _ in answers):
                confirmed.append(transaction_id)
        if confirmed:
            self._transactions.forget_decisions(confirmed)
