"""One transaction: who runs it, what it reads at, its locks, and how it ends.

Its writes are in its ``buffer`` (``nodedb.txn.buffer.write_buffer``). Code that only reads or adds
writes takes that, and not the transaction.
"""

from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol
from weakref import WeakSet

from nodedb.runtime.memory import UNLIMITED, NodeMemory
from nodedb.runtime.waiter import Interrupts
from nodedb.storage.spill.space import IN_MEMORY, SpillSpace
from nodedb.storage.spill.spilling_map import SpillingMap
from nodedb.txn.buffer.unique_checks import UniqueChecks, is_initially_deferred
from nodedb.txn.buffer.write_buffer import WriteBuffer
from sql.errors import QueryCanceled

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.locks.held import Held
    from nodedb.kv.locks.table import LockRequest
    from nodedb.kv.recent_writes import ReadSet
    from nodedb.txn.buffer.change_record import ChangeRecord
    from nodedb.txn.buffer.preconditions import Preconditions
    from nodedb.txn.buffer.unique_checks import UniqueCheck, WaitingKeys
    from nodedb.txn.participants import Participants
    from nodedb.txn.statistics.counts import CountKey
    from sql.catalog.descriptor import Index
    from sql.catalog.snapshot import CatalogSnapshot

XID_MASK: Final = 0xFFFF_FFFF


class UndoMark(NamedTuple):
    """A point to roll back to."""

    undo: int
    locks: int
    cleared: int
    checks: "tuple[WaitingKeys, WaitingKeys] | None" = None
    """What waited to be checked there, None for nothing."""


class Ticket(Protocol):
    """What lets others find out whether a transaction with notifications has committed."""

    open_until: int
    """Set if the outcome is unknown: the last timestamp that the commit may still get."""

    def write_slot(self, transaction: "Transaction") -> None:
        """Add a record of the ticket to the writes, if there are any."""

    def logged_number(self) -> int:
        """Return its number if the transaction's catalog change has to name it, or else 0."""


class Transaction:
    """A transaction in progress.

    ``is_snapshot``: all statements read at one timestamp (REPEATABLE READ), not each at its own.
    ``snapshot`` is the oldest timestamp that one of its statements reads at, 0 before the first;
    ``began`` is monotonic seconds. ``is_validated``: what it reads must still hold when it commits
    (SERIALIZABLE, and not READ ONLY); ``reads`` is that, None before its first statement.
    ``has_lost_locks``: it had locks when its epoch ended, and what it has concluded from them may
    be wrong by now (PROTOCOL rule 27).
    ``has_other_effects``: it did what a rollback does not undo, such as drawing from a sequence.
    ``is_unknown``: the outcome of its commit is unknown.
    """

    __slots__ = (
        "began",
        "buffer",
        "catalog",
        "commit_timestamp",
        "counts",
        "deadlock_name",
        "defers",
        "epoch",
        "has_ddl",
        "has_lost_locks",
        "has_other_effects",
        "has_unchecked_reads",
        "held",
        "id",
        "interrupts",
        "is_active",
        "is_block",
        "is_ddl_private",
        "is_expendable",
        "is_snapshot",
        "is_unknown",
        "is_unrecorded",
        "is_validated",
        "lock_timeout_ms",
        "log_waits_ms",
        "logs_lock_failures",
        "maps",
        "number",
        "participants",
        "preconditions",
        "process_id",
        "reads",
        "record",
        "snapshot",
        "stamps_rows",
        "stamps_serials",
        "ticket",
        "unique_checks",
        "waiting",
    )

    def __init__(
        self,
        transaction_id: int,
        process_id: int,
        interrupts: Interrupts,
        bytes_max: int,
        began: float = 0.0,
        memory: NodeMemory = UNLIMITED,
        spill: SpillSpace = IN_MEMORY,
        epoch: int = 0,
    ) -> None:
        self.is_unknown = self.is_ddl_private = False
        """Its DDL is private if it has changed only the session's temporary relations."""
        self.commit_timestamp = 0
        """Set by ``TransactionManager.commit``; with one log, not always for DDL."""
        self.interrupts = interrupts
        self.lock_timeout_ms = 0
        self.logs_lock_failures = False
        self.log_waits_ms = 0
        """Waits for locks of so many milliseconds are logged; 0: none is."""
        self.id = transaction_id
        self.epoch = epoch
        """The epoch in which it began. Its locks and reads hold only in that epoch."""
        self.number = 0
        """Its id in SQL, or 0 until it needs one (``nodedb.txn.ids.transaction_ids``)."""
        self.process_id = process_id
        self.deadlock_name = str(process_id)
        self.held: Held = []
        self.waiting: LockRequest | None = None
        self.buffer = WriteBuffer(bytes_max, memory, spill)
        self.counts: dict[CountKey, int] = {}
        """What it has read, written and called, for the statistics views."""
        self.record: ChangeRecord | None = None
        """What its commit tells replication slots (``nodedb.txn.commit.recording``)."""
        self.ticket: Ticket | None = None
        self.is_unrecorded = False
        """Its commit began while no slot asked for a record."""
        self.participants: Participants | None = None
        """Its locks and reads in the data groups, where there are several."""
        self.preconditions: Preconditions | None = None
        """Replaces ``participants`` in an optimistic write, which takes no row locks."""
        self.unique_checks: UniqueChecks | None = None
        """The keys of deferrable constraints that wait for a check; None before the first."""
        self.defers: Callable[[Index], bool] = is_initially_deferred
        """Tells whether such a constraint is deferred just now."""
        self.is_active = True
        self.is_block = self.is_expendable = False
        self.is_snapshot = False
        self.is_validated = False
        self.has_other_effects = False
        self.has_lost_locks = False
        self.has_unchecked_reads = False
        """It is validated, but has read a former storage, where no later write shows."""
        self.has_ddl = False
        """Its commit changes the catalog. This is set when the commit begins."""
        self.stamps_rows = False
        """Whether its xid was shown, so that rows keep it (``nodedb.txn.rows.row_versions``)."""
        self.stamps_serials: bool | None = None
        """Whether rows keep their serials too; None until it has computed one for its own row."""
        self.catalog: CatalogSnapshot | None = None
        """The definitions when a transaction with one snapshot took it."""
        self.reads: ReadSet | None = None
        self.snapshot = 0
        self.began = began
        self.maps: WeakSet[SpillingMap[Any]] | None = None

    @property
    def started(self) -> int:
        """Orders transactions by age, for the choice of a deadlock's victim."""
        return self.id

    @property
    def xid(self) -> int:
        """The low 32 bits of its id. Without one, a provisional value for the monitoring views."""
        return (self.number or self.id) & XID_MASK

    @property
    def has_rows(self) -> bool:
        """Tell whether its commit changes something in a data group."""
        buffer = self.buffer
        return bool(buffer.writes or buffer.encoded_writes.slices or buffer.cleared or self.record)

    @property
    def has_changes(self) -> bool:
        """Tell whether its commit changes rows or the catalog, and so has to be validated."""
        return self.has_ddl or self.has_rows

    def check_cancel(self) -> None:
        """Raise 57014 if its statement is cancelled: for a long commit that is not decided yet.

        A client that has gone, or a node that stops, ends no commit.
        """
        if isinstance(pending := self.interrupts.pending, QueryCanceled):
            raise QueryCanceled(pending.message)

    def count(self, key: "CountKey", count: int) -> None:
        """Add to one of its ``counts``."""
        counts = self.counts
        counts[key] = counts.get(key, 0) + count

    def check_later(self, key: bytes, check: "UniqueCheck") -> None:
        """Have a deferrable constraint's key checked at the end of the statement, or later."""
        if self.unique_checks is None:
            self.unique_checks = UniqueChecks(self.buffer.spill)
        self.unique_checks.add(key, check)

    def mark(self) -> UndoMark:
        """Return a mark to which the transaction can be rolled back."""
        checks = self.unique_checks
        waiting = checks.copy() if checks and (checks.unchecked or checks.deferred) else None
        return UndoMark(len(self.buffer.undo), len(self.held), len(self.buffer.cleared), waiting)

    def undo_to(self, mark: UndoMark) -> None:
        """Restore the write buffer and the waiting checks as of a mark; locks are the caller's."""
        del self.buffer.cleared[mark.cleared :]
        if self.unique_checks is not None:
            self.unique_checks.restore(mark.checks)
        self.buffer.undo_to(mark.undo)

    def new_map(self) -> SpillingMap[Any]:
        """Return a map for a statement. Its file is closed at the transaction's end, or earlier."""
        made: SpillingMap[Any] = SpillingMap(self.buffer.spill)
        self.maps = self.maps or WeakSet()
        self.maps.add(made)
        return made

    def give_back_memory(self) -> None:
        """Forget the keys that wait for a check, and close its statements' maps."""
        if self.unique_checks is not None:
            self.unique_checks.unchecked.clear()
            self.unique_checks.deferred.clear()
        if self.maps is not None:
            for each in self.maps:
                each.close()
