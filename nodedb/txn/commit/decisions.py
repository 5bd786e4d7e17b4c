"""Two-phase commits whose decision the metadata leader writes into the metadata group's log.

A vshard move commits together with a change of the routing table. Every participant prepares, and
the entry of the metadata group is the decision for all (PROTOCOL rule 55). A participant that is
not told the outcome asks here.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import (
    Command,
    encode_command,
)
from nodedb.kv.requests import request as r
from nodedb.txn.snapshots.timestamps import leader_has_changed
from sql.errors import StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.txn.groups.coordinator import Coordinator
    from nodedb.txn.participants import Participants
    from nodedb.txn.running import RunningTransactions


class Decisions:
    """One process's decisions."""

    def __init__(self, running: RunningTransactions, coordinator: Coordinator) -> None:
        self._running = running
        self._coordinator = coordinator
        self._changing: set[int] = set()
        """Transactions whose decision is under way."""
        self._decision_count = 0

    @property
    def is_changing(self) -> bool:
        """Tell whether rows may be visible whose catalog or routing change is not applied yet."""
        global_server = self._running.table_locks.global_server
        return self._decision_count > 0 or (
            global_server is not None and global_server.may_be_changing
        )

    def is_deciding(self, transaction_id: int) -> bool:
        """Tell whether this process is about to have the metadata group decide a transaction."""
        return transaction_id in self._changing

    def fresh_timestamp(self) -> int:
        """Return a timestamp above all that were handed out, by a synchronous call.

        On a node that does not coordinate, only statements without rows ask. They get the newest
        known timestamp, which is not unique. This node's own oracle must not be used: it starts
        above the window of the real one, and the groups that are led here must not learn such a
        timestamp.
        """
        if not self._running.leader_term:
            return max(self._coordinator.newest.value, self._running.group.last_timestamp)
        timestamp = self._running.allocate_timestamp()
        self._coordinator.newest.observe(timestamp)
        return timestamp

    async def decide_with(
        self, participants: Participants | None, decision: Callable[[int], Command]
    ) -> int:
        """Commit a command of the metadata group together with rows; returns its index.

        ``decision`` makes the command from the rows' commit timestamp, which is 0 without rows. It
        is called in the iteration in which the command is proposed.
        """
        self._decision_count += 1
        try:
            return await self._decide(participants, decision)
        finally:
            self._decision_count -= 1

    async def _decide(
        self, participants: Participants | None, decision: Callable[[int], Command]
    ) -> int:
        name = 0 if participants is None else participants.id
        timestamp, outcome = 0, -1
        # From the first prepare on, a group that asks must not be told that it has aborted.
        self._changing.add(name)
        try:
            if participants is not None:
                timestamp = await participants.prepare_for(METADATA_GROUP)
            outcome = 0
            command = decision(timestamp)
            index = await self._running.replicator.propose(
                METADATA_GROUP, encode_command(command), command
            )
            if self._running.outcome_of(index):
                raise leader_has_changed()
            outcome = -1  # Told below.
        except StatementCompletionUnknown:
            outcome = -1  # The next leader knows, and the groups ask it.
            raise
        finally:
            self._changing.discard(name)
            if participants is not None and outcome >= 0:
                self._coordinator.later(self._finish_change(participants, outcome))
        if participants is not None:
            await participants.conclude(self._finish_change(participants, timestamp))
        return index

    async def _finish_change(self, participants: Participants, outcome: int) -> None:
        if await participants.finish(outcome) and outcome:
            self._running.note_finished(participants.id)

    def outcome_of_change(self, transaction_id: int, decided: dict[int, int]) -> int:
        """Answer a group about a transaction whose decision is in the metadata group's log."""
        if transaction_id in decided:
            return decided[transaction_id]
        return (
            r.UNDECIDED if transaction_id in self._changing or not self._running.leader_term else 0
        )
