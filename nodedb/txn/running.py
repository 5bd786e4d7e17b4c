"""The transaction manager as the modules below it see it.

``nodedb.txn.manager.TransactionManager`` is the one implementation. It calls the statement store,
the kinds of coordination and the ways to commit, and those in turn need its locks, its timestamps
and its epoch. They depend on this interface, so that the imports have no cycle.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol

from nodedb.kv.keys import TIMESTAMP_MAX

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, MutableMapping
    from contextlib import AbstractContextManager

    from nodedb.kv.disposal import Disposal
    from nodedb.kv.group import DataGroup
    from nodedb.kv.locks.table import LockTable
    from nodedb.kv.recent_writes import RecentWrites
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.memory import NodeMemory
    from nodedb.runtime.scheduling.scheduler import FairScheduler
    from nodedb.runtime.timers import Timers
    from nodedb.storage.spill.space import SpillSpace
    from nodedb.txn.buffer.moves import Moves
    from nodedb.txn.checks import Checks
    from nodedb.txn.locking.table_locks import TableLocks
    from nodedb.txn.locking.waiting import LockWaits
    from nodedb.txn.snapshots.timestamps import LocalTimestamps
    from nodedb.txn.statistics.written_rows import WrittenRows
    from nodedb.txn.transaction import Transaction


class RunningIds(Protocol):
    """What those modules need of ``nodedb.txn.ids.transaction_ids.TransactionIds``."""

    async def assign(self, transaction: Transaction) -> int:
        """Return a transaction's id, which it gets now if it has none."""

    def in_doubt(self, transaction: Transaction) -> AbstractContextManager[None]:
        """Keep reporting a transaction as running while its lost commit may still take effect."""


class CoordinationKind(Protocol):
    """What those modules may know of ``nodedb.txn.coordination.kinds.Coordination``."""

    @property
    def is_distributed(self) -> bool:
        """Tell whether this is a member of a cluster."""


class RunningTransactions(Protocol):
    """The running transactions of one process, and what they share."""

    checks: Checks
    clock: Clock
    disposal: Disposal
    epoch: int
    group: DataGroup
    key_directories: MutableMapping[object, Any]
    """By index codec, the last used at the end (``nodedb.txn.rows.writes.key_directory``)."""
    leader_term: int
    lock_waits: LockWaits
    locks: LockTable
    cluster_version: Callable[[], int]
    storage_since: Callable[[int], int]
    memory: NodeMemory
    moves: Moves
    outcome_of: Callable[[int], str]
    recent_writes: RecentWrites
    replicator: Replicator
    scheduler: FairScheduler
    spill: SpillSpace
    table_locks: TableLocks
    timers: Timers
    timestamps: LocalTimestamps
    written: WrittenRows

    @property
    def ids(self) -> RunningIds:
        """The ids by which SQL knows transactions."""

    @property
    def coordination(self) -> CoordinationKind:
        """The kind of coordination that is in force."""

    @property
    def allocate_timestamp(self) -> Callable[..., int]:
        """``LocalTimestamps.allocate``."""

    @property
    def has_siblings(self) -> bool:
        """Tell whether enough transactions are running, and not blocked, to batch their commits."""

    def running(self) -> list[Transaction]:
        """Return the transactions that have not ended."""

    def is_running(self, transaction: Transaction) -> bool:
        """Tell whether a transaction has not ended."""

    def check_epoch(self, transaction: Transaction) -> None:
        """Raise SerializationFailure (40001) for a transaction of another epoch."""

    def validate(self, transaction: Transaction, until: int = TIMESTAMP_MAX) -> None:
        """Check that what a serializable transaction has read still stands (40001 if not)."""

    def note_finished(self, transaction_id: int) -> None:
        """Have the decisions about prepared transactions forgotten, many at a time."""

    def timestamp_of_long(self, transaction: Transaction, name: int = 0) -> int:
        """Return the commit timestamp for the writes that ``prepare_commit`` has encoded."""

    async def give_way(self) -> None:
        """Let the other tasks that are ready run."""

    async def pause(self, seconds: float) -> None:
        """Let time pass."""

    async def wait_for_lock(
        self, transaction: Transaction, resource: Hashable, mode: int, purpose: str = "locking"
    ) -> None:
        """Queue for a lock and wait until it is granted; see ``LockWaits.wait``."""

    def oldest_snapshot(self) -> int:
        """Return the oldest timestamp that a running transaction may read at and still protects."""
