"""Distributed coordination: every process coordinates the transactions of its sessions.

Snapshots, transaction names and row ids come from the oracle in batches
(``nodedb.txn.snapshots.timestamp_batches``). A row is locked only at its group's leader, and strong
table locks come from the global lock manager (``nodedb.txn.global_locks``). A process may
coordinate while it has an epoch (``nodedb.txn.liveness``), whichever process leads.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, TypeVar

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.metadata.command import AbortChange
from nodedb.kv.keys import PREFIX
from nodedb.kv.locks.table import ACCESS_SHARE
from nodedb.kv.requests import request as r
from nodedb.runtime.waiter import Interrupts, Waiter
from nodedb.txn.coordination.routed import RoutedCoordination, level_of
from nodedb.txn.global_locks.ddl_requests import IsDeciding, ask_everybody, propose_by_leader
from nodedb.txn.global_locks.message import CATALOG_COMMIT
from nodedb.txn.groups.concurrent import interruptible
from nodedb.txn.groups.confinement import UNCONFINED, Confinement
from nodedb.txn.groups.coordinator import PAUSE_SECONDS_MIN, REQUEST_SECONDS
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.groups.refusals import refusal_error, unreachable
from nodedb.txn.ids.numbering import ID_STEP
from nodedb.txn.liveness.calls import started
from nodedb.txn.participants import Level, Participants
from nodedb.txn.rows.cursors.leader_locks import LeaderLocks
from nodedb.txn.rows.cursors.routed_keys import RoutedKeys
from nodedb.txn.rows.routed_store import RoutedStore
from nodedb.txn.sharding import routed_commit
from nodedb.txn.snapshots.timestamps import leader_has_changed
from sql.errors import StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Hashable, Sequence

    from nodedb.kv.requests.journal_requests import JournalRequest
    from nodedb.txn.global_locks.ddl_requests import CatalogQuestion
    from nodedb.txn.liveness.process import Liveness
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.sharding.router import Router
    from nodedb.txn.snapshots.replica_snapshots import ReplicaSnapshots
    from nodedb.txn.snapshots.stale_reads import ClosedSource
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import Table

_READ_COMMITTED: Final = Level.READ_COMMITTED
_Answer = TypeVar("_Answer")


class DistributedCoordination(RoutedCoordination):
    """The coordination of a cluster. ``closed`` knows how far the local replicas have come."""

    is_distributed = True
    id_step = ID_STEP

    def __init__(
        self, manager: RunningTransactions, router: Router, liveness: Liveness, closed: ClosedSource
    ) -> None:
        super().__init__(manager, router)
        self._liveness = liveness
        self._closed = closed

    # Snapshots

    async def catch_up(self, interrupts: Interrupts) -> None:
        """Get a new batch of timestamps, by a synchronous call if the oracle is in this process."""
        router = self.router
        if router.batches.renew():
            return
        interrupts.round_trips += router.coordinator.distances.to_leader(METADATA_GROUP)
        deadline = router.coordinator.now() + REQUEST_SECONDS
        try:
            await interrupts.wait(router.batches.allocate().join())
        except r.Unanswered:
            # If this process has hung meanwhile, it still needs time to find the leader.
            seconds = max(deadline - router.coordinator.now(), REQUEST_SECONDS / 2)
            await interruptible(router.coordinator.timestamp(seconds), interrupts)

    async def catch_up_in(
        self,
        transaction: Transaction,
        tables: Sequence[Table],
        interrupts: Interrupts,
        within: Confinement = UNCONFINED,
    ) -> bool:
        """Take the snapshot without the oracle, if that is in another process (rule 98)."""
        router, participants = self.router, self.participants_of(transaction)
        if router.batches.renew():
            return False
        if not self._manager.checks.leads_snapshot_tables:
            tables = ()
        if participants.id and (
            timestamp := await router.snapshots.take(tables, interrupts, within)
        ):
            participants.snapshot = timestamp
            return True
        await self.catch_up(interrupts)
        return False

    def catch_up_now(
        self,
        transaction: Transaction,
        tables: Sequence[Table] | None,
        within: Confinement = UNCONFINED,
    ) -> bool | None:
        """Take the snapshot from an oracle in this process, or as the leader of the tables."""
        router, participants = self.router, self.participants_of(transaction)
        if tables == () and participants.id and (timestamp := router.snapshots.take_now(())):
            participants.snapshot = timestamp  # That costs less than even a local oracle.
            return True
        if router.batches.renew():
            return False
        if tables is None or not participants.id:
            return None
        if not self._manager.checks.leads_snapshot_tables:
            tables = ()
        if timestamp := router.snapshots.take_now(tables, within):
            participants.snapshot = timestamp
            return True
        return None

    def replica_snapshots(self) -> ReplicaSnapshots:
        """Return the router's."""
        return self.router.replica_snapshots

    def grant_count(self) -> int:
        """Return the router's."""
        return self.router.granting.count

    def local_snapshot_count(self) -> int:
        """Return how many snapshots this process has taken as the leader of a home."""
        return self.router.snapshots.count

    def fresh_timestamp(self) -> int:
        """Return the timestamp of the newest batch."""
        return self.router.batches.recent

    recent_timestamp = fresh_timestamp

    def shown_timestamp(self) -> int:
        """Return the newest timestamp that this process has heard of."""
        return self.router.coordinator.newest.value

    def take_snapshot(self, transaction: Transaction) -> int:
        """Read as of the last ``catch_up`` or ``catch_up_in``, or at the transaction's snapshot."""
        participants = self.participants_of(transaction)
        recent, last = self.router.batches.recent, participants.snapshot
        timestamp = recent if recent > last else last
        transaction.snapshot = transaction.snapshot or timestamp
        if transaction.is_snapshot:
            timestamp = transaction.snapshot
            if participants.level is _READ_COMMITTED:
                participants.level = level_of(transaction, self._manager.checks)
        participants.snapshot = timestamp
        return timestamp

    async def settle(self, start: bytes, end: bytes) -> None:
        """Wait for pending writes at the leader, and then for the local replica. Raises 57P03."""
        await self.catch_up(Interrupts())
        await self._wait_for_pending_writes(start, end)
        leaders = self.router.coordinator
        applied, _ = await leaders.until_served(FIRST_DATA_GROUP, r.AskApplied(), REQUEST_SECONDS)
        assert isinstance(applied, r.AppliedUpTo)
        deadline = leaders.now() + REQUEST_SECONDS
        replica = self._manager.replicator.replicas[FIRST_DATA_GROUP]
        while replica.applied_index < applied.index or replica.core.is_withdrawn:
            if leaders.now() > deadline:
                raise unreachable(FIRST_DATA_GROUP, "this node's replica is behind")
            await leaders.pause(PAUSE_SECONDS_MIN)

    async def catch_up_replicas(self, seconds_ago: float = 0.0) -> None:
        """Wait for closed timestamps: a follower applies a commit after its client was answered."""
        await self._closed.catch_up_to_moment(seconds_ago)

    # Rows

    def point_store(self, transaction: Transaction) -> RoutedStore:
        """Return the rows without asking the oracle, if the transaction has a name."""
        router = self.router
        if not self.participants_of(transaction).id:
            raise NotLocal
        if transaction.is_snapshot:
            if not transaction.snapshot and not router.batches.renew():
                raise NotLocal
            return self.statement_store(transaction)
        timestamp, command = router.coordinator.newest.value, transaction.buffer.command
        routed = RoutedKeys(router, transaction, timestamp, command)
        return RoutedStore(routed)

    async def fetch_row(self, key: bytes, vshard: int, interrupts: Interrupts) -> r.Payloads | None:
        """Send one request. Its answer holds unless the row's vshard has moved meanwhile."""
        routing, coordinator = self.router.routing, self.router.coordinator
        version, group_id = routing.version, routing.group_at(vshard)
        asked: Waiter[r.Answer | None] = Waiter()
        interrupts.round_trips += coordinator.distances.to_leader(group_id)
        coordinator.send(group_id, r.Get(key, vshard), asked.set_result, interrupts)
        answer = await interrupts.wait(asked)
        return answer if isinstance(answer, r.Payloads) and version == routing.version else None

    def take_rowids(self, count: int) -> int:
        """Take the row ids from the stock that came with the batches."""
        if first := self.router.batches.take_rowids(count):
            return first
        raise NotLocal

    def participants_of(self, transaction: Transaction) -> Participants:
        """Name the transaction from the stock of names.

        Its name stays 0 while the stock is empty, so that statements without rows need no oracle.
        """
        participants = transaction.participants
        if participants is None:
            router = self.router
            participants = transaction.participants = Participants(
                router.coordinator, router.batches.take_name(), _READ_COMMITTED, router.local
            )
            participants.interrupts = transaction.interrupts
        elif not (participants.id and participants.epoch):
            participants.id = self.router.batches.take_name()  # It has done nothing yet.
        participants.epoch = transaction.epoch
        return participants

    def check_name(self, transaction: Transaction) -> None:
        """Refuse a transaction whose name is still 0."""
        if not self.participants_of(transaction).id:
            raise leader_has_changed()

    # Locks

    def has_row(self, key: bytes) -> bool:
        """Return False, because this process's own lock table has no rows."""
        del key
        return False

    async def waiting_for(self, holder: int, among: set[int], interrupts: Interrupts) -> set[int]:
        """Look at the waits of all processes."""
        asked = started(self._manager.lock_waits.who_waits_for(holder))
        return among & await interrupts.wait(asked)

    def unlock_rows(self, transaction: Transaction, released: Sequence[Hashable]) -> None:
        """Release the row locks among the last entries of ``Transaction.held``."""
        if transaction.participants is not None:
            transaction.participants.give_back(released)

    def restart(self, transaction: Transaction) -> None:
        """Forget the read sets. The transaction keeps its locks at the leaders."""
        if transaction.participants is not None:
            transaction.participants.reads.clear()
            transaction.participants.is_overtaken = False

    async def confirm_locks(self, transaction: Transaction) -> None:
        """Ask the leaders whether its lock leases still hold."""
        participants = transaction.participants
        if participants is not None and participants.epoch:
            await LeaderLocks(self.router, transaction, participants).confirm()

    def let_go(self, transaction: Transaction) -> None:
        """Release the row locks at the leaders and all table locks."""
        self.router.leave(transaction)
        self._manager.table_locks.release_all(transaction)

    def end(self, transaction: Transaction) -> None:
        """Release the locks in this process, and tell the global lock server."""
        manager = self._manager
        manager.locks.release_all(transaction)
        manager.table_locks.follow(transaction)

    # Commit

    async def hold_writes(
        self, transaction: Transaction, participants: Participants, vshards: set[int] | None
    ) -> None:
        """Tell the leaders of changed keys, and pin the vshards that no lock keeps in place."""
        if transaction.buffer.moves:
            await participants.tell_moves(transaction.buffer.moves)
        if vshards is None:
            await self.router.relocation.pin_unlocked(transaction.buffer, participants)
        else:
            await self.router.relocation.pin(participants, vshards)

    async def commit_by_requests(
        self, transaction: Transaction, catalog_change: Callable[[], bytes | None] | None
    ) -> int:
        """Commit, and remember meanwhile in which tables rows change their keys."""
        changes, moves = self.router.key_changes, transaction.buffer.moves
        tables = sorted({move.key[: PREFIX.size] for move in moves})
        changes.begin(tables)
        try:
            return await routed_commit.commit_by_requests(self.router, transaction, catalog_change)
        except StatementCompletionUnknown:
            if tables:
                participants = transaction.participants
                changes.note_unknown(participants.open_until if participants else 0)
            raise
        finally:
            changes.end(tables)

    # DDL

    async def decide_ddl(
        self,
        transaction: Transaction,
        participants: Participants | None,
        catalog_change: Callable[[], bytes | None],
    ) -> int:
        """Commit the change under the global lock that orders all catalog changes."""
        ordered = self.router.decisions.ordered
        assert ordered is not None
        return await ordered.commit(transaction, participants, catalog_change)

    async def exclude_ddl(self, transaction: Transaction) -> int | None:
        """Take ``CATALOG_COMMIT`` in a shared mode."""
        await self._manager.table_locks.take(transaction, CATALOG_COMMIT, ACCESS_SHARE)
        return 0

    async def wait_for_ddl(self, transaction: Transaction, interrupts: Interrupts) -> None:
        """Catch up while no process can commit a catalog change."""
        await self.exclude_ddl(transaction)
        await self.catch_up(interrupts)
        self._manager.table_locks.release(transaction, CATALOG_COMMIT, ACCESS_SHARE)

    async def quiet_timestamp(self, transaction: Transaction, interrupts: Interrupts) -> int | None:
        """Take the timestamp while no process can commit a catalog change. Raises 40001."""
        await self.wait_for_ddl(transaction, interrupts)
        self._manager.check_epoch(transaction)
        return self.fresh_timestamp()

    async def abort_change(self, transaction_id: int) -> bool:
        """Ask all live processes, and log the abort if none is deciding (PROTOCOL rule 77)."""
        if any(await ask_everybody(self._liveness, IsDeciding(transaction_id), bool)):
            return False
        await propose_by_leader(self._liveness, AbortChange(transaction_id))
        return True

    async def all_applied(self, index: int) -> None:
        """Wait for all live processes."""
        await self._liveness.all_applied(index)

    # The change feed, and copies that follow changes

    async def feed_horizon(self, since: float, interrupts: Interrupts) -> int:
        """Ask the oracle. The leaders wait for pending writes when their journals are read."""
        del since
        await self.catch_up(interrupts)
        return self.fresh_timestamp()

    async def read_journal(self, group_id: int, request: JournalRequest) -> r.Answer | None:
        """Ask the group's leader. Raises 57P03."""
        answer, _ = await self.router.coordinator.until_served(group_id, request, REQUEST_SECONDS)
        if isinstance(answer, r.Refused):
            raise refusal_error(answer)
        return answer

    def may_use_copies(self, *, is_stale_read: bool) -> bool:
        """Refuse a stale read, because only leaders can say which rows have changed."""
        return not is_stale_read

    # The process

    async def ask_coordinators(
        self,
        question: CatalogQuestion,
        kind: type[_Answer],
        interrupts: Interrupts,
        answer_here: Callable[[], _Answer | Awaitable[_Answer]],
    ) -> list[_Answer]:
        """Ask all live processes, including this one."""
        del answer_here
        return await self._manager.table_locks.ask_everybody(question, kind, interrupts)

    async def order_coordinators(
        self,
        method: int,
        payload: bytes,
        interrupts: Interrupts,
        do_here: Callable[[], Awaitable[bytes]],
    ) -> list[bytes]:
        """Call all live processes, including this one."""
        del do_here
        answers = await interrupts.wait(started(self._liveness.ask_all(method, payload)))
        return list(answers.values())

    def shown_round_trips(self, count: int) -> int | None:
        """Return the count."""
        return count
