"""Coordination that routes keys to data groups. Older clusters with several build on it too."""

from __future__ import annotations

from abc import abstractmethod
from typing import TYPE_CHECKING

from cluster.ids import FIRST_DATA_GROUP
from nodedb.kv.requests import request as r
from nodedb.txn.buffer.large_buffer import PAYLOAD
from nodedb.txn.coordination.protocol import Coordination
from nodedb.txn.participants import Level
from nodedb.txn.rows.cursors.routed_keys import RoutedKeys
from nodedb.txn.rows.routed_store import RoutedStore
from nodedb.txn.sharding import routed_commit

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterable, Sequence

    from nodedb.kv.locks.table import LockTable
    from nodedb.runtime.waiter import Waiter
    from nodedb.txn.checks import Checks
    from nodedb.txn.encoding.table_codec import TableCodec, Values
    from nodedb.txn.participants import Participants
    from nodedb.txn.replicated.mirrors import Mirrors
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.sharding.relocation_status import RelocationStatus
    from nodedb.txn.sharding.router import Router
    from nodedb.txn.transaction import Transaction


class RoutedCoordination(Coordination):
    """Coordination through a ``Router``. Timestamps order the commits, and no single log does."""

    router: Router
    keys_type = RoutedKeys
    store_type = RoutedStore

    def __init__(self, manager: RunningTransactions, router: Router) -> None:
        super().__init__(manager)
        self.router = router
        router.coordination = self

    @abstractmethod
    def fresh_timestamp(self) -> int:
        """Return a timestamp to read at, which is as fresh as the last ``catch_up``."""

    @abstractmethod
    def take_snapshot(self, transaction: Transaction) -> int:
        """Return the timestamp at which a statement that begins now reads."""

    @abstractmethod
    def take_rowids(self, count: int) -> int:
        """Return the first of ``count`` row ids. Raises NotLocal if ``catch_up`` must get more."""

    @abstractmethod
    def participants_of(self, transaction: Transaction) -> Participants:
        """Return a transaction's state in the data groups, and create it if there is none yet."""

    @abstractmethod
    def check_name(self, transaction: Transaction) -> None:
        """Raise LeaderChanged (40001) unless the transaction has a unique name in the groups."""

    @abstractmethod
    def unlock_rows(self, transaction: Transaction, released: Sequence[Hashable]) -> None:
        """Release at the leaders the row locks that were just released in this process."""

    @abstractmethod
    async def hold_writes(
        self, transaction: Transaction, participants: Participants, vshards: set[int] | None
    ) -> None:
        """Keep the vshards that a transaction is about to write where they are.

        ``vshards`` has them all, if the caller has found them already.
        """

    @abstractmethod
    async def commit_by_requests(
        self, transaction: Transaction, catalog_change: Callable[[], bytes | None] | None
    ) -> int:
        """Commit a transaction that cannot take the short way. Returns its change's index."""

    @abstractmethod
    async def decide_ddl(
        self,
        transaction: Transaction,
        participants: Participants | None,
        catalog_change: Callable[[], bytes | None],
    ) -> int:
        """Prepare the participants, and let a catalog change decide for them. Returns its index."""

    def statement_store(self, transaction: Transaction) -> RoutedStore:
        """Return the rows of all groups at the statement's snapshot."""
        manager, command = self._manager, transaction.buffer.command
        if transaction.is_snapshot and not transaction.snapshot:
            transaction.began = manager.clock.monotonic()  # The snapshot's age counts.
        timestamp = self.take_snapshot(transaction)
        routed = self.keys_type(self.router, transaction, timestamp, command)
        return self.store_type(routed, transaction.reads)

    def store_at(self, transaction: Transaction, timestamp: int) -> RoutedStore:
        """Return the rows of all groups at a timestamp."""
        command = transaction.buffer.command
        routed = self.keys_type(self.router, transaction, timestamp, command)
        return self.store_type(routed)

    def groups_with(self, vshards: Iterable[int]) -> set[int]:
        """Look the vshards up in the routing table."""
        return {self.router.routing.group_at(vshard) for vshard in vshards}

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
        if codec.table.is_replicated and (mirror := self.router.mirrors.current(codec.table)):
            return mirror.newest(key)
        return self.router.newest(key, codec.home or codec.vshard(key, clustering))

    def mirrors(self) -> Mirrors:
        """Return this process's mirrors of replicated tables."""
        return self.router.mirrors

    async def _wait_for_pending_writes(self, start: bytes, end: bytes) -> None:
        """Scan a range of the first data group, so that its leader waits for pending writes."""
        await self.router.tell(FIRST_DATA_GROUP, r.Scan(start, end, self.fresh_timestamp(), 1))

    def leader_lock_tables(self) -> list[LockTable]:
        """Return the lock table of each group that this process may lead."""
        return [leader.state.locks for leader in self.router.local.leaders.values()]

    def release_elsewhere(self, transaction: Transaction, released: Sequence[Hashable]) -> None:
        """Release row locks at the leaders, and table locks at the global lock server."""
        self.unlock_rows(transaction, released)
        self._manager.table_locks.follow(transaction)

    async def prepare_commit(self, transaction: Transaction) -> None:
        """Check that there is enough memory for the requests to the groups."""
        routed_commit.ensure_memory(self.router, transaction)

    def commit_rows(self, transaction: Transaction) -> Waiter[int]:
        """Begin the commit in the groups, without a coroutine where possible."""
        return routed_commit.commit_rows(self.router, transaction)

    async def commit(self, transaction: Transaction) -> None:
        """Commit in all participants."""
        await routed_commit.commit(self.router, transaction, None)

    async def commit_ddl(
        self, transaction: Transaction, catalog_change: Callable[[], bytes | None]
    ) -> int:
        """Hand the writes to their groups, and go on with ``decide_ddl``."""
        return await routed_commit.commit(self.router, transaction, catalog_change)

    def keep_table_locks(self, transaction: Transaction, until: int) -> None:
        """Keep the tables unchanged while the commit may still get a timestamp (rule 85)."""
        self.router.coordinator.later(self._keep_table_locks(transaction, until))

    async def _keep_table_locks(self, transaction: Transaction, until: int) -> None:
        held, transaction.held = transaction.held, []
        try:
            with self._manager.ids.in_doubt(transaction):
                await self.router.coordinator.until_past(until)
        finally:
            transaction.held = held
            self._manager.table_locks.release_all(transaction)

    def is_deciding(self, transaction_id: int) -> bool:
        """Tell whether a catalog change or a move of this process is about to decide it."""
        return self.router.decisions.is_deciding(transaction_id)

    def relocation_status(self) -> RelocationStatus | None:
        """Say which vshards are being moved, if this process is the metadata leader."""
        return self.router.relocation.status() if self._manager.leader_term else None

    def end_leader_term(self) -> None:
        """Abandon the move that is under way, and forget what held for the term."""
        self.router.relocation.abandon()


def level_of(transaction: Transaction, checks: Checks) -> Level:
    """Return a transaction's isolation level."""
    if not transaction.is_snapshot:
        return Level.READ_COMMITTED
    is_validated = transaction.is_validated and checks.validates_reads
    return Level.SERIALIZABLE if is_validated else Level.REPEATABLE_READ
