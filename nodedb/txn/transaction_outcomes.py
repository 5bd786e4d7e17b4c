"""Computes ``pg_current_snapshot()`` and ``pg_xact_status`` from commit records (ADR 0126).

An id without a record is either running or aborted. To tell which, a reader first asks all
coordinators for their running ids, and then looks for the record again at a new timestamp. In that
order it cannot miss a transaction that commits meanwhile. A coordinator that does not answer is
fenced, after which none of its transactions can commit.
"""

from __future__ import annotations

from contextlib import asynccontextmanager, contextmanager
from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.kv.locks.table import ACCESS_EXCLUSIVE, CatalogResource
from nodedb.runtime.waiter import Interrupts
from nodedb.txn.global_locks.ddl_requests import ListRunningIds
from nodedb.txn.ids.commit_records import CommitRecords, CommitSummary
from nodedb.txn.ids.numbering import ABORTED, COMMITTED, FROZEN, IN_PROGRESS, in_the_future
from nodedb.txn.liveness.calls import in_background
from nodedb.txn.transaction import XID_MASK
from sql.functions.columns.system_columns import FIRST_XID
from sql.types.scalars.snapshots import SnapshotParts

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Collection, Iterator

    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.sequences.id_counter import IdCounter
    from nodedb.txn.transaction import Transaction

_COMPACTION: Final = CatalogResource("commit records", 0)


class TransactionOutcomes:
    """Reads and compacts the commit records for one process."""

    def __init__(self, manager: TransactionManager, counter: IdCounter) -> None:
        self._manager = manager
        self._ids = manager.ids
        self.counter = counter
        self._is_compacting = False
        self._ids.next_value = counter.next_value
        self._ids.start_compaction = self._start_compaction

    async def snapshot(self, own: Transaction, timestamp: int) -> SnapshotParts:
        """Describe which transactions a statement sees that reads at a timestamp."""
        with self._transaction(own.interrupts) as reader:
            records = CommitRecords(self._manager.coordination.rows.store_at(reader, timestamp))
            summary = await self._summary(records)
            seen = await self._extend(summary, await records.since(summary), reader)
        # As in PostgreSQL, a transaction holds back its own xmin but is not in its own list.
        others = [each for each in seen.undecided if each != own.number]
        return SnapshotParts(min(seen.undecided, default=seen.end), seen.end, others)

    async def status(self, number: int, interrupts: Interrupts) -> str | None:
        """Return a transaction's status, or None if it is too old. Raises 22023 for a future id."""
        if number in FROZEN:
            return COMMITTED
        with self._transaction(interrupts) as reader:
            records = await self._newest_records(reader)
            if number < (await self._summary(records)).oldest_known:
                return None
            if number > self._ids.newest and number > await self.counter.last_value():
                raise in_the_future(number)
            if await records.has_committed(number):
                return COMMITTED
            if number in await self._running(reader):
                return IN_PROGRESS
            records = await self._newest_records(reader)
            return COMMITTED if await records.has_committed(number) else ABORTED

    async def follow_backup(self, saved: int | None, interrupts: Interrupts) -> None:
        """Continue above the ids that restored rows may hold, and treat those as long past.

        ``saved`` is the last id that the backup's cluster had drawn, if the backup has that.
        """
        if await self.counter.value_past(saved) is None:
            return
        async with self._locked(interrupts) as writer:
            await self._compact(writer)  # Without a summary, the counter has to tell the first id.
        async with self._locked(interrupts) as writer:
            if (first := await self.counter.value_past(saved)) is not None:
                await self.counter.continue_at(first)
                await self._compact(writer, first)

    def _start_compaction(self) -> None:
        """Compact in the background. If that fails, the next compaction does its work too."""

        async def run() -> None:
            try:
                async with self._locked(Interrupts()) as writer:
                    await self._compact(writer)
            finally:
                self._is_compacting = False

        if not self._is_compacting:
            self._is_compacting = True
            in_background(self._manager.timers, "transaction outcomes", run())

    @asynccontextmanager
    async def _locked(self, interrupts: Interrupts) -> AsyncIterator[Transaction]:
        """Run and commit a transaction that excludes all other compactions."""
        manager = self._manager
        with self._transaction(interrupts) as writer:
            await manager.table_locks.take(writer, _COMPACTION, ACCESS_EXCLUSIVE)
            yield writer
            await manager.prepare_commit(writer)
            if manager.timestamps.is_ahead:
                await manager.timestamps.ready(interrupts)
            await manager.commit(writer)

    async def _compact(self, writer: Transaction, first: int = 0) -> None:
        records = await self._newest_records(writer)
        summary = await self._summary(records)
        summary = msgspec.structs.replace(summary, first=max(summary.first, first))
        committed = await records.since(summary)
        await records.compact(committed, await self._extend(summary, committed, writer))

    async def _summary(self, records: CommitRecords) -> CommitSummary:
        """Return the stored summary, or an empty one that begins with the cluster's first id."""
        if (stored := await records.summary()) is not None:
            return stored
        drawn = self._ids.newest or await self.counter.last_value()
        first = (drawn & ~XID_MASK) + FIRST_XID
        return CommitSummary(first, first)

    async def _extend(
        self, summary: CommitSummary, committed: Collection[int], reader: Transaction
    ) -> CommitSummary:
        """Extend a summary up to the highest of the ids that had committed at its timestamp."""
        end = max(summary.first, summary.end, max(committed, default=0) + 1)
        if len(committed) == len(summary.undecided) + end - summary.end:
            return CommitSummary(summary.first, end)
        unseen = await self._running(reader)
        unseen |= await (await self._newest_records(reader)).committed_since(summary)
        undecided = (n for n in unseen.difference(committed) if n < end and summary.lacks(n))
        return CommitSummary(summary.first, end, tuple(sorted(undecided)))

    async def _running(self, reader: Transaction) -> set[int]:
        manager = self._manager
        here = await self._ids.running()
        await manager.catch_up(reader.interrupts)  # This brings news of processes that have begun.
        answers = await manager.coordination.coordinators.ask_coordinators(
            ListRunningIds(), list[int], reader.interrupts, lambda: here
        )
        return {number for answer in answers for number in answer}

    async def _newest_records(self, reader: Transaction) -> CommitRecords:
        await self._manager.catch_up(reader.interrupts)
        self._manager.check_epoch(reader)  # A deposed leader's commits may still succeed.
        return CommitRecords(self._manager.statement_store(reader))

    @contextmanager
    def _transaction(self, interrupts: Interrupts) -> Iterator[Transaction]:
        """Use a separate transaction, so that the records are in no client's read set."""
        transaction = self._manager.begin(0, interrupts)
        try:
            yield transaction
        finally:
            transaction.is_active = False  # The metrics do not count it as a rollback.
            self._manager.rollback(transaction)
