"""Which forwarded requests have committed, and which are committing (PROTOCOL rule 17).

With one data group a request's log entry records its answer (``completions``), and with several a
system row does (``request_rows``). A gateway may repeat a request across a change of the kind of
coordination, so a search looks in both places.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.metadata.oracle import pack_timestamp
from nodedb.runtime.errors import DamagedValue
from nodedb.server.older_clusters.requests import request_rows
from nodedb.server.older_clusters.requests.completions import KEPT_MS, CompletionTable
from nodedb.server.older_clusters.requests.recall import recall
from nodedb.txn.snapshots.timestamps import leader_has_changed

if TYPE_CHECKING:
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.transaction import Transaction


class RequestRecords:
    """One process's knowledge of the requests that gateways may send again."""

    def __init__(self, manager: TransactionManager) -> None:
        self._manager = manager
        self._group = manager.group
        self.table = self._group.completions = CompletionTable()
        self.table.reset(self._group.last_timestamp)
        self._under_way: set[tuple[int, int]] = set()
        """The requests whose commit was begun in this leader term, until they are recorded."""

    def forget_ended(self) -> None:
        """Keep only the commits that are still in flight, because a new epoch begins."""
        committing = (each.completion for each in self._manager.running() if not each.is_active)
        self._under_way = {completion.name for completion in committing if completion is not None}

    def begin_commit(self, transaction: Transaction) -> None:
        """Refuse (40001) a request that has committed already, or is committing."""
        if transaction.completion is None:
            return
        name = transaction.completion.name
        if name in self._under_way or self._answer(*name) is not None:
            transaction.completion = None  # The name belongs to the other attempt.
            raise leader_has_changed()
        self._under_way.add(name)

    def end(self, transaction: Transaction) -> None:
        """Forget a request's commit. One of unknown outcome may yet take effect in this term."""
        if transaction.completion is not None and not transaction.is_unknown:
            self._under_way.discard(transaction.completion.name)

    def is_under_way(self, origin: int, number: int) -> bool:
        """Tell whether a request's commit was begun here, and may take effect any time."""
        return (origin, number) in self._under_way

    async def settle(self) -> None:
        """Wait for the rows that the last coordinator may have written a moment ago. Raises 40001.

        A coordinator itself need not wait, because it has fenced its predecessor.
        """
        if self._manager.coordination.is_distributed:
            await self._manager.settle(*request_rows.KEYS)

    def find(self, origin: int, number: int, since: int) -> bytes | None:
        """Return the recorded answer of a request that has committed, or None if it has not.

        Returns b"" if the answer was too long to keep or the outcome is unknown. ``since`` is a
        timestamp from before the request.
        """
        try:
            answer = self._answer(origin, number)
        except DamagedValue:
            return b""  # Any error but 40003 would say that it has not committed.
        if answer is not None or self._covers(since):
            return answer
        replica = self._manager.replicator.replicas[self._group.group_id]
        recall(self.table, replica.log, replica.applied_index, since)
        answer = self._answer(origin, number)
        return answer if answer is not None or self._covers(since) else b""

    def _answer(self, origin: int, number: int) -> bytes | None:
        answer = self.table.find(origin, number)
        if answer is not None or self._manager.coordination.has_one_log:
            return answer
        return request_rows.find(self._group, origin, number)

    def _covers(self, since: int) -> bool:
        """Tell whether a request that can only have committed above ``since`` would be known."""
        group = self._group
        if self._manager.coordination.has_one_log:
            return self.table.covers(since)
        # Until the first distributed commit, the table alone has the answers of a single group.
        is_earlier = not group.records.is_used or since < group.records.used_since
        if is_earlier and not self.table.covers(since):
            return False
        return since > group.last_timestamp - pack_timestamp(KEPT_MS)
