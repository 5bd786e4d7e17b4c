"""The interface that each kind of coordination implements."""

from __future__ import annotations

from abc import abstractmethod
from inspect import isawaitable
from typing import TYPE_CHECKING, TypeVar

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import CatalogCommand
from nodedb.kv.requests import request as r
from nodedb.kv.requests.journal_requests import JournalRequest, ReadChunks
from nodedb.txn.coordination_facts import CoordinationFacts
from nodedb.txn.groups.confinement import UNCONFINED, Confinement

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Hashable, Iterable, Sequence

    from nodedb.kv.locks.table import LockTable
    from nodedb.runtime.waiter import Interrupts, Waiter
    from nodedb.txn.encoding.table_codec import TableCodec, Values
    from nodedb.txn.global_locks.ddl_requests import CatalogQuestion
    from nodedb.txn.replicated.mirrors import Mirrors
    from nodedb.txn.rows.store import StatementStore
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.sharding.relocation_status import RelocationStatus
    from nodedb.txn.sharding.router import Router
    from nodedb.txn.snapshots.replica_snapshots import ReplicaSnapshots
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import Table

_Answer = TypeVar("_Answer")


class Coordination(CoordinationFacts):
    """How this process coordinates transactions.

    The defaults are those of a process that coordinates all transactions itself.
    """

    router: Router | None = None
    """The way to the data groups, for code that only runs where keys are routed."""

    def __init__(self, manager: RunningTransactions) -> None:
        self._manager = manager
        self._group = manager.group

    # Snapshots

    async def catch_up(self, interrupts: Interrupts) -> None:
        """Make the next snapshots show all that was committed before this call. Raises 57P03."""

    async def catch_up_in(
        self,
        transaction: Transaction,
        tables: Sequence[Table],
        interrupts: Interrupts,
        within: Confinement = UNCONFINED,
    ) -> bool:
        """Do as ``catch_up`` for a READ COMMITTED statement that reads only these tables.

        Returns True if the transaction's next snapshot may be too old for other tables or tenants.
        """
        del transaction, tables, interrupts, within
        raise AssertionError("only distributed coordination takes snapshots for some tables")

    def catch_up_now(
        self,
        transaction: Transaction,
        tables: Sequence[Table] | None,
        within: Confinement = UNCONFINED,
    ) -> bool | None:
        """Do as ``catch_up_in`` (without tables, as ``catch_up``); None if that has to wait."""
        del transaction, tables, within
        raise AssertionError("only distributed coordination takes snapshots for some tables")

    def mirrors(self) -> Mirrors | None:
        """Return this process's mirrors of replicated tables, if it keeps any."""
        return None

    def replica_snapshots(self) -> ReplicaSnapshots | None:
        """Return what gets strong snapshots for this process's followers, if it can have any."""
        return None

    def grant_count(self) -> int:
        """Return how many snapshots this process has granted to followers."""
        return 0

    def local_snapshot_count(self) -> int:
        """Return how often ``catch_up_in`` has taken a snapshot without the oracle."""
        return 0

    def recent_timestamp(self) -> int:
        """Return a timestamp above all that were handed out before the last ``catch_up``."""
        return self._manager.allocate_timestamp()

    @abstractmethod
    def shown_timestamp(self) -> int:
        """Return a timestamp at or above every commit that this node has shown (rule 48)."""

    async def settle(self, start: bytes, end: bytes) -> None:
        """Wait until the local replica has all committed system rows of a key range."""

    async def settle_at(self, timestamp: int, interrupts: Interrupts) -> None:
        """Wait until a read at a timestamp that the oracle has reached sees all that it must.

        Raises SnapshotTooOld (72000). Where keys are routed there is nothing to do, because each
        read waits for the pending writes that it meets.
        """

    async def catch_up_replicas(self, seconds_ago: float = 0.0) -> None:
        """Wait a while until the replicas here have all that was acknowledged so long ago."""

    # Rows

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

    async def fetch_row(self, key: bytes, vshard: int, interrupts: Interrupts) -> r.Payloads | None:
        """Ask a row's leader for its newest version; None if the caller has to take a snapshot."""
        del key, vshard, interrupts
        return None

    def groups_with(self, vshards: Iterable[int]) -> set[int] | None:
        """Return the data groups that have some vshards now, or None if there is only one."""
        del vshards
        return None

    # Locks. ``nodedb.txn.locking.table_locks`` grants table locks under every kind.

    async def block_gateway_transactions(self, transaction: Transaction) -> None:
        """In an older cluster, keep out the writers that take no table locks.

        This is needed before DDL, and before a table lock that conflicts with writers.
        """

    @abstractmethod
    def has_row(self, key: bytes) -> bool:
        """Tell whether a key that a transaction has locked belongs to a committed row."""

    def leader_lock_tables(self) -> list[LockTable]:
        """Return the lock tables that the group leaders in this process have of their own."""
        return []

    def release_elsewhere(self, transaction: Transaction, released: Sequence[Hashable]) -> None:
        """Release in other processes the locks that a rollback to a savepoint has released here."""

    def restart(self, transaction: Transaction) -> None:
        """Reset a transaction's state in the data groups before its statement is restarted."""

    def let_go(self, transaction: Transaction) -> None:
        """Release all locks of a transaction that has lost some of them and will be restarted."""

    async def confirm_locks(self, transaction: Transaction) -> None:
        """Raise 40001 if a row lock that another process keeps for it has been lost."""

    async def waiting_for(self, holder: int, among: set[int], interrupts: Interrupts) -> set[int]:
        """Return those of some sessions that wait for one, directly or behind others."""
        del interrupts
        return {each for each in among if self._manager.locks.waits_for(str(each), str(holder))}

    # Commit

    @abstractmethod
    async def prepare_commit(self, transaction: Transaction) -> None:
        """Do what a long transaction needs before its commit. Raises OutOfMemory (53200)."""

    @abstractmethod
    def commit_rows(self, transaction: Transaction) -> Waiter[int]:
        """Begin to commit a short transaction that has only written or locked rows."""

    @abstractmethod
    async def commit(self, transaction: Transaction) -> None:
        """Commit a transaction of any length that does not change the catalog."""

    @abstractmethod
    async def commit_ddl(
        self, transaction: Transaction, catalog_change: Callable[[], bytes | None]
    ) -> int:
        """Commit a catalog change and the transaction's rows atomically.

        Returns the change's index in the metadata log, or 0 if there was nothing to change.
        """

    def keep_table_locks(self, transaction: Transaction, until: int) -> None:
        """Keep the table locks of a commit of unknown outcome until a timestamp has passed."""

    def note_moves(self, transaction: Transaction) -> None:
        """Record the new keys of a commit's rows, before their waiters are granted the locks."""

    def end(self, transaction: Transaction) -> None:
        """Release the locks of a transaction that has committed or rolled back."""
        self._manager.locks.release_all(transaction)

    # The DDL of other transactions

    @property
    def catalog_fence(self) -> int:
        """The leader term."""
        return self._manager.leader_term

    async def exclude_ddl(self, transaction: Transaction) -> int | None:
        """Find a moment at which no catalog change is half committed; None means try again.

        The moment lasts for this event-loop iteration or, with global locks, until the caller
        releases ``CATALOG_COMMIT``. Returns its timestamp, or 0 if there is none to be had.
        """
        del transaction
        manager = self._manager
        in_flight = manager.replicator.in_flight(METADATA_GROUP)
        is_changing = any(isinstance(value, CatalogCommand) for value in in_flight)
        return None if is_changing else 0

    async def quiet_timestamp(self, transaction: Transaction, interrupts: Interrupts) -> int | None:
        """Return a timestamp of now that no half committed DDL spans; None means try again."""
        del interrupts
        now = await self.exclude_ddl(transaction)
        # A full disk gives no timestamp, and to read on is what frees space.
        return self._group.last_timestamp if now == 0 else now

    async def wait_for_ddl(self, transaction: Transaction, interrupts: Interrupts) -> None:
        """Wait until the next snapshot has the rows and the catalog of one moment."""

    def is_deciding(self, transaction_id: int) -> bool:
        """Tell whether this process is about to have the metadata group decide a transaction."""
        del transaction_id
        return False

    async def abort_change(self, transaction_id: int) -> bool:
        """Make sure that an undecided change never commits; False if another process is at it."""
        del transaction_id
        return True

    async def all_applied(self, index: int) -> None:
        """Wait until every coordinator has applied an entry of the metadata log. Raises 57P03."""

    # The change feed, and copies that follow changes

    @abstractmethod
    async def feed_horizon(self, since: float, interrupts: Interrupts) -> int:
        """Return a timestamp up to which the journals are complete, or 0 if there is none yet.

        It is above all commits from before the monotonic time ``since``.
        """

    async def read_journal(self, group_id: int, request: JournalRequest) -> r.Answer | None:
        """Read a group's journal, or return None if its replica here is not readable yet."""
        group = self._group
        if group_id == group.group_id:
            await group.journal.await_pages(request)
        if (
            group_id != group.group_id
            or not self._manager.replicator.replicas[group_id].is_readable
        ):
            return None
        if isinstance(request, ReadChunks):
            return r.Payloads(group.journal.chunks(request.keys))
        return group.journal.read(request, group.last_timestamp)

    async def await_definitions(self, interrupts: Interrupts) -> None:
        """Wait until the catalog changes are applied here whose rows were read so far."""
        await self.catch_up(interrupts)

    def may_use_copies(self, *, is_stale_read: bool) -> bool:
        """Tell whether a statement may use columnar copies and vector graphs."""
        del is_stale_read
        return True

    # The process

    async def ask_coordinators(
        self,
        question: CatalogQuestion,
        kind: type[_Answer],
        interrupts: Interrupts,
        answer_here: Callable[[], _Answer | Awaitable[_Answer]],
    ) -> list[_Answer]:
        """Return the answer of each coordinator. The only coordinator calls ``answer_here``."""
        del question, kind, interrupts
        answer = answer_here()
        return [await answer if isawaitable(answer) else answer]

    async def order_coordinators(
        self,
        method: int,
        payload: bytes,
        interrupts: Interrupts,
        do_here: Callable[[], Awaitable[bytes]],
    ) -> list[bytes]:
        """Return each coordinator's answer to a call. The only one awaits ``do_here`` instead."""
        del method, payload, interrupts
        return [await do_here()]

    def shown_round_trips(self, count: int) -> int | None:
        """Return a count of round trips for a user, or None where statements make none."""
        del count
        return None

    def relocation_status(self) -> RelocationStatus | None:
        """Say which vshards are being moved, or return None if this process does not know."""
        return None

    def begin_leader_term(self) -> None:
        """Note that this process is the metadata leader from now on."""

    def end_leader_term(self) -> None:
        """Stop what this process was doing for the data groups as the metadata leader."""
