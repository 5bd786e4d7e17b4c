"""A session's side of a fill: it names the storage, owns the batches, and locks for the swap.

Writers queue behind a request for the table's lock, so that is given up after a moment and made
again later. A rewrite has to end whatever the clients do, so it becomes less patient with them.
A fill that the cluster has begun by itself waits for a quiet moment instead.
"""

from __future__ import annotations

from contextlib import closing, contextmanager, suppress
from functools import partial
from operator import attrgetter
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from cluster.metadata.data import LARGE_TABLES_VERSION
from nodedb.derived.fill.batches import AGAIN_SECONDS, FillBatches
from nodedb.derived.fill.progress import BuildCounters
from nodedb.derived.fill.snapshot import is_large
from nodedb.derived.fill.table_copy import CopyTarget, OnlineCopy
from nodedb.kv.locks.table import ACCESS_EXCLUSIVE
from nodedb.kv.metadata.claims import Claim
from nodedb.runtime.timers import pause_for
from nodedb.session.context.cluster_version import has_version
from nodedb.session.context.roles import as_owner_of
from nodedb.session.execution import admission
from nodedb.session.statements.ddl.ddl import change_catalog, commit_step, locked_table
from nodedb.session.statements.ddl.ddl_environment import LookAgain, SessionDdlEnvironment
from nodedb.session.statements.ddl.fill_pace import FillPace
from nodedb.session.statements.ddl.filling.lock_attempts import LOCK_MS, REST_SECONDS, LockAttempts
from nodedb.session.statements.ddl.quiet_moments import STALL_MS, QuietMoments
from nodedb.txn.rows.row_view import not_serializable
from sql.catalog.key_changes import with_trusted_indexes
from sql.ddl.partitions.links import current
from sql.errors import DeadlockDetected, LockNotAvailable, SnapshotTooOld
from sql.planner.compiler.tables import table_access

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator, Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import Table

FILL_LOCK: Final = "share update exclusive"
WAITING_FOR_LOCK: Final = "waiting for the lock to swap storages"
PATIENT_ATTEMPTS: Final = 3
"""After so many, a rewrite doubles its waits for the lock, and keeps it for all that is left."""
NAMINGS_MAX: Final = 3
"""A statement whose storage others have replaced so often works within its transaction."""
DEADLOCKS_MAX: Final = 4
"""A deadlock that comes so often is one with a transaction that waits for the whole change."""


def may_fill(session: SessionContext, table: Table) -> bool:
    """Tell whether a rewrite or a refresh may write a table's rows outside its transaction."""
    block = session.block
    has_changes = block.ensure_transaction(session.query_start).has_rows or (
        block.overlay is not None and block.overlay.is_changed
    )
    return (
        has_version(session.node, LARGE_TABLES_VERSION)
        and not (has_changes or table.temporary_session or table.child_ids or table.foreign)
        and session.nested is None
        and block.charges is None  # A size ceiling counts a statement's writes together.
        and session.catalog().owns(table)
    )


def put_filled(env: SessionDdlEnvironment, copied: Table) -> Table:
    """Give a table the storage that was filled, in place of the empty one of its statement."""
    require_as_copied(env.overlay.base.table(copied.id), copied)
    planned = current(env, copied.id).without_next_storage()
    former = tuple(
        replace(each, successor_id=copied.next_storage_id)
        if each.successor_id == planned.storage_id
        else each
        for each in planned.former_storages
    )
    filled = replace(planned, storage_id=copied.next_storage_id, former_storages=former)
    env.overlay.put(filled)
    env.note_succession(copied)
    return filled


async def name_next_storage(
    session: SessionContext,
    table_id: int,
    command: str,
    is_needed: Callable[[SessionDdlEnvironment, Table], Awaitable[bool]],
    *,
    has_other_rows: bool,
    has_other_keys: Callable[[Table], bool] = lambda _: False,
    mode: str = FILL_LOCK,
) -> Table | None:
    """Commit a table's next storage, and lock the table in a new transaction (PROTOCOL rule 112).

    Returns the table as it is then, or None if it is gone, needs no such storage, or is contended.
    """
    storage_id = 0

    async def name(env: SessionDdlEnvironment) -> str:
        nonlocal storage_id
        storage_id = 0
        await env.lock_table(table_id, FILL_LOCK)
        if (table := env.overlay.snapshot.table(table_id)) and await is_needed(env, table):
            storage_id = env.overlay.allocate_id()
            named = replace(
                table,
                next_storage_id=storage_id,
                next_has_other_rows=has_other_rows,
                next_has_other_keys=has_other_keys(table),
            )
            env.overlay.put(named)
            env.overlay.statements.append(command)
        return command

    for _ in range(NAMINGS_MAX):
        await change_catalog(session, name, in_block=False)
        if not storage_id:
            return None
        await commit_step(session)
        if (table := session.node.metadata.catalog.table(table_id)) is not None:
            table = await locked_table(session, table, mode)
        if table is None or table.next_storage_id == storage_id:
            return table
        # It was cleared or replaced between the two transactions. Who has replaced it goes first,
        # or the two would replace each other's storage without end.
        await commit_step(session)
        await pause_for(session.node.timers, session.interrupts, AGAIN_SECONDS)
    return None


def require_as_copied(table: Table | None, copied: Table) -> None:
    """Raise 40001 unless a table still names the filled storage, and is stored as it was."""
    stored = attrgetter("storage_id", "next_storage_id", "columns", "indexes", "next_index_id")
    if table is None or stored(table) != stored(copied):
        raise not_serializable("update")


class SessionFill:
    """One fill in a session's present transaction; a ``nodedb.derived.fill.batches.FillOwner``."""

    def __init__(self, session: SessionContext, table: Table, command: str) -> None:
        self.interrupts = session.interrupts
        self.progress = BuildCounters(session.process_id, table.id, 0, command)
        self._session = session
        self._table = table
        self._manager = session.node.transactions
        self._transaction = session.block.ensure_transaction(session.query_start)
        self._pace = FillPace(session.node, self.progress, writes_rows=True)
        self._is_swapping = False

    def check_epoch(self) -> None:
        """Raise 40001 if the table's lock is lost."""
        self._manager.check_epoch(self._transaction)

    def begin(self) -> Transaction:
        """Start one of the fill's transactions."""
        transaction = self._manager.begin(self._session.process_id, self.interrupts)
        transaction.limit(self._transaction.bytes_max)
        return transaction

    async def checkpoint(self, byte_count: int = 0) -> None:
        """Let others run and, unless writers are waiting, wait for those who lag."""
        if byte_count and not self._is_swapping:
            await self._pace.after(byte_count, self.interrupts)
        await self._session.checkpoint()

    def batches(self, target: Table) -> FillBatches:
        """Return what writes a storage."""
        return FillBatches(self._manager, self, target)

    async def is_large(self) -> bool:
        """Tell whether the table is worth a fill. It need not be locked."""
        try:
            return await is_large(self.batches(self._table))
        except SnapshotTooOld:  # Its storage has just been dropped.
            return False

    @contextmanager
    def shown(self) -> Iterator[None]:
        """List the fill in ``pg_stat_progress_create_index``."""
        self._session.node.schema_changes.show(self.progress)
        try:
            yield
        finally:
            self._session.node.schema_changes.hide(self.progress)

    def target(self, new: Table) -> CopyTarget:
        """Return the target of a copy whose rows stay as they are."""
        as_owner = partial(as_owner_of, self._session, new)
        with as_owner():
            access = table_access(self._session.catalog(), with_trusted_indexes(new))
        return CopyTarget(access, as_owner=as_owner)

    async def copy(self, target: CopyTarget, claims: Sequence[Claim] = ()) -> int:
        """Copy the table, and end with ACCESS EXCLUSIVE and these locks. Returns its rows."""
        session, table = self._session, self._table
        self._transaction.is_expendable = True  # No writer fails because of it.
        batches, timeout_ms = self.batches(target.access.table), session.settings.lock_timeout_ms
        copy = OnlineCopy(batches, table, target, self.progress, timeout_ms)
        with closing(copy), self.shown(), admission.working_on(session, table):
            await self._complete(copy, (Claim(table.id, ACCESS_EXCLUSIVE), *claims), timeout_ms)
        return copy.row_count

    async def _complete(self, copy: OnlineCopy, claims: Sequence[Claim], timeout_ms: int) -> None:
        block, must_end = self._session.block, self._table.next_has_other_rows
        attempts = LockAttempts(self._session, self._table.id)
        attempt_count = deadlock_count = 0
        lock_ms = timeout_ms or LOCK_MS
        while True:
            is_near = await self._approach(copy, attempts, may_give_up=must_end)
            attempt_count += 1
            is_impatient = must_end and (attempt_count > PATIENT_ATTEMPTS or not is_near)
            if not must_end:
                lock_ms = attempts.lock_ms
            elif is_impatient and not timeout_ms:
                lock_ms *= 2
            self.progress.begin_phase(WAITING_FOR_LOCK)
            savepoint = block.begin_subtransaction()
            try:
                await self._lock(claims, lock_ms)
            except LockNotAvailable:
                attempts.note_timeout(lock_ms)
            except DeadlockDetected:
                if (deadlock_count := deadlock_count + 1) >= DEADLOCKS_MAX:
                    block.end_subtransaction(savepoint, keep=False)
                    raise
            else:
                self._is_swapping = True
                if await copy.finish(may_take_long=is_impatient):
                    block.end_subtransaction(savepoint, keep=True)
                    return
                self._is_swapping = False
            block.end_subtransaction(savepoint, keep=False)
            attempts.back_off()

    async def _approach(
        self, copy: OnlineCopy, attempts: LockAttempts, *, may_give_up: bool
    ) -> bool:
        """Follow the writers until the next attempt; False if they are faster."""
        while await copy.approach(may_give_up=may_give_up):
            if not attempts.rests_left:
                return True
            self.progress.begin_phase(WAITING_FOR_LOCK)
            await attempts.rest()
        return False

    async def _lock(self, claims: Sequence[Claim], lock_ms: int) -> None:
        env, transaction = SessionDdlEnvironment(self._session, in_block=False), self._transaction
        usual_ms, transaction.lock_timeout_ms = transaction.lock_timeout_ms, lock_ms
        try:
            await self._manager.block_gateway_transactions(transaction)
            for claim in claims:
                with suppress(LookAgain):  # The lock is held, and the statement is planned later.
                    await env.lock(claim)
        finally:
            transaction.lock_timeout_ms = usual_ms


class PatientFill(SessionFill):
    """A fill that no client has asked for. ``on_obstacle`` hears why it waits, and may raise."""

    def __init__(
        self,
        session: SessionContext,
        table: Table,
        command: str,
        on_obstacle: Callable[[str], None],
    ) -> None:
        super().__init__(session, table, command)
        self._on_obstacle = on_obstacle
        self._moments = QuietMoments()

    async def _complete(self, copy: OnlineCopy, claims: Sequence[Claim], timeout_ms: int) -> None:
        del timeout_ms
        while obstacle := await self._try_to_complete(copy, claims):
            self._on_obstacle(obstacle)
            await pause_for(self._manager.timers, self.interrupts, REST_SECONDS)

    async def _try_to_complete(self, copy: OnlineCopy, claims: Sequence[Claim]) -> str:
        session = self._session
        if not await copy.approach(may_give_up=True):
            return "the table is written faster than it is copied"
        self.progress.begin_phase(WAITING_FOR_LOCK)
        if obstacle := await self._moments.obstacle(session, self._table.id, ACCESS_EXCLUSIVE):
            return obstacle
        savepoint = session.block.begin_subtransaction()
        try:
            await self._lock(claims, STALL_MS)
        except (LockNotAvailable, DeadlockDetected):
            pass
        else:
            self._is_swapping = True
            if await copy.finish():
                session.block.end_subtransaction(savepoint, keep=True)
                return ""
        self._is_swapping = False
        session.block.end_subtransaction(savepoint, keep=False)
        self._moments.note_stall(session.node.clock.monotonic())
        return "transactions keep using the table"
