"""Telling the data groups the outcome of transactions that the metadata log decides."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.metadata.command import AbortChange
from nodedb.kv.leader.group_requests import GroupRequests, begin_answer
from nodedb.kv.requests import request as r
from nodedb.runtime.supervised import run_once
from nodedb.txn.global_locks.ddl_requests import IsDeciding, ask_everybody, propose_by_leader
from sql.errors import SqlError

if TYPE_CHECKING:
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.server.member.member import ClusterMember
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.sharding.router import Router

FINISH_SECONDS: Final = 60.0


class DecidedChanges:
    """Answers groups that ask for an outcome, and finishes orphaned decisions (rule 20).

    The metadata leader finishes those that its predecessor or a fenced process left behind.
    """

    def __init__(
        self,
        member: ClusterMember,
        transactions: TransactionManager,
        metadata: MetadataState,
        router: Router,
    ) -> None:
        self._member = member
        self._transactions = transactions
        self._metadata = metadata
        self._router = router

    def attach(self, requests: GroupRequests) -> None:
        """Start; called when keys begin to be routed."""
        self._member.leadership.on_begin.append(self._finish_changes)
        self._member.liveness.on_fenced.append(lambda _node_id, _epoch: self._finish_changes())
        requests.serve(r.Status, lambda request, _epoch: begin_answer(self.status(request)))

    async def status(self, request: r.Status) -> r.Answer:
        """Tell a group whether a transaction committed, aborted or is still undecided."""
        if not self._member.leadership.may_serve:
            return r.Refused(r.NOT_SERVED)
        decisions = self._metadata.cluster.decisions
        outcome = self._router.decisions.outcome_of_change(request.transaction_id, decisions)
        if outcome == r.UNDECIDED:
            return r.Ended(outcome)
        try:
            return r.Ended(await self._settle(request.transaction_id))
        except SqlError as error:
            return r.Refused(r.NOT_SERVED, detail=error.message)

    async def _settle(self, transaction_id: int) -> int:
        """Return a transaction's outcome; abort it if no process is deciding it.

        See PROTOCOL rule 77.
        """
        if transaction_id not in self._metadata.cluster.decisions:
            liveness = self._member.liveness
            if any(await ask_everybody(liveness, IsDeciding(transaction_id), bool)):
                return r.UNDECIDED
            await propose_by_leader(liveness, AbortChange(transaction_id))
        outcome = self._metadata.cluster.decisions.get(transaction_id, 0)
        if outcome:
            await self._await_definitions()
        return outcome

    async def _await_definitions(self) -> None:
        """Wait until all live processes have the catalog that the committed rows depend on."""
        await self._member.liveness.all_applied(self._metadata.cluster.catalog_order.index)

    def _finish_changes(self) -> None:
        """Tell all groups the outcomes of the decisions that the metadata group still records."""
        if self._metadata.cluster.decisions and self._transactions.leader_term:
            work = self._finish_all(dict(self._metadata.cluster.decisions))
            run_once(self._transactions.timers, "decided changes", work, (SqlError, r.Unanswered))

    async def _finish_all(self, decisions: dict[int, int]) -> None:
        ask = self._router.coordinator.until_served
        await self._await_definitions()
        confirmed = []
        for transaction_id, timestamp in decisions.items():
            request = r.Finish(transaction_id, timestamp)
            answers = [await ask(g, request, FINISH_SECONDS) for g in self._router.routing.groups]
            # Keep the decision until all groups confirm it. Otherwise a group that asks later would
            # be told that the transaction did not commit.
            if all(answer == r.Ended(timestamp) for answer, _ in answers):
                confirmed.append(transaction_id)
        if confirmed:
            self._transactions.forget_decisions(confirmed)
