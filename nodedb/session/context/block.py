"""A session's transaction block, implicit or explicit; savepoints of rows, locks, DDL, settings.

States as ReadyForQuery shows them: idle ``I``, in a block ``T``, failed block ``E``. An implicit
transaction (a statement outside BEGIN, or all statements of one simple query) is ``I`` to the
client and ends at Sync.

A feature takes part in savepoints and commits as an attachment
(``nodedb.session.context.attachments``), and needs no change here.

Source: PostgreSQL docs, "Message Flow", "Transactions"; BEGIN, SAVEPOINT, ROLLBACK TO reference
pages.
"""

from __future__ import annotations

import math
from functools import partial
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from nodedb.derived.feed.replaced import write_replacements
from nodedb.runtime.clock import sql_timestamp
from nodedb.runtime.errors import LeaderChanged
from nodedb.session.context.attachments import (
    ATTEMPT,
    TRANSACTION,
    Attachments,
    Callbacks,
    ConstraintModes,
)
from nodedb.session.context.limits.size_accounts import SizeAccount, SizeCharges
from nodedb.session.context.portals import Portals
from nodedb.session.context.statistics.database_statistics import DatabaseStatistics, SessionTimes
from nodedb.txn.commit.prepared_rows import LONG_BYTES
from nodedb.txn.commit.recording import record_changes
from nodedb.txn.coordination.charges import charge_of
from nodedb.txn.liveness.calls import started
from nodedb.txn.locking.read_locks import relations_read
from nodedb.txn.locking.unlocked_reads import lock_again, note_unlocked
from nodedb.txn.statistics.counts import undo_writes
from sql.catalog.changes import Author, CatalogOverlay, IdAllocator
from sql.catalog.temporary import is_private
from sql.errors import InFailedSqlTransaction, InvalidSavepointSpecification, NoActiveSqlTransaction
from sql.executor.constraints.deferred_checks import Deferrable, DeferredChecks

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable

    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.write_throttle import Charge
    from nodedb.runtime.waiter import Interrupts, Waiter
    from nodedb.session.context.attachments import Attachment
    from nodedb.session.context.limits.timeouts import Timeouts
    from nodedb.session.variables.settings import Settings
    from nodedb.txn.buffer.origin import CommitOrigin
    from nodedb.txn.locking.unlocked_reads import UnlockedTables
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.participants import Participants
    from nodedb.txn.rows.store import StatementStore
    from nodedb.txn.statistics.counts import CountKey
    from nodedb.txn.transaction import Transaction, UndoMark
    from sql.catalog.changes import OverlayMark
    from sql.catalog.descriptor import Index, Table
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.executor.constraints.deferred_checks import DeferredMark

PLAIN_WRITES_MAX: Final = 256
"""A transaction of more writes is committed by a coroutine, which lets others in between."""
BlockState = Literal["idle", "implicit", "open", "failed"]


CARRIED_SNAPSHOT_SECONDS: Final = 5.0
"""An older snapshot stays in its process, because garbage collection could miss it on its way."""


class SavepointMark(NamedTuple):
    """Where all parts of a transaction stood at a savepoint."""

    name: str
    mark: UndoMark
    overlay: OverlayMark | None
    settings: int
    deferred: DeferredMark
    attached: dict[Attachment, object]
    portals: int
    counts: dict[CountKey, int]


class TransactionBlock:
    """One session's transaction state."""

    __slots__ = (
        "_allocate_id",
        "_commit_waiter",
        "_defers_index",
        "_interrupts",
        "_manager",
        "_metadata",
        "_portals",
        "_process_id",
        "_savepoints",
        "_settings",
        "_throttle",
        "_timeouts",
        "_unlocked",
        "attached",
        "author",
        "catalog_index",
        "charges",
        "chosen_time",
        "commits_with_answer",
        "deferred",
        "first_catalog",
        "forwarded_state",
        "has_snapshot",
        "is_handed_over",
        "is_lost",
        "lasting_count",
        "may_have_committed",
        "origin",
        "overlay",
        "point_store",
        "read_timestamp",
        "record_request",
        "rights_catalog",
        "session_time",
        "shared_snapshot",
        "started_at",
        "state",
        "statistics",
        "timed_query",
        "times",
        "transaction",
    )

    def __init__(
        self,
        manager: TransactionManager,
        metadata: MetadataState,
        allocate_id: IdAllocator,
        settings: Settings,
        process_id: int,
        interrupts: Interrupts,
        *,
        portals: Portals | None = None,
        author: Callable[[], Author] = Author,
        statistics: DatabaseStatistics | None = None,
        timeouts: Timeouts | None = None,
    ) -> None:
        """Begin idle. ``portals`` end with savepoints, ``author`` says who commits.

        ``statistics`` is where transactions are counted as they end.
        """
        self._manager = manager
        self._throttle = manager.replicator.applier.throttle
        self._metadata = metadata
        self._allocate_id = allocate_id
        self._settings = settings
        self._timeouts = timeouts
        settings.on_transaction_timeout = self._follow_timeout
        self._defers_index = self._is_index_deferred  # Bound once, and not for each transaction.
        self._process_id = process_id
        self._interrupts = interrupts
        self._portals = Portals() if portals is None else portals
        self.author = author
        self.statistics = statistics or DatabaseStatistics()
        self.times = SessionTimes(self.statistics)
        self.state: BlockState = "idle"
        self.forwarded_state: BlockState = "idle"
        """The state of the block that the session has open at another node."""
        self.is_lost = False
        """The block stands for one that was lost at another node, with its savepoints."""
        self.transaction: Transaction | None = None
        self.charges: SizeCharges | None = None
        """Set while a size ceiling binds the session."""
        self.point_store: StatementStore | None = None
        """For the fast path: its statements read the newest rows, or the one snapshot."""
        self.overlay: CatalogOverlay | None = None
        self.origin: CommitOrigin | None = None
        """What slots are told about the source of every commit from now on."""
        self.first_catalog = metadata.catalog
        """The catalog shortly before the transaction took its snapshot, and no newer."""
        self.started_at = 0
        self.deferred = DeferredChecks(self._is_deferred)
        self._savepoints: list[SavepointMark] = []
        self._unlocked: UnlockedTables | None = None
        """What the transaction may have read under locks that a savepoint has released."""
        self.attached = Attachments()
        self.has_snapshot = False
        """A statement of the transaction has read or written: its characteristics are settled."""
        self.is_handed_over = False
        """The fast path began the transaction and left its one statement to the ordinary path."""
        self._commit_waiter: Waiter[int] | None = None
        self.commits_with_answer = False
        """True while a forwarded request runs that commits by itself, as its batch ends."""
        self.record_request: Callable[[Transaction], Awaitable[None]] | None = None
        """At a home's leader, adds the record of a forwarded request to what ``commit`` writes."""
        self.shared_snapshot = 0
        """The caller's snapshot, while a stable function's statement is planned for it."""
        self.timed_query: object = None
        """The SELECT whose own AS OF SYSTEM TIME has placed the transaction."""
        self.chosen_time = ""
        """The AS OF SYSTEM TIME of the transaction, as a statement or its session has given it."""
        self.session_time = ""
        """What ``nodedb.as_of_system_time`` was when that time was chosen."""
        self.read_timestamp = 0
        """Where the transaction reads in the past, at this timestamp; 0: it does not."""
        self.rights_catalog: CatalogSnapshot | None = None
        """A catalog whose privileges all held at that timestamp, if one is known."""
        self.catalog_index = 0
        """The newest catalog change that it has committed."""
        self.may_have_committed = False
        """Set when a commit with effects begins. ``nodedb.pgwire.answer_guard`` resets it."""
        self.lasting_count = 0
        """Transactions that have ended with something that running them again would repeat."""

    def ensure_transaction(self, now: int) -> Transaction:
        """Return the running transaction, starting an implicit one if there is none."""
        transaction, settings = self.transaction, self._settings
        if transaction is None:
            transaction = self.transaction = self._manager.begin(self._process_id, self._interrupts)
            transaction.defers = self._defers_index
            if self.charges is not None:
                transaction.buffer.watch_writes(self.charges)
            if self.read_timestamp:
                transaction.snapshot = self.read_timestamp
            self.first_catalog = self._metadata.catalog
            self.started_at = now
            self._unlocked = None
            self.has_snapshot = self.is_handed_over = False
            if self.state == "idle":
                self.state = "implicit"
        elif transaction.epoch != self._manager.epoch:
            self._follow_epoch(transaction)
        transaction.lock_timeout_ms = settings.lock_timeout_ms
        transaction.log_waits_ms = settings.log_waits_ms
        transaction.logs_lock_failures = settings.logs_lock_failures
        if settings.transaction_timeout_ms:
            self._follow_timeout()
        if transaction.buffer.bytes_max != settings.transaction_bytes_max:
            transaction.buffer.limit(settings.transaction_bytes_max)
        if settings.is_snapshot or transaction.is_snapshot or self.read_timestamp:
            self.follow_isolation()
            if not transaction.snapshot:
                self.first_catalog = self._metadata.catalog
        return transaction

    def charge_to(self, account: SizeAccount | None) -> None:
        """Count writes against a database's size ceiling, those of the open transaction too."""
        if self.charges is not None:
            if self.charges.account is account:
                return
            self.charges.settle(committed=False)
        self.charges = None if account is None else SizeCharges(account)
        if self.transaction is not None:
            self.transaction.buffer.watch_writes(self.charges)

    def _follow_timeout(self, elapsed_ms: int = 0) -> None:
        """Have transaction_timeout run while it is set and a transaction is alive."""
        limit_ms, transaction = self._settings.transaction_timeout_ms, self.transaction
        if not limit_ms or transaction is None or not transaction.is_active:
            self._stop_timeout()
        elif self._timeouts is not None:
            self._timeouts.start_transaction(limit_ms - elapsed_ms)

    def _stop_timeout(self) -> None:
        if self._timeouts is not None:
            self._timeouts.stop_transaction()

    def begin(self, now: int) -> bool:
        """BEGIN; False when a block is open already (the caller warns).

        An implicit transaction becomes the block's.
        """
        if self.state in ("open", "failed"):
            return False
        self.ensure_transaction(now).is_block = True
        self.state = "open"
        self.times.begin_block()
        return True

    def read_at(self, timestamp: int) -> None:
        """Have the transaction, or the next one, see all that was committed up to a timestamp.

        The caller knows that this replica has it, and lets the transaction write nothing.
        """
        self.read_timestamp = timestamp
        metadata = self._metadata
        self.rights_catalog = metadata.catalog if timestamp >= metadata.rights_since else None
        if self.transaction is not None:
            self.transaction.snapshot = timestamp
            self.follow_isolation()

    def enter_present(self) -> None:
        """Take back where the next transaction was to begin, if none has."""
        if self.state == "idle":
            self.read_timestamp = 0
            self.rights_catalog = None

    @property
    def client_state(self) -> BlockState:
        """The state of the block that the client is in, wherever that runs."""
        return self.state if self.forwarded_state == "idle" else self.forwarded_state

    @property
    def is_placed(self) -> bool:
        """Tell whether the transaction reads at a timestamp that was chosen for it."""
        return self.read_timestamp > 0

    def _follow_epoch(self, transaction: Transaction) -> None:
        """Let a transaction that has done nothing go on in another epoch; 40001 for others.

        What reads in the past needs no leader, and a spared reader waits for the next epoch.
        """
        if transaction in self._manager.spared:
            return
        if transaction.number or (self.is_touched and not self.read_timestamp):
            self._manager.check_epoch(transaction)
        transaction.epoch = self._manager.epoch
        self.point_store = None

    @property
    def participants(self) -> Participants | None:
        """What the transaction has in the data groups, where there are several."""
        return None if self.transaction is None else self.transaction.participants

    @property
    def may_repeat(self) -> bool:
        """Tell whether what runs may be run again from its start, where it was outside a block."""
        transaction = self.transaction
        is_alone = self.state in ("idle", "implicit")
        return is_alone and (transaction is None or not transaction.has_other_effects)

    @property
    def is_touched(self) -> bool:
        """Tell whether the transaction has done more than set variables and compute expressions.

        Then it belongs to this node, and to the epoch in which it began.
        """
        transaction = self.transaction
        return transaction is not None and bool(
            transaction.held
            or (transaction.snapshot and transaction.is_snapshot)
            or self._savepoints
            or self._has_more_than_reads(transaction)
        )

    @property
    def has_written(self) -> bool:
        """Tell whether the transaction has changed rows or the catalog."""
        transaction = self.transaction
        return transaction is not None and bool(
            transaction.buffer.writes
            or transaction.buffer.encoded_writes.slices
            or transaction.buffer.cleared
            or self.overlay is not None
        )

    def _has_more_than_reads(self, transaction: Transaction) -> bool:
        return bool(
            transaction.has_lost_locks
            or self.has_written
            or transaction.has_other_effects
            or (self.attached and any(each.has_work() for each in self.attached))
        )

    @property
    def may_leave(self) -> bool:
        """Tell whether another process could ``adopt`` the open block, and lose nothing of it."""
        transaction = self.transaction
        return not (
            self.state != "open"
            or transaction is None
            or (transaction.held and (transaction.buffer.writes or not self.carried_reads()))
            or (transaction.snapshot and transaction.is_snapshot and not self._carries_snapshot())
            or (self._savepoints and not self._carries_any_reads())
            or self._has_more_than_reads(transaction)
            or self.is_placed
            or (self.attached and any(each.has_state() for each in self.attached))
            or transaction.number
        )

    def carried_reads(self) -> tuple[int, ...]:
        """Return the locked relations if it has only read, and may take their locks along.

        Unless its session reads at replicas, it may do so only for replicated tables.
        """
        transaction, mirrors = self.transaction, self._manager.coordination.snapshots.mirrors()
        if transaction is None or mirrors is None or transaction.epoch != self._manager.epoch:
            return ()
        if self._reads_at_replicas():
            return self.relations_read() or ()
        relations = (mirrors.tables and self.relations_read()) or ()
        tables = filter(None, map(self._metadata.catalog.table, relations))
        return relations if all(each.is_replicated for each in tables) else ()

    def _reads_at_replicas(self) -> bool:
        return (
            self._settings.reads_at_replicas
            and self._manager.coordination.snapshots.replica_snapshots() is not None
        )

    def _carries_any_reads(self) -> bool:
        """Tell whether it has only read, and may take along more than locks."""
        transaction = self.transaction
        return (
            self._reads_at_replicas()
            and transaction is not None
            and transaction.epoch == self._manager.epoch
            and self.relations_read() is not None
        )

    def _carries_snapshot(self) -> bool:
        """Tell whether another process with the present catalog could go on at its snapshot."""
        transaction, catalog = self.transaction, self._metadata.catalog
        assert transaction is not None
        return (
            self._carries_any_reads()
            and not self.attached  # One has the text of ``pg_current_snapshot()``.
            and self.first_catalog is catalog
            and (transaction.catalog is None or transaction.catalog is catalog)
            and not (transaction.has_unchecked_reads or self._unlocked)
            and self._manager.clock.monotonic() - transaction.began < CARRIED_SNAPSHOT_SECONDS
        )

    def relations_read(self) -> tuple[int, ...] | None:
        """Return what the transaction has locked, or None if it has done more than read."""
        if self.transaction is None or self.overlay is not None:
            return None
        if self.attached and any(each.has_state() for each in self.attached):
            return None
        return relations_read(self._manager.locks, self.transaction)

    def export_savepoints(self) -> list[tuple[str, int, int]]:
        """Return each savepoint's name, and how many locks and changes of variables precede it."""
        return [(each.name, each.mark.locks, each.settings) for each in self._savepoints]

    def adopt_savepoints(self, savepoints: Iterable[tuple[str, int, int]]) -> None:
        """Take over those of a block that has only read, whose locks and variables are here."""
        for name, lock_count, settings in savepoints:
            made = self._savepoints[self.begin_subtransaction(name)]
            mark = made.mark._replace(locks=lock_count)
            self._savepoints[-1] = made._replace(mark=mark, settings=settings)

    def leave(self) -> None:
        """Go idle because another process adopts the block. Its variables stay until it ends."""
        transaction = self.transaction
        assert transaction is not None
        self._portals.close_unnamed()  # It has no other.
        self._savepoints.clear()
        transaction.is_active = False  # It is counted where it ends.
        self._manager.rollback(transaction)
        if transaction.counts:
            self.statistics.end_transaction(transaction.counts, committed=True)
        self._stop_timeout()
        self.state, self.started_at = "idle", 0
        self.transaction = self.point_store = None

    def adopt(self, started_at: int, *, has_snapshot: bool) -> None:
        """Go on with a block that has left another node; its modes are variables, already set."""
        assert self.state == "idle", self.state
        transaction = self.ensure_transaction(started_at)
        # It is as old as its BEGIN, for the choice of a deadlock's victim.
        age_us = max(sql_timestamp(self._manager.clock.wall_us()) - started_at, 0)
        transaction.began -= age_us / 1e6
        settings = self._settings
        if settings.transaction_timeout_ms and not settings.is_set_in_transaction(
            "transaction_timeout"
        ):
            self._stop_timeout()
            self._follow_timeout(age_us // 1000)
        self.state, transaction.is_block = "open", True
        self.times.begin_block()
        self.has_snapshot = has_snapshot

    def begin_failed(self, now: int) -> None:
        """Be in a failed block: the one at another node is lost, the client has to end it."""
        self.begin(now)
        self.is_lost = True
        self.fail()

    def abandon(self) -> None:
        """Go idle without an outcome: what this block stood for ends elsewhere."""
        if self.transaction is not None:
            self._manager.rollback(self.transaction)
            self.transaction = None
        self._finish(committed=False)

    def follow_isolation(self) -> None:
        """Take note of the isolation level just set.

        The running transaction learns it before its first statement. READ ONLY spares it the
        validation only if it can neither have written already nor write after a savepoint's end.
        """
        transaction, settings = self.transaction, self._settings
        if transaction is not None:
            is_as_of = self.read_timestamp > 0
            transaction.is_snapshot = settings.is_snapshot or is_as_of
            may_write = not settings.is_read_only or (
                transaction.is_validated and (self.has_snapshot or self.in_subtransaction)
            )
            transaction.is_validated = settings.is_serializable and may_write and not is_as_of

    def ensure_overlay(self) -> CatalogOverlay:
        """Return the transaction's catalog changes, over the newest catalog."""
        if self.overlay is None:
            self.overlay = CatalogOverlay(self._metadata.catalog, self._allocate_id)
            self.overlay.write_count = self._write_count
        else:
            self.overlay.rebase(self._metadata.catalog)
        return self.overlay

    def _write_count(self) -> int:
        return 0 if self.transaction is None else len(self.transaction.buffer.undo)

    def effect_count(self) -> int:
        """Return a number that grows once there is more for a rollback to take back."""
        definitions = 0 if self.overlay is None else self.overlay.mark().steps
        callbacks = self.attached.find(Callbacks)  # Among them is the one that sends notifications.
        at_commit = 0 if callbacks is None else len(callbacks.on_commit)
        return self._write_count() + definitions + at_commit + self.attached.outside_writes()

    def check_usable(self) -> None:
        """Raise InFailedSqlTransaction (25P02) in a failed block."""
        if self.state == "failed":
            raise InFailedSqlTransaction(
                "current transaction is aborted, commands ignored until end of transaction block"
            )

    def note_other_effects(self) -> None:
        """Note that the running statement does what cannot be taken back."""
        if self.transaction is not None:
            self.transaction.has_other_effects = True

    def validate(self) -> None:
        """Fail (40001) if COMMIT would, as things stand: a serializable transaction's reads."""
        transaction = self.transaction
        if transaction is not None and transaction.reads is not None and transaction.has_changes:
            self._manager.validate(transaction)

    def restart(self) -> None:
        """Take the implicit transaction back to its beginning, where it has read nothing yet."""
        assert self.transaction is not None
        self.attached.end(ATTEMPT, committed=False)
        self._manager.restart(self.transaction)
        self.transaction.snapshot = self.read_timestamp  # A read in the past stays at its time.
        self.transaction.counts.clear()
        self.point_store = self._unlocked = None
        self.overlay = None
        self.deferred.clear()
        self._settings.rollback_to(0)

    async def commit(self) -> int:
        """Commit what there is and go idle; returns the metadata index of DDL, or 0.

        A failed block is rolled back. The caller has run the deferred checks. On an error nothing
        was committed and the block is idle.
        """
        if self.state == "failed":
            self.rollback()
            return 0
        transaction, overlay, attached = self.transaction, self.overlay, self.attached
        index = 0
        charge: Charge | None = None
        if transaction is not None:
            try:
                if self._throttle.is_on and (overlay is None or not overlay.is_changed):
                    charge = charge_of(transaction, self._manager.coordination)
                if transaction.has_lost_locks and transaction in self._manager.spared:
                    await self._interrupts.wait(self._manager.spared[transaction])
                for each in attached:  # One may attach another, of a higher rank.
                    await each.prepare()
                transaction.has_ddl = overlay is not None and overlay.is_changed
                if self._unlocked and transaction.has_changes:
                    await lock_again(
                        self._unlocked, self._manager.table_locks, self._metadata, transaction
                    )
                for each in attached:
                    await each.write_records(transaction)
                if self._metadata.records_changes or overlay is not None:
                    await self._describe_for_slots(transaction, overlay)
                else:
                    transaction.is_unrecorded = True
                if transaction.buffer.cleared and overlay is not None and not overlay.is_changed:
                    # No entry says that these ids were used: after a restart others get them.
                    transaction.buffer.forget_cleared()
                if self.record_request is not None:
                    await self.record_request(transaction)
                await self._manager.prepare_commit(transaction)
                self._stop_timeout()  # The client has to learn the outcome.
                for each in attached:
                    await each.commit_elsewhere()
                change = None
                if overlay is not None and overlay.is_changed:
                    change = partial(self._catalog_change, overlay)
                    transaction.is_ddl_private = is_private(overlay, self._process_id)
                has_rows = transaction.has_rows
                if (has_rows or change is not None) and self._manager.timestamps.is_ahead:
                    await self._manager.timestamps.ready(self._interrupts)
                if transaction.epoch != self._manager.epoch:
                    self._follow_epoch(transaction)
                if has_rows or change or (attached and any(each.has_effects for each in attached)):
                    self.may_have_committed = True
                for each in attached:  # For a transaction that only notifies, this is the commit.
                    await each.foretell(transaction)
                index = await self._manager.commit(transaction, change)
            except BaseException as error:
                for each in attached:
                    each.call_off(error)
                self.rollback()
                raise
        ending = attached[:]
        self._finish(committed=True)
        if index:
            self.catalog_index = index
        for each in ending:
            await each.after_commit()
        if charge is not None:
            await self._pause(charge)
        return index

    async def _pause(self, charge: Charge) -> None:
        """Let an overloaded disk catch up with what the session has committed."""
        milliseconds = self._settings.statement_timeout_ms
        await self._throttle.pause(charge, self._interrupts, milliseconds / 1000 or math.inf)

    async def _describe_for_slots(
        self, transaction: Transaction, overlay: CatalogOverlay | None
    ) -> None:
        if self._metadata.records_changes:
            for _ in record_changes(transaction, overlay, self.origin):
                await self._manager.give_way()
                transaction.check_cancel()
            return
        transaction.is_unrecorded = True
        if overlay is not None and overlay.replacements:
            await write_replacements(self._manager, self._metadata, overlay, transaction)

    def is_plain(self) -> bool:
        """Tell whether committing it means rows alone: nothing to check, to call or to publish."""
        transaction, overlay = self.transaction, self.overlay
        return (
            transaction is not None
            and not transaction.buffer.cleared
            and not self._unlocked
            and not transaction.has_lost_locks
            and not self.has_waiting_checks()
            and len(transaction.buffer.undo) <= PLAIN_WRITES_MAX
            and transaction.buffer.byte_count <= LONG_BYTES
            and not (self.attached and any(each.has_work() for each in self.attached))
            and self.record_request is None
            and not self._manager.timestamps.is_ahead
            and (overlay is None or not overlay.is_changed)
        )

    def commit_rows(self) -> Waiter[int] | None:
        """Begin to commit a plain transaction; None when it is over already, having no rows.

        Otherwise ``finish_commit`` follows when the waiter is done. On an error nothing was
        committed and the block is idle.
        """
        assert self.transaction is not None
        try:
            if self._metadata.records_changes:
                list(record_changes(self.transaction, self.overlay, self.origin))
            else:
                self.transaction.is_unrecorded = True
            if self._throttle.is_on:
                self._commit_waiter = self._commit_rows_and_pause(self.transaction)
            else:
                self._commit_waiter = self._manager.commit_rows(self.transaction)
        except BaseException:
            self.rollback()
            raise
        if self._commit_waiter is None:
            self._finish(committed=True)
        else:
            self.may_have_committed = True
        return self._commit_waiter

    def _commit_rows_and_pause(self, transaction: Transaction) -> Waiter[int] | None:
        """Begin a commit that ends the block by itself, so that its pause holds no lock."""
        charge = charge_of(transaction, self._manager.coordination)
        committed = self._manager.commit_rows(transaction)
        if charge is None or committed is None:
            return committed
        return started(self._finish_and_pause(committed, charge))

    async def _finish_and_pause(self, committed: Waiter[int], charge: Charge) -> int:
        was_done = committed.done
        index = await committed
        if not was_done:  # Otherwise ``commit_rows`` has yet to return.
            self.finish_commit(None)
            await self._pause(charge)
        return index

    def end_reading(self) -> None:
        """Commit an implicit transaction that has only read. No request has to be recorded."""
        assert self.transaction is not None
        waiter = self._manager.commit_rows(self.transaction)
        assert waiter is None
        self._finish(committed=True)

    def finish_commit(self, failure: BaseException | None) -> None:
        """End the block whose rows are decided. Raises what the commit failed with.

        ``failure`` is the error that the caller got from the waiter of ``commit_rows``.
        """
        waiter, transaction = self._commit_waiter, self.transaction
        if waiter is None:  # It was ended before its pause.
            return
        assert transaction is not None
        self._commit_waiter = None
        error = failure if failure is not None else waiter.error
        self._manager.end_commit(transaction, error)
        if error is not None:
            self.rollback()
            raise error
        self._finish(committed=True)

    def _catalog_change(self, overlay: CatalogOverlay) -> bytes | None:
        """Check DDL against the newest catalog.

        No other session runs between this and the proposal. The check is a last resort: what the
        statements touched is locked.
        """
        error = overlay.conflict(self._metadata.catalog)
        if error is not None:
            raise error
        overlay.rebase(self._metadata.catalog)
        change = overlay.changes(self.author())
        return None if change is None else change.encode(self._manager.recent_timestamp())

    def rollback(self) -> None:
        """Forget everything and go idle."""
        if self.transaction is not None:
            self._manager.rollback(self.transaction)
        self._finish(committed=False)

    def _finish(self, *, committed: bool) -> None:
        if self.attached:
            self.attached.end(TRANSACTION, committed=committed)
        if self.charges is not None:
            self.charges.settle(committed=committed)
        if isinstance(self._interrupts.pending, LeaderChanged):
            self._interrupts.clear()  # It was meant for the transaction that ends here.
        if self.transaction is not None:
            if committed or self.transaction.has_other_effects:
                self.lasting_count += 1
            if committed:
                self.statistics.commits += 1
            else:
                self.statistics.rollbacks += 1
            if self.transaction.counts:
                self.statistics.end_transaction(self.transaction.counts, committed=committed)
        self.state, self.is_lost = "idle", False
        self.transaction = self.point_store = self._portals.spared = None
        self.started_at = 0
        self.read_timestamp = 0
        self.overlay = self.timed_query = self.rights_catalog = None
        self.chosen_time = self.session_time = ""
        if self.deferred.log is not None:
            self.deferred.clear()
        if self._savepoints:
            self._savepoints.clear()
        if self._settings.transaction_timeout_ms:
            self._stop_timeout()
        self._settings.end_transaction(committed=committed)

    def fail(self) -> None:
        """Fail after an error: an open block waits for ROLLBACK, an implicit one is over."""
        if self.state in ("idle", "implicit"):
            self.rollback()
            return
        self.state = "failed"
        transaction = self.transaction
        assert transaction is not None
        if self._savepoints:
            self._restore(len(self._savepoints) - 1)
        else:
            self.attached.end(ATTEMPT, committed=False)
            self._manager.rollback(transaction)
            self.overlay = None
            self.deferred.clear()
            self._settings.rollback_to(0)
            self._stop_timeout()

    # Deferred constraints

    def _is_deferred(self, key: Deferrable) -> bool:
        return self._defers(key.id, initially=key.initially_deferred)

    def _is_index_deferred(self, index: Index) -> bool:
        return self._defers(index.constraint_id, initially=index.initially_deferred)

    def _defers(self, constraint_id: int, *, initially: bool) -> bool:
        modes = self.attached.find(ConstraintModes) if self.attached else None
        return initially if modes is None else modes.defers(constraint_id, initially=initially)

    def has_waiting_checks(self) -> bool:
        """Tell whether deferred constraints have something to check before COMMIT."""
        if self.deferred.waiting:
            return True
        checks = None if self.transaction is None else self.transaction.unique_checks
        return checks is not None and bool(checks.deferred or checks.unchecked)

    # Savepoints

    def savepoint(self, name: str) -> None:
        """SAVEPOINT. Raises NoActiveSqlTransaction (25P01) outside a block."""
        if self.state != "open":
            raise NoActiveSqlTransaction("SAVEPOINT can only be used in transaction blocks")
        self.begin_subtransaction(name)

    def begin_subtransaction(self, name: str = "") -> int:
        """Set a savepoint in any transaction, and return its position; a program's has no name."""
        assert self.transaction is not None
        self._savepoints.append(
            SavepointMark(
                name,
                self.transaction.mark(),
                None if self.overlay is None else self.overlay.mark(),
                self._settings.mark(),
                self.deferred.mark(),
                {each: each.mark() for each in self.attached},
                self._portals.made_count,
                self.transaction.counts.copy(),
            )
        )
        return len(self._savepoints) - 1

    def end_subtransaction(self, position: int, *, keep: bool) -> None:
        """Remove a savepoint and those behind it, with or without what was done since."""
        if keep:
            self._settings.release(self._savepoints[position].settings)
            for each in self.attached:
                each.release(position + 1)
        else:
            self._restore(position)
        del self._savepoints[position:]

    def release(self, name: str) -> None:
        """RELEASE SAVEPOINT. Raises InvalidSavepointSpecification (3B001)."""
        if self.state not in ("open", "failed"):
            raise NoActiveSqlTransaction("RELEASE SAVEPOINT can only be used in transaction blocks")
        self.end_subtransaction(self._find(name), keep=True)

    def rollback_to(self, name: str) -> None:
        """ROLLBACK TO SAVEPOINT: the savepoint stays."""
        if self.state not in ("open", "failed"):
            raise NoActiveSqlTransaction(
                "ROLLBACK TO SAVEPOINT can only be used in transaction blocks"
            )
        position = self._find(name)
        del self._savepoints[position + 1 :]
        self._restore(position)
        self.state = "open"

    def _restore(self, position: int) -> None:
        assert self.transaction is not None
        savepoint = self._savepoints[position]
        self._portals.undo(savepoint.portals)
        undo_writes(self.transaction.counts, savepoint.counts)
        for each in reversed(self.attached):
            each.roll_back_to(position + 1, savepoint.attached.get(each))
        if self.transaction.is_validated:
            self._unlocked = self._unlocked or {}
            note_unlocked(self._unlocked, self._metadata, self.transaction, savepoint.mark)
        self._manager.rollback_to(self.transaction, savepoint.mark, release_locks=True)
        self.deferred.restore(savepoint.deferred)
        if self.overlay is not None:
            if savepoint.overlay is None:
                self.overlay = None
            else:
                self.overlay.rollback(savepoint.overlay)
        self._settings.rollback_to(savepoint.settings)

    @property
    def depth(self) -> int:
        """How many savepoints are open."""
        return len(self._savepoints)

    @property
    def innermost_savepoint(self) -> SavepointMark | None:
        """The savepoint to which an error rolls back."""
        return self._savepoints[-1] if self._savepoints else None

    @property
    def in_subtransaction(self) -> bool:
        """Tell whether a savepoint is open."""
        return bool(self._savepoints)

    def has_fresh_rows(self, table: Table) -> bool:
        """Tell whether a table was made or emptied since the last savepoint, or since BEGIN."""
        before: object = self._metadata.catalog.get(table.id)
        if self._savepoints and (mark := self._savepoints[-1].overlay) is not None:
            before = mark.snapshot.get(table.id) if mark.is_changed(table.id) else before
        return getattr(before, "storage_id", 0) != table.storage_id

    def _find(self, name: str) -> int:
        for position in range(len(self._savepoints) - 1, -1, -1):
            if self._savepoints[position].name == name:
                return position
        if self.is_lost:
            raise LeaderChanged  # An ORM's ROLLBACK TO must not hide that the block can be retried.
        raise InvalidSavepointSpecification(f'savepoint "{name}" does not exist')
