"""Runs DDL statements in a session's transaction: plan, lock what was touched, plan again.

A statement is planned into the overlay from the newest catalog, without waiting for anybody but
where it asks for a table's lock. Then it takes the locks of ``nodedb.kv.metadata.claims``. When a
lock was not free, another transaction was changing what the statement has looked up: with the lock
at last in hand the attempt is undone, and the statement begins again from its names, as PostgreSQL
looks a relation up again after waiting for it. What was locked stays locked, so an attempt is in
vain at most once per lock; ``ATTEMPTS_MAX`` is there for what nobody has thought of.

Guarantees: when a statement has returned its tag, no other transaction can change what it has
changed or relies on before this one ends. Sequences drawn from or set are locked likewise.
"""

from __future__ import annotations

from contextlib import asynccontextmanager
from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.backup.catalog.saved import STAGING_DATABASE
from nodedb.kv.locks.table import ROW_EXCLUSIVE
from nodedb.kv.metadata.claims import claims
from nodedb.runtime.fibers import own_fiber
from nodedb.session.context.attachments import Callbacks
from nodedb.session.execution import constraints
from nodedb.session.statements.ddl import online_index
from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
from nodedb.session.statements.ddl.definition_ceilings import charge_statement
from nodedb.session.statements.ddl.recorded_inputs import record_inputs
from nodedb.session.statements.ddl.statement_locks import LookAgain, OutdatedByPause, StatementLocks
from sql.catalog.changes import OutOfIds
from sql.catalog.descriptor import Sequence, Table
from sql.ddl.alter_table.redistribution import release_side_storages
from sql.ddl.alter_table.row_changes import follow_row_changes
from sql.ddl.execute import execute_ddl
from sql.ddl.tables.sequence_homes import follow_homes
from sql.ddl.upgrades import require_readable
from sql.errors import InternalError, SerializationFailure

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable

    from nodedb.kv.metadata.claims import CatalogPair
    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import AnyDescriptor
    from sql.catalog.snapshot import CatalogSnapshot

ATTEMPTS_MAX: Final = 100
"""Attempts of one statement before it gives up with 40001; those that a pause ends are free."""
STATEMENT_IDS: Final = 16
"""Descriptor ids that a statement begins with."""
FURTHER_IDS: Final = 64


async def change_catalog(
    session: SessionContext,
    plan: Callable[[SessionDdlEnvironment], Awaitable[str]],
    *,
    in_block: bool,
    environment: SessionDdlEnvironment | None = None,
) -> str:
    """Run what plans catalog changes, and lock what it has touched; returns what it returns.

    It is called again after it had to wait for a transaction that changed the same objects.
    """
    block = session.block
    transaction = block.ensure_transaction(session.query_start)
    overlay = block.ensure_overlay()
    overlay.fetch_ids = partial(_fetch_ids, session)
    environment = environment or SessionDdlEnvironment(session, in_block=in_block)
    await constraints.forget_settled(session)
    notice_count = len(session.notices)
    before, rows = overlay.mark(), transaction.mark()
    callbacks = block.attached.ensure(Callbacks).mark()
    id_count = STATEMENT_IDS
    outside_writes = block.attached.outside_writes()
    attempts_left = ATTEMPTS_MAX
    while attempts_left:
        attempts_left -= 1
        await reserve_ids(session, id_count)
        environment.begin_attempt()
        try:
            tag = await plan(environment)
            environment.rows.end_attempt()
            overlay = block.ensure_overlay()
            changed = overlay.changed_since(before)
            own = (
                []
                if environment.has_run_script
                else _as_found(changed, overlay.replaced_since(before))
            )
            if await follow_row_changes(environment, _in_use(overlay.base, own)):
                changed = overlay.changed_since(before)
            if await record_inputs(session, changed):
                changed = overlay.changed_since(before)
            if await follow_homes(environment, changed):
                changed = overlay.changed_since(before)
            if await release_side_storages(environment, changed, overlay.replaced_since(before)):
                changed = overlay.changed_since(before)
            for _, after in changed:
                if after is not None:
                    require_readable(environment, after)
            await environment.locks.lock_all(claims(changed, overlay.replaced_since(before)))
            if session.ceilings and not environment.has_run_script:
                await charge_statement(session, before, tag)
            overlay = block.ensure_overlay()
            if overlay.new_conflict() is None:
                environment.locks.release_unclaimed()
                await _finish(session, environment)
                return tag
        except LookAgain as reason:
            attempts_left += isinstance(reason, OutdatedByPause)
        except OutOfIds:  # Only without a fiber: no client's statement.
            id_count *= 8
        if block.attached.outside_writes() != outside_writes:
            break  # Another attempt would write there again.
        overlay.rollback(before)
        session.node.transactions.rollback_to(transaction, rows, release_locks=False)
        block.attached.ensure(Callbacks).roll_back_to(block.depth, callbacks)
        del session.notices[notice_count:]
    raise SerializationFailure("could not serialize access due to concurrent update")


async def _finish(session: SessionContext, environment: SessionDdlEnvironment) -> None:
    """Do what a statement has put off until it will not be planned again."""
    later = environment.later
    if later.last_step is not None:
        await later.last_step()
    if later.build is not None:
        await online_index.build(session, later.build)
    for step in later.steps:
        await commit_step(session)
        await change_catalog(session, step, in_block=False)
    if later.sequel is not None:
        await session.block.commit()
        sequel = partial(execute_ddl, later.sequel)
        await change_catalog(session, sequel, in_block=environment.in_transaction_block)


async def commit_step(session: SessionContext) -> None:
    """Commit amid a statement, without the record that says that a forwarded request is done."""
    block = session.block
    with_answer, record_request = block.commits_with_answer, block.record_request
    block.commits_with_answer, block.record_request = False, None
    try:
        await block.commit()
    finally:
        block.commits_with_answer, block.record_request = with_answer, record_request
    block.ensure_transaction(session.query_start)


def _as_found(changed: list[CatalogPair], earlier: dict[int, AnyDescriptor]) -> list[CatalogPair]:
    """Pair each descriptor with what the statement has found, which may not be committed yet."""
    return [(earlier.get(new.id, old), new) for old, new in changed if new is not None]


def _in_use(base: CatalogSnapshot, changed: list[CatalogPair]) -> list[CatalogPair]:
    """Leave out staging tables: nothing has used them when a restore gives them other types."""
    staging = base.database(STAGING_DATABASE)
    if staging is None:
        return changed
    return [
        (old, new) for old, new in changed if old is None or base.database_of(old) != staging.id
    ]


def _fetch_ids(session: SessionContext) -> None:
    """Wait for ids amid a statement: begun again, it would draw from sequences a second time."""
    if (fiber := own_fiber()) is not None:
        fiber.wait(reserve_ids(session, FURTHER_IDS))


async def reserve_ids(session: SessionContext, count: int) -> None:
    """See to it that this process has so many descriptor ids to give out.

    If the next statement might lack them, a new range is fetched while this one runs.
    """
    allocator = session.node.allocate_id
    if allocator.has_left(count + STATEMENT_IDS):
        return
    transaction = session.block.ensure_transaction(session.query_start)
    wanted = 2 * (count + STATEMENT_IDS)
    first = session.node.transactions.table_locks.global_client_of(transaction).ask_ids(wanted)

    def use_range() -> None:
        if first.value is not None:
            allocator.use_range(first.value, wanted)

    if first.done or not allocator.has_left(count):
        await session.interrupts.wait(first)
        use_range()
    else:
        first.on_done(use_range)


async def locked_table(session: SessionContext, table: Table, mode: str) -> Table | None:
    """Lock a table to the end of the transaction; returns it as it is then, if it is."""
    session.block.ensure_transaction(session.query_start)
    return await _lock(session, StatementLocks(session), table, mode)


@asynccontextmanager
async def briefly_locked_table(
    session: SessionContext, table: Table, mode: str
) -> AsyncIterator[Table | None]:
    """Do as ``locked_table``, but keep only ACCESS SHARE after the block.

    That much has to stay, because COMMIT validates the reads against the same storage.
    """
    await locked_table(session, table, "access share")
    locks = StatementLocks(session)
    yield await _lock(session, locks, table, mode)
    locks.begin_attempt()
    locks.release_unclaimed()


async def _lock(
    session: SessionContext, locks: StatementLocks, table: Table, mode: str
) -> Table | None:
    while True:
        try:
            await locks.lock_table(table.id, mode)
            return session.block.ensure_overlay().snapshot.table(table.id)
        except LookAgain:
            pass


async def open_sequence(session: SessionContext, sequence: Sequence) -> Sequence:
    """Lock a sequence against ALTER and DROP to the end of the transaction, and look it up again.

    Raises InternalError (XX000) if it was dropped meanwhile.
    """
    transaction = session.block.ensure_transaction(session.query_start)
    manager = session.node.transactions
    locks, number = manager.locks, sequence.id
    if not (
        locks.holds(transaction, number, ROW_EXCLUSIVE)
        or locks.try_acquire(transaction, number, ROW_EXCLUSIVE)
    ):
        await manager.wait_for_lock(transaction, number, ROW_EXCLUSIVE)
    return newest_sequence(session, sequence)


def newest_sequence(session: SessionContext, sequence: Sequence) -> Sequence:
    """Look a sequence up again. Raises InternalError (XX000) if it was dropped meanwhile.

    A statement keeps the catalog that it began with, but ALTER SEQUENCE moves the running value to
    a new storage. The old one would give its values once more.
    """
    found = session.catalog().snapshot.get(sequence.id)
    if not isinstance(found, Sequence):
        raise InternalError(f"could not open relation with OID {sequence.id}")
    return found
