"""The commit of DDL under distributed coordination (PROTOCOL rules 55, 77).

The transaction prepares its rows, takes the global lock ``CATALOG_COMMIT``, and then takes its
timestamp. The decision is an entry of the metadata group, which names the coordinator's epoch and
the previous catalog change, and is refused if either is outdated. Once all live processes have
applied that entry, the rows are made visible and the client is answered. A change of the
session's own temporary relations does not wait for the other processes, since none can use them.

So a snapshot that is taken under a shared ``CATALOG_COMMIT`` has rows and catalog of one moment.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import CatalogChangeAt, ForgetDecisions, NotifyingChange
from nodedb.runtime.errors import LeaderChanged
from nodedb.txn.global_locks.ddl_requests import propose_by_leader
from nodedb.txn.global_locks.message import CATALOG_COMMIT, COMMIT_MODE
from nodedb.txn.groups.coordinator import REQUEST_SECONDS
from nodedb.txn.liveness.calls import started
from sql.errors import DiskFull, SqlError, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.metadata.state import ClusterState
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.groups.coordinator import Coordinator
    from nodedb.txn.liveness.process import Liveness
    from nodedb.txn.participants import Participants
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.transaction import Transaction

DECISION_SECONDS: Final = 10.0
TIMESTAMPS_MAX: Final = 200
FINISHED_MAX: Final = 16
"""How many decisions of one process are forgotten together."""


class OrderedChanges:
    """The catalog changes of one process. ``catch_up`` returns a fresh timestamp for a change."""

    def __init__(
        self,
        running: RunningTransactions,
        coordinator: Coordinator,
        liveness: Liveness,
        cluster: Callable[[], ClusterState],
        catch_up: Callable[[Interrupts], Awaitable[int]],
    ) -> None:
        self.deciding: set[int] = set()
        """Transactions with rows, from their first prepare to their decision."""
        self._running = running
        self._coordinator = coordinator
        self._liveness = liveness
        self._cluster = cluster
        self._catch_up = catch_up
        self._finished: list[int] = []
        self._stop_waiting: Callable[[], None] | None = None
        # Late, so that the lock client has begun the new epoch when the change goes on.
        liveness.when_started(lambda: liveness.on_begin.append(self._on_new_epoch))

    def _on_new_epoch(self) -> None:
        """Make a change of the last epoch look up its outcome before a newer change hides it."""
        if self._stop_waiting is not None:
            self._stop_waiting()

    async def commit(
        self,
        transaction: Transaction,
        participants: Participants | None,
        make: Callable[[], bytes | None],
    ) -> int:
        """Commit the change that ``make`` encodes, with the participants' rows. Returns its index.

        After 40003 the groups ask the metadata leader. After any other error nothing has happened.
        """
        if participants is None:
            index, _ = await self._decide(
                transaction, make, CatalogChangeAt(b"", transaction.epoch)
            )
            await self._publish(transaction, index)
            return index
        began_index, is_prepared = self._cluster().applied_index, False
        self.deciding.add(participants.id)
        try:
            bound = await participants.prepare_unnumbered(METADATA_GROUP)
            is_prepared = True
            transaction.check_cancel()
            draft = CatalogChangeAt(
                b"", transaction.epoch, participants.id, bound, prepared_index=began_index
            )
            index, timestamp = await self._decide(transaction, make, draft)
        except SqlError as error:
            if is_prepared and not isinstance(error, StatementCompletionUnknown):
                self._coordinator.later(self._finish(participants, 0))
            raise
        finally:
            self.deciding.discard(participants.id)
        await self._publish(transaction, index)
        await participants.conclude(self._finish(participants, timestamp))
        return index

    async def _decide(
        self, transaction: Transaction, make: Callable[[], bytes | None], draft: CatalogChangeAt
    ) -> tuple[int, int]:
        """Return the change's index and its rows' timestamp, which is above the draft's."""
        locks, node_id = self._running.table_locks, self._liveness.node_id
        await locks.take(transaction, CATALOG_COMMIT, COMMIT_MODE)
        try:
            while True:
                fresh = await self._timestamp_above(draft.commit_timestamp, transaction)
                self._running.check_epoch(transaction)
                base_index, payload = self._cluster().catalog_order.index, make()
                assert payload is not None, "there was something to change a moment ago"
                command = replace(draft, payload=payload, node_id=node_id, base_index=base_index)
                if draft.transaction_id:
                    command = replace(command, commit_timestamp=fresh)
                ticket = transaction.ticket.logged_number() if transaction.ticket else 0
                entry = NotifyingChange(command, ticket, fresh) if ticket else command
                if index := await self._propose(entry):
                    transaction.commit_timestamp = fresh
                    return index, command.commit_timestamp
                if self._cluster().catalog_order.index == base_index:
                    raise LeaderChanged  # Its epoch has ended, or a group has aborted it.
        finally:
            locks.release(transaction, CATALOG_COMMIT, COMMIT_MODE)

    async def _timestamp_above(self, bound: int, transaction: Transaction) -> int:
        """Take a fresh timestamp. After the loss of an oracle, a bound may be ahead of it."""
        for _ in range(TIMESTAMPS_MAX):
            fresh = await self._catch_up(transaction.interrupts)
            if transaction.record is not None:
                count = transaction.record.timestamp_count
                fresh = await self._coordinator.timestamp(REQUEST_SECONDS, count)
            if fresh > bound:
                return fresh
            await self._coordinator.pause(DECISION_SECONDS / TIMESTAMPS_MAX)
        raise LeaderChanged

    async def _propose(self, entry: CatalogChangeAt | NotifyingChange) -> int:
        """Return the index at which a command took effect, 0 if it never will."""
        liveness, is_ordered = self._liveness, True
        command = entry.change if isinstance(entry, NotifyingChange) else entry
        proposed = started(propose_by_leader(liveness, entry))

        def stop_waiting() -> None:
            proposed.set_error(_outcome_unknown())

        timer = self._running.timers.later(DECISION_SECONDS, stop_waiting)
        self._stop_waiting = stop_waiting
        try:
            await proposed
        except DiskFull:
            raise
        except SqlError:
            is_ordered = False
        finally:
            timer.cancel()
            self._stop_waiting = None
        index = self._cluster().catalog_order.last_of(command.node_id)
        if index > command.base_index:
            return index
        if is_ordered or liveness.has_ended(command.fence):
            return 0
        # It may yet take effect, so its locks must stay until the log says that it cannot.
        if liveness.epoch == command.fence:
            liveness.give_up()
        raise _outcome_unknown()

    async def _publish(self, transaction: Transaction, index: int) -> None:
        if transaction.is_ddl_private:
            return
        try:
            await self._liveness.all_applied(index)
        except SqlError as error:
            raise _outcome_unknown() from error

    async def _finish(self, participants: Participants, outcome: int) -> None:
        if await participants.finish(outcome) and outcome:
            self._finished.append(participants.id)
        if len(self._finished) >= FINISHED_MAX:
            command, self._finished = ForgetDecisions(tuple(sorted(self._finished))), []
            self._coordinator.later(propose_by_leader(self._liveness, command))


def _outcome_unknown() -> StatementCompletionUnknown:
    return StatementCompletionUnknown(
        "could not determine whether the transaction was committed",
        detail="The leader of the metadata group was lost before it answered.",
        hint="Look for its effects before running it again.",
    )
