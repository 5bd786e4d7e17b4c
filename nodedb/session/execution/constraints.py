"""SET CONSTRAINTS, and the checks that deferred constraints leave for later.

A name without a schema means the constraints of that name in the first schema of the search path
that has one.

Source: PostgreSQL docs, "SET CONSTRAINTS".
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from nodedb.session.context.api import Result
from nodedb.session.context.attachments import ConstraintModes
from nodedb.session.execution import admission
from sql.catalog.descriptor import Table
from sql.catalog.inheritance.derived_keys import all_derived
from sql.catalog.inheritance.partitioned_indexes import all_indexes, all_parts
from sql.catalog.listed.not_nulls import listed_not_nulls, oid_of_not_null, position_named
from sql.errors import InvalidSchemaName, UndefinedObject, UniqueViolation, WrongObjectType
from sql.executor.constraints.foreign_keys import run_deferred

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.session.context.context import SessionContext
    from nodedb.txn.transaction import Transaction
    from sql.ast import utility as u
    from sql.ast.query import QualifiedName
    from sql.catalog.catalog import Catalog


async def set_constraints(session: SessionContext, statement: u.SetConstraints) -> Result:
    """SET CONSTRAINTS: what becomes immediate is checked right away."""
    if not session.is_in_block:
        session.notice("WARNING", "25P01", "SET CONSTRAINTS can only be used in transaction blocks")
    ids = [
        constraint_id
        for name in statement.names
        for constraint_id, is_deferrable in _constraints_named(session, name)
        if is_deferrable or _refuse(name, deferred=statement.deferred)
    ]
    session.block.ensure_transaction(session.query_start)
    modes = session.block.attached.ensure(ConstraintModes)
    modes.choose(ids if statement.names else None, deferred=statement.deferred)
    if not statement.deferred:
        await check_waiting(session, only_immediate=True)
    return Result("SET CONSTRAINTS")


def _refuse(name: QualifiedName, *, deferred: bool) -> bool:
    """WrongObjectType (42809) for deferring what is always immediate; else False."""
    if deferred:
        raise WrongObjectType(f'constraint "{name.name}" is not deferrable')
    return False


def _constraints_named(session: SessionContext, name: QualifiedName) -> list[tuple[int, bool]]:
    """Return (OID, is deferrable) of the constraints that a name means.

    UndefinedObject (42704) for none.
    """
    catalog = session.catalog()
    if name.schema:
        schema_id = catalog.explicit_schema_id(name)
        if schema_id is None:
            raise InvalidSchemaName(f'schema "{name.schema}" does not exist')
        path: tuple[int, ...] = (schema_id,)
    else:
        path = catalog.search_path_ids()
    tables = tuple(catalog.snapshot.all(Table))
    for schema_id in path:
        found = [
            entry
            for table in tables
            if table.schema_id == schema_id
            for entry in _constraints(catalog, table, name.name)
        ]
        if found:
            return found
    raise UndefinedObject(f'constraint "{name.name}" does not exist')


def _constraints(catalog: Catalog, table: Table, name: str) -> Iterator[tuple[int, bool]]:
    """Yield (OID, is deferrable) of a table's constraints of one name, and of their parts."""
    snapshot = catalog.snapshot
    for index in all_indexes(table):
        if index.constraint and index.name == name:
            for each in (index, *all_parts(snapshot, table, index)):
                yield each.constraint_id, each.deferrable
    for key in table.foreign_keys:
        if key.name == name:
            yield key.id, key.deferrable
            yield from ((each.id, each.deferrable) for _, each in all_derived(snapshot, table, key))
    for check in table.checks:
        if check.name == name:
            yield check.id, False
    if (position := position_named(listed_not_nulls(table, catalog.postgres), name)) is not None:
        yield oid_of_not_null(table, position), False
    for trigger in table.triggers:
        if trigger.constraint_id and trigger.name == name:
            yield trigger.id, trigger.deferrable


def are_waiting(session: SessionContext, table_id: int) -> bool:
    """Tell whether deferred checks wait that writing a table has left."""
    transaction = session.block.transaction
    return session.block.deferred.concern(table_id) or (
        transaction is not None
        and transaction.unique_checks is not None
        and bool(transaction.unique_checks.chosen_keys(lambda check: check.table_id == table_id))
    )


async def check_waiting(session: SessionContext, *, only_immediate: bool = False) -> None:
    """Run the checks that wait.

    All at COMMIT, or those that SET CONSTRAINTS made immediate.
    """
    await _check_keys(session, only_immediate=only_immediate, primary=True)
    deferred = session.block.deferred
    if deferred.waiting:
        # Each check, and each statement of a trigger, takes a snapshot of its own.
        context = await admission.new_context(session, (), None, reads="none")
        await run_deferred(deferred, context, only_immediate=only_immediate)
        # Triggers may have left more.
        await _check_keys(session, only_immediate=only_immediate, primary=True)
    await _check_keys(session, only_immediate=only_immediate, primary=False)


async def forget_settled(session: SessionContext) -> None:
    """Forget keys that wait though one row alone has them.

    In a cluster nobody knows that when the rows are written, so all have to wait.
    """
    transaction, manager = session.block.transaction, session.node.transactions
    if transaction is None or (checks := transaction.unique_checks) is None:
        return
    keys = checks.chosen_keys(lambda check: check.is_optimistic)
    for part in checks.in_slices(keys):
        await manager.load_keys(transaction, part)
        for key in part:
            with suppress(UniqueViolation):  # This one goes on waiting.
                manager.check_keys(transaction, [key])


async def check_statement(session: SessionContext) -> None:
    """Check the keys that a statement has left, but for the deferred ones."""
    transaction = session.block.transaction
    assert transaction is not None
    if (checks := transaction.unique_checks) is not None:
        checks.defer(transaction.defers)
        await _check_some(session, transaction, list(checks.unchecked))


async def _check_keys(session: SessionContext, *, only_immediate: bool, primary: bool) -> None:
    """Check waiting keys: primary ones before foreign keys, the others after, as PostgreSQL."""
    transaction = session.block.transaction
    if transaction is None or transaction.unique_checks is None:
        return
    defers = transaction.defers
    keys = transaction.unique_checks.chosen_keys(
        lambda check: (
            check.constraint.primary == primary
            and not (only_immediate and defers(check.constraint))
        ),
    )
    await _check_some(session, transaction, keys)


async def _check_some(session: SessionContext, transaction: Transaction, keys: list[bytes]) -> None:
    """Check keys, letting other sessions run in between."""
    checks = transaction.unique_checks
    assert checks is not None
    for part in checks.in_slices(keys):
        try:
            await session.node.transactions.load_keys(transaction, part)
            session.node.transactions.check_keys(transaction, part)
        except UniqueViolation as error:
            # What was in order waits no more.
            failed = next(check for key in part if (check := checks.check_of(key)))
            catalog = session.catalog()
            table = catalog.snapshot.table(failed.table_id)
            if table is not None:
                error.schema = catalog.schema_name(table.schema_id)
            raise
        await session.checkpoint()
