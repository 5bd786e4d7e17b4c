"""The rows that a statement sees: in this process's only group, or routed to many."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Final

from nodedb.kv.log_commands import FinishPrepared, LongWrites, RowWrites
from nodedb.kv.recent_writes import ReadSet
from nodedb.kv.requests import request as r
from nodedb.runtime.waiter import Interrupts, Waiter
from nodedb.txn.buffer.large_buffer import PAYLOAD
from nodedb.txn.groups.local_groups import ColdKey, NotLocal
from nodedb.txn.participants import Level
from nodedb.txn.rows.cursors.routed_keys import RoutedKeys
from nodedb.txn.rows.routed_store import RoutedStore
from nodedb.txn.rows.store import StatementStore

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.txn.checks import Checks
    from nodedb.txn.encoding.table_codec import TableCodec, Values
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.sharding.router import Router
    from nodedb.txn.transaction import Transaction

EVERY_KEY: Final = (b"", b"\xff" * 32)
"""The span that stands for a bulk commit whose keys were not recorded."""


class Rows(ABC):
    """Makes the stores through which statements read and write."""

    @abstractmethod
    def statement_store(self, transaction: Transaction) -> StatementStore:
        """Return the rows as a statement that begins now sees them, as of the last ``catch_up``.

        A transaction with one snapshot keeps that of its first statement.
        """

    @abstractmethod
    def point_store(self, transaction: Transaction) -> StatementStore:
        """Return the rows for a statement that needs only newest versions, or its old snapshot.

        This takes no timestamp (rule 11). Raises NotLocal if ``catch_up`` has to come first.
        """

    @abstractmethod
    def store_at(self, transaction: Transaction, timestamp: int) -> StatementStore:
        """Return the rows at the timestamp of an earlier statement."""

    @abstractmethod
    def read_row(
        self, transaction: Transaction | None, codec: TableCodec, key: bytes, clustering: Values
    ) -> bytes | None:
        """Return the only row that a query reads. Raises NotLocal if a leader has to be asked.

        Reading the newest version in one step under a lease is as good as a snapshot, so it takes
        no timestamp (PROTOCOL rules 6, 11).
        """

    @abstractmethod
    async def fetch_row(self, key: bytes, vshard: int, interrupts: Interrupts) -> r.Payloads | None:
        """Ask a row's leader for its newest version; None if the caller has to take a snapshot."""

    @abstractmethod
    def groups_with(self, vshards: Iterable[int]) -> set[int] | None:
        """Return the data groups that have some vshards now, or None if there is only one."""


class StandaloneRows(Rows):
    """Rows are read by synchronous calls."""

    def __init__(self, manager: RunningTransactions) -> None:
        self._manager = manager
        self._group = manager.group

    def statement_store(self, transaction: Transaction) -> StatementStore:
        """Return the rows at the last applied commit, or at the transaction's snapshot."""
        if transaction.snapshot:
            timestamp = (
                transaction.snapshot if transaction.is_snapshot else self._group.last_timestamp
            )
        else:
            if transaction.is_snapshot:
                transaction.began = self._manager.clock.monotonic()  # The snapshot's age counts.
            timestamp = transaction.snapshot = self._group.last_timestamp
            if transaction.is_validated:
                transaction.reads = ReadSet()
                self._watch(transaction)
        return StatementStore(
            self._manager, transaction, timestamp, transaction.buffer.command, transaction.reads
        )

    def point_store(self, transaction: Transaction) -> StatementStore:
        """Return the same rows as ``statement_store``, in fewer steps."""
        if transaction.is_snapshot:
            return self.statement_store(transaction)
        timestamp = self._group.last_timestamp
        transaction.snapshot = transaction.snapshot or timestamp
        return StatementStore(self._manager, transaction, timestamp, transaction.buffer.command)

    def store_at(self, transaction: Transaction, timestamp: int) -> StatementStore:
        """Return the group's rows at a timestamp."""
        return StatementStore(self._manager, transaction, timestamp, transaction.buffer.command)

    def read_row(
        self, transaction: Transaction | None, codec: TableCodec, key: bytes, clustering: Values
    ) -> bytes | None:
        """Read the row from the write buffer or from the group. Raises NotLocal if it is cold."""
        if transaction is not None:
            if transaction.is_snapshot:
                if transaction.buffer.writes:
                    self._manager.validate(transaction)
                return self.statement_store(transaction).read_now(codec, key, clustering)
            write = transaction.buffer.writes.get(key)
            if write is not None:
                return write[PAYLOAD] or None
        group = self._group
        if group.cold.pages.may_miss and group.cold.rows.lacks_keys((key,)):
            raise ColdKey(group, key)
        return group.newest(key)

    async def fetch_row(self, key: bytes, vshard: int, interrupts: Interrupts) -> r.Payloads | None:
        """Return None, because there is no other leader."""
        del key, vshard, interrupts
        return None

    def groups_with(self, vshards: Iterable[int]) -> set[int] | None:
        """Return None."""
        del vshards
        return None

    def _watch(self, transaction: Transaction) -> None:
        """Remember the keys that are committed above a transaction's snapshot, to validate it."""
        recent, group = self._manager.recent_writes, self._group
        is_first = not recent.is_watched
        recent.watch(transaction.id, transaction.snapshot)
        if not is_first:
            return
        if group.amid_timestamp:
            recent.note(group.amid_timestamp, (), [EVERY_KEY])
        for command in self._manager.replicator.in_flight(group.group_id):
            if isinstance(command, RowWrites):
                keys = [key for _, key, _ in command.writes]
                recent.note(command.commit_timestamp, keys)
            elif isinstance(command, (LongWrites, FinishPrepared)) and command.commit_timestamp:
                recent.note(command.commit_timestamp, (), [EVERY_KEY])


class DistributedRows(Rows):
    """Each key goes to the group that has its vshard."""

    def __init__(self, router: Router) -> None:
        self._router = router
        self._manager = router.running

    def statement_store(self, transaction: Transaction) -> RoutedStore:
        """Return the rows of all groups at the statement's snapshot."""
        manager, command = self._manager, transaction.buffer.command
        if transaction.is_snapshot and not transaction.snapshot:
            transaction.began = manager.clock.monotonic()  # The snapshot's age counts.
        timestamp = self._take_snapshot(transaction)
        routed = RoutedKeys(self._router, transaction, timestamp, command)
        return RoutedStore(routed, transaction.reads)

    def point_store(self, transaction: Transaction) -> RoutedStore:
        """Return the rows without asking the oracle, if the transaction has a name."""
        router = self._router
        if not self._router.participants_of(transaction).id:
            raise NotLocal
        if transaction.is_snapshot:
            if not transaction.snapshot and not router.batches.renew():
                raise NotLocal
            return self.statement_store(transaction)
        timestamp, command = router.coordinator.newest.value, transaction.buffer.command
        routed = RoutedKeys(router, transaction, timestamp, command)
        return RoutedStore(routed)

    def store_at(self, transaction: Transaction, timestamp: int) -> RoutedStore:
        """Return the rows of all groups at a timestamp."""
        command = transaction.buffer.command
        routed = RoutedKeys(self._router, transaction, timestamp, command)
        return RoutedStore(routed)

    def read_row(
        self, transaction: Transaction | None, codec: TableCodec, key: bytes, clustering: Values
    ) -> bytes | None:
        """Read the row from the write buffer, a mirror, or a group that this process leads."""
        if transaction is not None:
            if transaction.is_snapshot:
                if transaction.buffer.writes:
                    self._manager.validate(transaction)
                return self.point_store(transaction).read_now(codec, key, clustering)
            write = transaction.buffer.writes.get(key)
            if write is not None:
                return write[PAYLOAD] or None
        if codec.table.is_replicated and (mirror := self._router.mirrors.current(codec.table)):
            return mirror.newest(key)
        return self._router.newest(key, codec.home or codec.vshard(key, clustering))

    async def fetch_row(self, key: bytes, vshard: int, interrupts: Interrupts) -> r.Payloads | None:
        """Send one request. Its answer holds unless the row's vshard has moved meanwhile."""
        routing, coordinator = self._router.routing, self._router.coordinator
        version, group_id = routing.version, routing.group_at(vshard)
        asked: Waiter[r.Answer | None] = Waiter()
        interrupts.round_trips += coordinator.distances.to_leader(group_id)
        coordinator.send(group_id, r.Get(key, vshard), asked.set_result, interrupts)
        answer = await interrupts.wait(asked)
        return answer if isinstance(answer, r.Payloads) and version == routing.version else None

    def groups_with(self, vshards: Iterable[int]) -> set[int]:
        """Look the vshards up in the routing table."""
        return {self._router.routing.group_at(vshard) for vshard in vshards}

    def _take_snapshot(self, transaction: Transaction) -> int:
        """Read as of the last ``catch_up`` or ``catch_up_in``, or at the transaction's snapshot."""
        participants = self._router.participants_of(transaction)
        recent, last = self._router.batches.recent, participants.snapshot
        timestamp = participants.replayed_at or (recent if recent > last else last)
        transaction.snapshot = transaction.snapshot or timestamp
        if transaction.is_snapshot:
            timestamp = transaction.snapshot
            if participants.level is Level.READ_COMMITTED:
                participants.level = _level_of(transaction, self._manager.checks)
        participants.snapshot = timestamp
        return timestamp


def _level_of(transaction: Transaction, checks: Checks) -> Level:
    """Return the isolation level of a transaction that has one snapshot."""
    is_validated = transaction.is_validated and checks.validates_reads
    return Level.SERIALIZABLE if is_validated else Level.REPEATABLE_READ
