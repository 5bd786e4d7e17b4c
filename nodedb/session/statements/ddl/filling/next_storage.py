"""A session's side of a fill: it names the storages, owns the batches, and locks for the swap.

A rewrite has to end whatever the clients do, so it locks out writers that are faster than its copy.
A fill that the cluster has begun by itself waits for a quiet moment instead.
"""

from __future__ import annotations

from contextlib import ExitStack, closing, contextmanager
from functools import partial
from operator import attrgetter
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.derived.fill.batches import AGAIN_SECONDS, FillBatches
from nodedb.derived.fill.progress import BuildCounters
from nodedb.derived.fill.snapshot import first_bytes
from nodedb.derived.fill.table_copy import CopyTarget, OnlineCopy
from nodedb.kv.keys import storage_prefix
from nodedb.kv.locks.table import ACCESS_EXCLUSIVE, SHARE_UPDATE_EXCLUSIVE
from nodedb.kv.metadata.claims import Claim, object_resource
from nodedb.runtime.timers import pause_for
from nodedb.session.context.roles import as_owner_of
from nodedb.session.execution import tables_in_use
from nodedb.session.statements.ddl.ddl import locked_table, reserve_ids
from nodedb.session.statements.ddl.fill_pace import FillPace
from nodedb.session.statements.ddl.filling.obstacles import use_obstacle
from nodedb.session.statements.ddl.lock_attempts import (
    MISSES_MAX,
    REST_SECONDS,
    LockAttempts,
    tentatively,
)
from nodedb.session.statements.ddl.quiet_moments import STALL_MS, QuietMoments
from nodedb.session.statements.ddl.storage_changes import StorageChanges
from nodedb.txn.rows.row_locker import not_serializable
from sql.catalog.changes import CatalogOverlay
from sql.catalog.key_versions.key_changes import with_trusted_indexes
from sql.errors import SnapshotTooOld
from sql.planner.compiler.tables import table_access

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator, Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import Table

    Naming = Callable[[Table], Awaitable[Table | None]]
    """Returns a table that says what kind of next storage it gets, or None if it needs none."""

FILL_LOCK: Final = "share update exclusive"
WAITING_FOR_LOCK: Final = "waiting for the lock to swap storages"
PATIENT_ATTEMPTS: Final = 3
"""After so many, a change keeps its lock for all the rows that are left."""
GAPS_MAX: Final = 3
"""So often it gives that lock up again, because a change log has had a gap during the turnstile."""
NAMINGS_MAX: Final = 3
"""A statement whose storage others have replaced so often works within its transaction."""


def put_filled(session: SessionContext, copied: Table) -> Table:
    """Give a table the storage that was filled, in place of the empty one of its statement."""
    overlay = session.block.ensure_overlay()
    require_as_copied(overlay.base.table(copied.id), copied)
    table = overlay.snapshot.table(copied.id)
    assert table is not None, "it is locked"
    planned = table.without_next_storage()
    former = tuple(
        replace(each, successor_id=copied.next_storage_id)
        if each.successor_id == planned.storage_id
        else each
        for each in planned.former_storages
    )
    filled = replace(planned, storage_id=copied.next_storage_id, former_storages=former)
    overlay.put(filled)
    StorageChanges(session).note_succession(copied)
    return filled


async def name_next_storages(
    session: SessionContext,
    tables: Sequence[Table],
    command: str,
    naming: Naming,
    mode: str = FILL_LOCK,
) -> list[Table]:
    """Commit the next storages of some of the tables, and then lock all (PROTOCOL rule 112).

    Returns those tables as they are then. There are none if one is gone, or too contended.
    """
    session.block.ensure_transaction(session.query_start)
    for _ in range(0 if use_obstacle(session, tables) else NAMINGS_MAX):
        if not (storage_ids := await _commit_names(session, tables, command, naming)):
            break
        with tentatively(session) as keep:
            locked = [await locked_table(session, table, mode) for table in tables]
            named = [t for t in locked if t and t.next_storage_id == storage_ids.get(t.id)]
            if len(named) == len(storage_ids):
                keep()
                return named
        # One was cleared or replaced between the two transactions. The statement that has replaced
        # it goes first, or the two would replace each other's storage without end.
        await pause_for(session.node.timers, session.interrupts, AGAIN_SECONDS)
    return []


async def _commit_names(
    session: SessionContext, tables: Sequence[Table], command: str, naming: Naming
) -> dict[int, int]:
    """Return the new storage ids by table. The session's own transaction stays open."""
    node, manager = session.node, session.node.transactions
    transaction = manager.begin(session.process_id, session.interrupts)
    transaction.lock_timeout_ms = session.settings.lock_timeout_ms
    transaction.is_expendable = True
    try:
        for table in tables:
            for resource in (table.id, object_resource(table.id)):
                await manager.table_locks.take(transaction, resource, SHARE_UPDATE_EXCLUSIVE)
        await manager.catch_up(session.interrupts)
        present = filter(None, [node.metadata.catalog.table(table.id) for table in tables])
        wanting = [named for table in present if (named := await naming(table))]
        await reserve_ids(session, len(wanting))
        overlay = CatalogOverlay(node.metadata.catalog, node.allocate_id)
        storage_ids = {table.id: overlay.allocate_id() for table in wanting}
        for table in wanting:
            if table.next_storage_id:
                transaction.buffer.cleared.append(storage_prefix(table.next_storage_id))
            overlay.put(replace(table, next_storage_id=storage_ids[table.id]))
        overlay.statements.append(command)

        def encode() -> bytes | None:
            if (error := overlay.conflict(node.metadata.catalog)) is not None:
                raise error
            overlay.rebase(node.metadata.catalog)
            change = overlay.changes(session.block.author())
            return None if change is None else change.encode(manager.recent_timestamp())

        await manager.commit(transaction, encode if wanting else None)
    except BaseException:
        manager.rollback(transaction)
        raise
    return storage_ids


def require_as_copied(table: Table | None, copied: Table) -> None:
    """Raise 40001 unless a table still names the filled storage, and is stored as it was."""
    stored = attrgetter("storage_id", "next_storage_id", "columns", "indexes", "next_index_id")
    if table is None or stored(table) != stored(copied):
        raise not_serializable("update")


class SessionFill:
    """The fills of one statement for ``table``; a ``nodedb.derived.fill.batches.FillOwner``."""

    def __init__(self, session: SessionContext, table: Table, command: str) -> None:
        self.interrupts = session.interrupts
        self.progress = BuildCounters(session.process_id, table.id, 0, command)
        self._session = session
        self._table = table
        self._manager = session.node.transactions
        self._transaction = session.block.ensure_transaction(session.query_start)
        self._pace = FillPace(session.node, self.progress, writes_rows=True)
        self._is_swapping = False
        self._gaps_left = GAPS_MAX
        self.on_outrun: Callable[[], None] | None = None
        """If it is set, writers that are faster than the copy are locked out, and it is told."""

    def check_epoch(self) -> None:
        """Raise 40001 if the table's lock is lost."""
        self._manager.check_epoch(self._transaction)

    def begin(self) -> Transaction:
        """Start one of the fill's transactions."""
        transaction = self._manager.begin(self._session.process_id, self.interrupts)
        transaction.buffer.limit(self._transaction.buffer.bytes_max)
        return transaction

    async def checkpoint(self, byte_count: int = 0) -> None:
        """Let others run and, unless writers are waiting, wait for those who lag."""
        if byte_count and not self._is_swapping:
            await self._pace.after(byte_count, self.interrupts)
        await self._session.checkpoint()

    def batches(self, target: Table) -> FillBatches:
        """Return what writes a storage."""
        return FillBatches(self._manager, self, target)

    async def measure(self) -> int:
        """Return the ``first_bytes`` that others may read. The table need not be locked."""
        table = self._table
        if table.partitioning or table.foreign or table.temporary_session:
            return 0
        try:
            return await first_bytes(self.batches(table))
        except SnapshotTooOld:  # Its storage has just been dropped.
            return 0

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

    async def copy(
        self, targets: Sequence[tuple[Table, CopyTarget]], claims: Sequence[Claim] = ()
    ) -> list[int]:
        """Copy tables, and end with ACCESS EXCLUSIVE and these locks. Returns their row counts."""
        session, transaction = self._session, self._transaction
        # A wait for earlier writers stalls nobody, so it is made once instead of being repeated.
        timeout_ms = MISSES_MAX * session.settings.lock_timeout_ms
        tables = self._table, *(source for source, _ in targets)
        first, *last = (Claim(table.id, ACCESS_EXCLUSIVE) for table in tables)
        with ExitStack() as stack:
            stack.enter_context(self.shown())
            stack.callback(setattr, transaction, "is_expendable", transaction.is_expendable)
            transaction.is_expendable = True  # No writer fails because of it.
            copies = []
            for source, target in targets:
                batches = self.batches(target.access.table)
                copy = OnlineCopy(batches, source, target, self.progress, timeout_ms)
                copies.append(stack.enter_context(closing(copy)))
                stack.enter_context(tables_in_use.working_on(session, source))
            wanted = list(dict.fromkeys((first, *claims, *last)))
            await self._complete(copies, LockAttempts(session, wanted))
        return [copy.row_count for copy in copies]

    async def _complete(self, copies: list[OnlineCopy], attempts: LockAttempts) -> None:
        attempt_count, on_outrun = 0, self.on_outrun
        while True:
            is_near = await self._approach(copies, may_give_up=self.on_outrun is not None)
            if is_near and attempts.rests_left:
                self.progress.begin_phase(WAITING_FOR_LOCK)
                await attempts.rest()
                continue
            attempt_count += 1
            is_impatient = attempt_count > PATIENT_ATTEMPTS or not is_near
            if not is_near:
                self._gaps_left = 0  # Such writers would cause the next gap too.
            if on_outrun is not None and not is_near:
                on_outrun()
                on_outrun = None
            if await self._try_to_finish(copies, attempts, may_take_long=is_impatient):
                return
            attempts.back_off()
            while not is_near and attempts.rests_left:
                await attempts.rest()

    async def _approach(self, copies: list[OnlineCopy], *, may_give_up: bool) -> bool:
        """Follow the writers; False if they are faster.

        The first of several copies falls behind while the others are loaded, so it goes again.
        """
        for copy in (*copies, *copies[:-1]):
            if not await copy.approach(may_give_up=may_give_up):
                break
        else:
            return True
        for copy in copies:
            await copy.load()
        return False

    async def _try_to_finish(
        self,
        copies: list[OnlineCopy],
        attempts: LockAttempts,
        lock_ms: int = 0,
        *,
        may_take_long: bool = False,
    ) -> bool:
        async def follow() -> None:
            for copy in copies:
                await copy.follow()

        self.progress.begin_phase(WAITING_FOR_LOCK)
        with tentatively(self._session) as keep:
            if not await attempts.try_lock(lock_ms, follow):
                return False
            if may_take_long and self._gaps_left and any(copy.has_gap for copy in copies):
                self._gaps_left -= 1
                return False
            self._is_swapping = True
            for copy in copies:
                if not await copy.finish(may_take_long=may_take_long):
                    self._is_swapping = False
                    return False
            keep()
        return True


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

    async def _complete(self, copies: list[OnlineCopy], attempts: LockAttempts) -> None:
        while obstacle := await self._try_to_complete(copies, attempts):
            self._on_obstacle(obstacle)
            await pause_for(self._manager.timers, self.interrupts, REST_SECONDS)

    async def _try_to_complete(self, copies: list[OnlineCopy], attempts: LockAttempts) -> str:
        session = self._session
        if not await self._approach(copies, may_give_up=True):
            return "the table is written faster than it is copied"
        self.progress.begin_phase(WAITING_FOR_LOCK)
        if obstacle := await self._moments.obstacle(session, self._table.id, ACCESS_EXCLUSIVE):
            return obstacle
        if await self._try_to_finish(copies, attempts, STALL_MS):
            return ""
        self._moments.note_stall(session.node.clock.monotonic())
        return "transactions keep using the table"
