"""Assigns the ids by which SQL and replication streams know transactions (ADR 0126).

All processes draw from one hidden sequence. A transaction gets an id only when it asks for one, or
when it commits changes that a replication slot will read.
"""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from nodedb.txn.ids.commit_records import write_commit_record
from nodedb.txn.snapshots.timestamps import leader_has_changed
from nodedb.txn.transaction import XID_MASK
from sql.functions.columns.system_columns import FIRST_XID

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator

    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.transaction import Transaction

COMPACTION_IDS: Final = 1024
"""The process that draws a multiple of this compacts the commit records."""
_DRAW_POLL_SECONDS: Final = 0.001


class TransactionIds:
    """Draws the ids of one process, and knows which of them may still commit."""

    next_value: Callable[[Interrupts], Awaitable[int]]
    start_compaction: Callable[[], None]
    """Both are set by ``nodedb.txn.transaction_outcomes``."""

    def __init__(self, manager: RunningTransactions) -> None:
        self._manager = manager
        self.newest = 0
        """The highest id that this process has drawn."""
        self._running: set[int] = set()
        self.doubtful: set[Transaction] = set()
        """The transactions that have ended here, but whose lost commit may still take effect."""
        self.journaled: set[int] = set()
        """The ids of blocks that were forwarded from here. They may outlive their upstreams."""
        self.listed_count = 0
        self._drawing: set[Transaction] = set()

    async def _draw(self, interrupts: Interrupts) -> int:
        """Return a new id, skipping those whose low 32 bits are special in PostgreSQL."""
        number = 0
        while number & XID_MASK < FIRST_XID:
            number = await self.next_value(interrupts)
        self.newest = max(self.newest, number)
        if number % COMPACTION_IDS == 0:
            self._manager.timers.soon(self.start_compaction)
        return number

    async def assign(self, transaction: Transaction) -> int:
        """Return a transaction's id, which it gets now if it has none. Raises 40001, 57P03."""
        if transaction.number:
            return transaction.number
        self._drawing.add(transaction)
        try:
            number = await self._draw(transaction.interrupts)
        finally:
            self._drawing.discard(transaction)
        self._manager.check_epoch(transaction)
        if not self._manager.is_running(transaction):
            raise leader_has_changed()
        transaction.number = number
        self._running.add(number)
        return number

    def inherit(self, transaction: Transaction, number: int) -> None:
        """Give a transaction the id of the lost run that it repeats."""
        transaction.number = number
        self._running.add(number)

    def prepare_commit(self, transaction: Transaction) -> None:
        """Add the commit record to a transaction that has an id.

        A writer that has ended meanwhile fails with 40001, because snapshots take it for aborted.
        """
        if transaction.number in self._running:
            write_commit_record(transaction)
        elif transaction.has_changes:
            raise leader_has_changed()

    def end(self, transaction: Transaction) -> None:
        """Note the end of a transaction that has an id."""
        self._running.discard(transaction.number)

    @contextmanager
    def in_doubt(self, transaction: Transaction) -> Iterator[None]:
        """Keep reporting a transaction as running while its lost commit may still take effect."""
        self.doubtful.add(transaction)
        try:
            yield
        finally:
            self.doubtful.discard(transaction)

    async def running(self) -> list[int]:
        """Return the ids that may still commit, including those that were on their way here."""
        drawing = self._drawing.copy()
        while not drawing.isdisjoint(self._drawing):
            await self._manager.pause(_DRAW_POLL_SECONDS)
        self.listed_count += 1
        return list(self._running | self.journaled | {each.number for each in self.doubtful})
