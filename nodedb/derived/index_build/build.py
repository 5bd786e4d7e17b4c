"""Carries out the steps of one online index build, as short transactions.

``nodedb.derived.index_build.steps`` decides what to do next from what is there; this does it. The
build holds SHARE UPDATE EXCLUSIVE on the table from its beginning to its end, so the table is not
altered or dropped meanwhile, while rows are read and written. Every step is one entry of the log
that the next start of the node can go on from.

A build runs for a client's statement, which ``follow``s it and interrupts it when the client loses
patience, or for nobody after a restart. What fails it is undone by the build itself: nobody needs
to be there for that. Only once that failed too (a full disk) is it left to a later attempt.

Every index is completed in the same way: once all writers make entries, the rows that may lack
theirs are locked and get them (``backfill``). A large table's entries are loaded before that
(``loading``), which leaves only the rows that were written meanwhile. Otherwise the build looks at
all rows (``stretch``): on a small table, in a cluster that is too old to load, and when it has lost
its process or a change log after the load. One node makes all entries, wherever the rows are.
"""

from __future__ import annotations

from contextlib import closing
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from nodedb.derived.fill import progress as phases
from nodedb.derived.fill.batches import FillBatches
from nodedb.derived.fill.lockers import wait_for_lockers
from nodedb.derived.fill.progress import BuildCounters
from nodedb.derived.fill.snapshot import is_large
from nodedb.derived.index_build.backfill import BackfillBatch, Contended, fill_rows, is_duplicated
from nodedb.derived.index_build.loading import IndexLoad
from nodedb.derived.index_build.records import (
    RECORDS,
    BuildRecord,
    ClearRecord,
    build_key,
    clear_key,
    read_build,
    write_record,
)
from nodedb.derived.index_build.steps import BuildStep, Observed, next_step
from nodedb.derived.index_build.stretch import TableStretch
from nodedb.kv.locks.table import SHARE_UPDATE_EXCLUSIVE
from nodedb.kv.metadata.claims import object_resource
from nodedb.runtime.errors import DamagedValue, LeaderChanged, SurelyNotCommitted
from nodedb.runtime.timers import pause_for
from nodedb.runtime.waiter import Interrupts, Waiter
from nodedb.txn.encoding.damage import damage_error
from nodedb.txn.locking.table_locks import Taken
from nodedb.txn.transaction import Transaction
from sql.catalog.changes import Author, CatalogOverlay
from sql.catalog.descriptor import Index, Schema, Table
from sql.errors import DiskFull, SqlError, StatementCompletionUnknown, UniqueViolation

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Hashable

    from nodedb.kv.locks.table import LockRequest
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.runtime.fibers import BuildRoutines
    from nodedb.runtime.timers import Timers
    from nodedb.txn.buffer.write_buffer import WriteWatcher
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.rows.cursors.routed_keys import ShardedKey
    from nodedb.txn.rows.store import StatementStore
    from sql.catalog.descriptor import IndexState
    from sql.executor.store import TableAccess
    from sql.types.memory_check import MemoryCheck

    _RowsWork = Callable[[StatementStore, list[ShardedKey]], Awaitable[BackfillBatch]]

BATCH_ROWS: Final = 1024
"""Rows of one batch: a few milliseconds, in which they stay locked against change."""
AGAIN_SECONDS: Final = 0.1
"""After a build has lost a leader."""
_LEADER_LOST: Final = SurelyNotCommitted, StatementCompletionUnknown


class BuildServices(NamedTuple):
    """What a build needs of its node.

    ``access_of`` compiles a table's index expressions; ``now`` is a SQL timestamp.
    """

    transactions: TransactionManager
    metadata: MetadataState
    timers: Timers
    access_of: Callable[[Table], TableAccess]
    now: Callable[[], int]
    routines: Callable[[int, Interrupts], BuildRoutines] | None = None


class Stopped(Exception):
    """The node stops or no longer leads: the build is left as it is for the next leader."""


def goes_on_elsewhere() -> StatementCompletionUnknown:
    """Return what the client is told whose build another node, or the next start, goes on with."""
    return StatementCompletionUnknown(
        "could not determine whether the index was built",
        detail="The node that was building it no longer leads; the next one goes on with it.",
        hint="Look for the index before creating it again.",
    )


class CleanupFailed(Exception):
    """A failed build could not be undone either; it is to be tried again later."""


class BuildLockOwner:
    """Holds the table's lock for a build: longer than any of its transactions."""

    def __init__(self, process_id: int) -> None:
        self.started = 0
        self.is_expendable = True
        self.held: list[Hashable] = []
        self.waiting: LockRequest | None = None
        self.deadlock_name = str(process_id)


class IndexBuild:
    """One build, begun or resumed. ``run`` is its coroutine, run once."""

    def __init__(
        self,
        services: BuildServices,
        index_oid: int,
        record: BuildRecord,
        process_id: int,
        *,
        lock_timeout_ms: int = 0,
        failure: SqlError | None = None,
    ) -> None:
        self.index_oid = index_oid
        self.table_id = record.table_id
        self.record = record
        self.owner = BuildLockOwner(process_id)
        self.interrupts = Interrupts()
        self.failure = failure
        self.progress = BuildCounters(process_id, record.table_id, index_oid, record.command)
        self.progress.row_count = record.row_count
        self._services = services
        self._manager = services.transactions
        self._epoch = services.transactions.epoch
        self._process_id = process_id
        self._lock_timeout_ms = lock_timeout_ms
        self.routines = services.routines and services.routines(process_id, self.interrupts)
        self._has_waited = False
        self._is_filled = False
        """All rows have their entries. The commit that publishes the index makes that durable."""
        self.is_unattended = False
        self.new_watcher: Callable[[], WriteWatcher] | None = None
        """Makes what holds each transaction to the size ceiling of the database."""
        self.check_memory: MemoryCheck | None = None
        """Holds each value and key to the memory ceiling of the session that began the build."""
        self.pace: Callable[[int, Interrupts], Awaitable[None]] | None = None
        """Waits for replicas after a fill has written so many bytes."""
        self._access: TableAccess | None = None
        self._followers: list[Waiter[None]] = []

    # For the statement that started the build

    async def take_lock(self, *, waits: bool = True) -> bool:
        """Lock the table for the whole build; False if it is not free, and not waited for."""
        manager, mode = self._manager, SHARE_UPDATE_EXCLUSIVE
        # It only carries the epoch and the interrupts: nothing runs in it.
        asker = Transaction(0, self._process_id, self.interrupts, 0)
        asker.epoch = self._epoch
        taken = await manager.table_locks.take(
            asker, self.table_id, mode, owner=self.owner, waits=waits
        )
        return taken is not Taken.NOT

    def follow(self) -> Waiter[None]:
        """Return what completes when the build has ended, with its error if it failed."""
        waiter: Waiter[None] = Waiter()
        self._followers.append(waiter)
        return waiter

    def interrupt(self, error: BaseException) -> None:
        """End the build at its next safe point with this error."""
        self.interrupts.interrupt(error)

    def finish(self, error: BaseException | None) -> None:
        """Release the table and tell those who follow how it ended."""
        self._manager.locks.forget(self.owner)
        self._manager.table_locks.release_all(self.owner)
        if self.routines is not None:
            self.routines.close()
        followers, self._followers = self._followers, []
        for waiter in followers:
            if error is None:
                waiter.set_result(None)
            else:
                waiter.set_error(error)

    # The steps

    async def run(self) -> None:
        """Take step after step until nothing is left to do.

        Raises the SqlError that ended the build, once it is undone; CleanupFailed; Stopped.
        """
        self.is_unattended = not self._followers
        is_done = is_disturbed = False
        while not is_done:
            try:
                if is_disturbed:
                    is_disturbed = False
                    await pause_for(self._services.timers, self.interrupts, AGAIN_SECONDS)
                step = next_step(await self._observe())
                is_done = step is BuildStep.DONE
                if not is_done:
                    await self._take(step)
            except SqlError as error:
                self.check_epoch()
                # A group has changed its leader: the table's lock stands, and the record tells.
                is_disturbed = isinstance(error, _LEADER_LOST)
                if not is_disturbed:
                    self._on_failure(error)
            except DamagedValue as damage:
                self.check_epoch()
                catalog = self._services.metadata.catalog
                self._on_failure(damage_error(damage, catalog, lambda _table, _positions: True))
        if self.failure is not None:
            raise self.failure

    def check_epoch(self) -> None:
        """Raise Stopped if the table's lock was lost with the epoch that held it."""
        if self._manager.epoch != self._epoch:
            raise Stopped

    def _on_failure(self, error: SqlError) -> None:
        """Remember why the build failed, and go on, uninterrupted, with undoing it.

        Raises CleanupFailed when there is nothing to undo or that is what failed, and, where nobody
        waits for an answer, when the disk is full: then the build itself may go on later. Stopped
        when another node leads the data, which goes on with it.
        """
        if isinstance(error, LeaderChanged):
            raise Stopped from error
        has_memory_later = isinstance(error, DiskFull) and self.is_unattended
        if self.failure is not None or self._state() == "public" or has_memory_later:
            raise CleanupFailed(str(error)) from error
        self.failure = error
        self.interrupts = Interrupts()

    async def _observe(self) -> Observed:
        await self._manager.settle(*RECORDS)
        record = read_build(self._manager.group, self.index_oid)
        return Observed(
            state=self._state(),
            is_recorded=record is not None,
            is_filled=self._is_filled or (record is not None and record.is_filled),
            has_waited=self._has_waited,
            has_failed=self.failure is not None,
            keeps_invalid=self.record.keeps_invalid,
        )

    def _find(self) -> tuple[Table, Index] | None:
        """Return the table and the index as they are now, None if one is gone."""
        table = self._services.metadata.catalog.table(self.table_id)
        if table is None:
            return None
        index = next((i for i in table.indexes if i.id == self.index_oid), None)
        return None if index is None else (table, index)

    def _locked(self) -> tuple[Table, Index]:
        found = self._find()
        assert found is not None, "the table is locked"
        return found

    def _state(self) -> IndexState | None:
        found = self._find()
        return None if found is None else found[1].state

    async def _take(self, step: BuildStep) -> None:
        match step:
            case BuildStep.WAIT_FOR_WRITERS:
                await self._wait_for_writers()
            case BuildStep.ADVANCE:
                self._has_waited = False
                await self._advance()
            case BuildStep.BACKFILL:
                self.progress.begin_phase(phases.SCANNING_TABLE)
                await self._backfill()
            case BuildStep.PUBLISH:
                await self._change_state("public")
            case BuildStep.REMOVE:
                await self._change_catalog(_without, cleared_id=self._locked()[1].index_id)
            case BuildStep.FORGET:
                transaction = self.begin()
                self._clear_later(transaction, self._stored_record().loading_id)
                write_record(transaction, build_key(self.index_oid), None)
                await self._manager.commit(transaction)
            case BuildStep.DONE:
                raise AssertionError(step)

    async def _wait_for_writers(self) -> None:
        is_first = self._state() == "delete_only"
        self.progress.begin_phase(
            phases.WAITING_FOR_WRITERS if is_first else phases.WAITING_FOR_VALIDATION
        )
        await wait_for_lockers(
            self._manager,
            self._services.metadata.catalog.schema_version,
            self.interrupts,
            self.progress,
            self._lock_timeout_ms,
        )
        self._has_waited = True

    # Transactions

    def begin(self) -> Transaction:
        """Start one of the build's transactions."""
        self.check_epoch()
        transaction = self._manager.begin(self._process_id, self.interrupts)
        transaction.is_expendable = True
        if self.new_watcher is not None:
            transaction.buffer.watch_writes(self.new_watcher())
        return transaction

    def _stored_record(self) -> BuildRecord:
        record = read_build(self._manager.group, self.index_oid)
        assert record is not None, self.index_oid
        return record

    async def _change_state(self, state: IndexState) -> None:
        await self._change_catalog(lambda table, index: _with(table, replace(index, state=state)))

    async def _change_catalog(
        self,
        change: Callable[[Table, Index], Table],
        *,
        cleared_id: int = 0,
        record: BuildRecord | None = None,
    ) -> None:
        """Commit a new descriptor of the table, made from the newest; nothing when it is gone.

        With it go the build's new ``record``, and the note that the entries of an id must go.
        """
        transaction = self.begin()
        try:
            await self._manager.table_locks.take(
                transaction, object_resource(self.table_id), SHARE_UPDATE_EXCLUSIVE
            )
            found = self._find()
            if found is None:
                await self._manager.commit(transaction)
                return
            self._clear_later(transaction, cleared_id)
            if record is not None:
                write_record(transaction, build_key(self.index_oid), record)
            overlay = CatalogOverlay(self._services.metadata.catalog)
            overlay.put(change(*found))
            overlay.statements.append(self.record.command)
            first = self.record
            author = Author(first.user, first.process_id, first.client, self._services.now())
            changes = overlay.changes(author)
            assert changes is not None
            await self._manager.commit(
                transaction, lambda: changes.encode(self._manager.recent_timestamp())
            )
        except BaseException:
            self._manager.rollback(transaction)
            raise

    def _clear_later(self, transaction: Transaction, index_id: int) -> None:
        if index_id and (table := self._services.metadata.catalog.table(self.table_id)):
            key = clear_key(table.storage_id, index_id)
            write_record(transaction, key, ClearRecord(table_id=table.id))

    # The fill

    async def checkpoint(self, byte_count: int = 0) -> None:
        """Let others run amid the fill, and raise what is to end it."""
        if byte_count and self.pace is not None:
            await self.pace(byte_count, self.interrupts)
        await self._manager.give_way()
        self.interrupts.check()

    async def _advance(self) -> None:
        """Reach ``write_only``, on a large table with all entries."""
        (table, index), record = self._locked(), self._stored_record()
        batches = FillBatches(self._manager, self, table)
        if not (record.is_loaded or await is_large(batches)):
            await self._change_state("write_only")
            return
        number = table.next_index_id
        await self._change_catalog(
            lambda newest, _: replace(newest, next_index_id=number + 1),
            cleared_id=record.loading_id,
            record=replace(record, loading_id=number),
        )
        only = replace(table, indexes=(replace(index, index_id=number, state="public"),))
        access, self.progress.row_count = self._services.access_of(only), 0
        with closing(IndexLoad(batches, access, self.progress, self._lock_timeout_ms)) as load:
            try:
                await load.load()
            except UniqueViolation as error:
                raise self._duplicated(error) from error
            await self._change_catalog(
                lambda newest, old: _with(newest, replace(old, index_id=number, state=index.state)),
                cleared_id=index.index_id,
                record=replace(record, loading_id=0, is_loaded=True),
            )
            await self._repair(load)

    async def _repair(self, load: IndexLoad) -> None:
        """Hand the loaded entries over to the writers, one state after the other."""
        await self._wait_for_writers()
        await load.repair_stale(partial(self._in_batches, load.remove_loaded))
        self._has_waited = False
        await self._change_state("write_only")
        await self._wait_for_writers()
        self._is_filled = await load.repair_missing(partial(self._in_batches, self._fill))

    # The backfill

    async def _backfill(self) -> None:
        """Make the missing entries of the stretch at which the record stands, and move it on."""
        (table, index), record = self._locked(), self._stored_record()
        self.progress.row_count = record.row_count
        take = partial(self._in_batches, self._fill, counts_rows=True)
        stretch = TableStretch(
            FillBatches(self._manager, self, table), index.index_id, record.position
        )
        await stretch.hand_over(take, is_first=not record.row_count)
        if stretch.position is None:
            self._is_filled = True
            return
        row_count = record.row_count + stretch.row_count
        record = replace(record, position=stretch.position, row_count=row_count)
        transaction = self.begin()
        write_record(transaction, build_key(self.index_oid), record)
        await self._manager.commit(transaction)

    async def _in_batches(
        self, work: _RowsWork, places: list[ShardedKey], *, counts_rows: bool = False
    ) -> None:
        """Do work on rows. A batch that has met a lock is followed by one that waits for it.

        With ``counts_rows`` the progress view shows them as done; a load has counted its own.
        """
        contended: Contended | None = None
        at = 0
        while at < len(places):
            batch = await self._commit_batch(work, places[at : at + BATCH_ROWS], contended)
            self.progress.key_count += batch.row_count
            if counts_rows:
                self.progress.row_count += batch.row_count
            at, contended = at + batch.row_count, batch.contended
            await pause_for(self._services.timers, self.interrupts, 0)
            self.interrupts.check()

    async def _commit_batch(
        self, work: _RowsWork, places: list[ShardedKey], contended: Contended | None
    ) -> BackfillBatch:
        """Run work in a transaction. Repeat it after the loss of a leader, to keep the stretch."""
        manager = self._manager
        while True:
            transaction = self.begin()
            try:
                if contended is not None and not manager.locks.try_acquire(transaction, *contended):
                    await manager.wait_for_lock(transaction, *contended)
                await manager.catch_up(self.interrupts)
                self.check_epoch()
                batch = await work(manager.statement_store(transaction), places)
                await manager.commit(transaction)
            except BaseException as error:
                manager.rollback(transaction)
                if not isinstance(error, _LEADER_LOST):
                    raise
            else:
                return batch
            self.check_epoch()
            await pause_for(self._services.timers, self.interrupts, AGAIN_SECONDS)

    async def _fill(self, store: StatementStore, places: list[ShardedKey]) -> BackfillBatch:
        """Buffer the missing entries of some rows."""
        table, index = self._locked()
        if self._access is None or self._access.table is not table:
            self._access = self._services.access_of(table)
        try:
            return await fill_rows(store, self._access, index.index_id, places)
        except UniqueViolation as error:
            raise self._duplicated(error) from error

    def _duplicated(self, error: UniqueViolation) -> UniqueViolation:
        table, _ = self._locked()
        schema = self._services.metadata.catalog.get(table.schema_id)
        assert isinstance(schema, Schema)
        return is_duplicated(error, table, schema.name)


def _with(table: Table, index: Index) -> Table:
    return replace(table, indexes=tuple(index if i.id == index.id else i for i in table.indexes))


def _without(table: Table, index: Index) -> Table:
    return replace(table, indexes=tuple(i for i in table.indexes if i is not index))
