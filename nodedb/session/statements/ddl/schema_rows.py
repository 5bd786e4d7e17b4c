"""The row work of schema changes: rewriting tables, filling indexes, checking existing rows.

All of it runs inside the transaction: reads see what earlier statements wrote, writes go to the
buffer. Rewrites and checks are ordinary plans made from small ASTs (``INSERT ... SELECT``, ``SELECT
... WHERE NOT``), so types, casts and errors are those of the statements.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from nodedb.derived.fill.progress import SCANNING_TABLE, BuildCounters
from nodedb.derived.index_build.backfill import is_duplicated
from nodedb.kv.keys import storage_prefix
from nodedb.session.context.prepared import TableMaking
from nodedb.session.context.roles import as_owner_of
from nodedb.session.execution import admission, planned, preparing
from nodedb.session.statements.ddl.distinct_keys import confirms_parents
from nodedb.session.statements.ddl.owners_work import as_owner_if_asked
from nodedb.session.statements.ddl.referenced_rows import validate_by_lookups
from nodedb.session.statements.ddl.row_steps import (
    RowsStep,
    check_step,
    conversion_step,
    not_null_step,
    violated_by_some_row,
)
from nodedb.storage.row_codec import row_codec
from sql.ast import query as q
from sql.ast.pins import pins_of
from sql.binder import bind_expression
from sql.binder.bound import Const
from sql.binder.inlining import Inliner
from sql.binder.overloads.user_routines import own_operators
from sql.binder.statement import new_state
from sql.binder.system_values.refusals import stored_number_error
from sql.catalog.key_orders import collate_clause
from sql.catalog.key_versions.input_usage import computes_keys
from sql.catalog.key_versions.key_changes import UNTRUSTED, with_trusted_indexes
from sql.catalog.replacements import Rewritten
from sql.catalog.row_security import is_restricted
from sql.errors import ForeignKeyViolation, UniqueViolation
from sql.functions.builtin import REGISTRY
from sql.functions.column_rights import may_read_key
from sql.functions.texts.collated import collatable, collation_of_type
from sql.planner.compiler.exclusion import plan_exclusions
from sql.planner.compiler.tables import table_access
from sql.planner.walk import is_volatile
from sql.types.io import text_output

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.txn.rows.store import StatementStore
    from sql.access.session_catalog import SessionCatalog
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Check, Column, ForeignKey, Index, Table
    from sql.executor.store import Store
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

    PlanCheck = Callable[[PreparedPlan], None]


async def missing_value(session: SessionContext, column: Column) -> bytes | None:
    """Evaluate a default that is the same for all rows, in the stored form.

    None when it is volatile. As in PostgreSQL, a function that can be inlined counts by its body.
    """
    assert column.default is not None
    bound = bind_expression(
        column.default,
        (),
        session.catalog(),
        target_type=column.type,
        target_typmod=column.typmod,
        purpose="default",
    )
    if is_volatile(Inliner(new_state(session.catalog(), REGISTRY, ())).rewrite(bound)):
        return None
    value = bound.value if isinstance(bound, Const) else await planned.evaluate(session, bound)
    return b"" if value is None else row_codec([column.stored_type], [None]).encode((value,))


def _is_unwritten(session: SessionContext, table: Table) -> bool:
    """Tell whether this transaction has made a table's storage, and put nothing into it."""
    transaction, overlay = session.block.transaction, session.block.overlay
    return (
        transaction is not None
        and overlay is not None
        and overlay.has_created(table.storage_id)  # A table's first storage has the table's id.
        and not transaction.buffer.has_written_under(storage_prefix(table.storage_id))
    )


async def has_rows(session: SessionContext, table: Table) -> bool:
    """Tell whether this transaction's next statement would see a row in a table.

    Migrations change mostly empty tables, where preparing a scan would be all the work.
    """
    if _is_unwritten(session, table):
        return False
    session.end_command()
    store: StatementStore = (await admission.new_context(session, (), None)).store
    return await store.has_rows(table)


async def _scan(session: SessionContext, table: Table) -> Any:
    """Return a cursor over a table's rows as this transaction's next statement sees them."""
    session.end_command()
    context = await admission.new_context(session, (), None)
    return context.store.scan(table), context


async def rewrite_table(
    session: SessionContext, old: Table, new: Table, conversions: Mapping[int, q.Expression]
) -> None:
    """Write every row of ``old`` in the form of ``new``, under its storage id."""
    cursor, context = await _scan(session, old)
    convert = conversion_step(session.catalog(), old, new, conversions).run
    with as_owner_of(session, new):
        access = table_access(session.catalog(), with_trusted_indexes(new))
    while batch := await cursor.next_batch():
        rows = await convert(batch, context)
        try:
            with as_owner_of(session, new):  # It computes the index entries.
                await context.store.insert(access, rows)
        except UniqueViolation as error:
            raise duplicated_key(session, error, new) from error
        context.store.count_as_rewritten(new, len(rows))
        await session.checkpoint()
    _check_keys(session, new)
    session.end_command()
    if not old.temporary_session:
        transaction = session.block.ensure_transaction(session.query_start)
        how = Rewritten(
            old, new.storage_id, len(transaction.buffer.undo), transaction.buffer.command
        )
        session.block.ensure_overlay().replacements.append(how)
    with as_owner_of(session, new):
        await _check_exclusions(session, new, new.indexes)


async def _check_exclusions(session: SessionContext, table: Table, made: Sequence[Index]) -> None:
    """Check the rows against the exclusion constraints among indexes that are made anew."""
    if ids := {each.index_id for each in made if each.operators}:
        catalog, context = session.catalog(), await admission.new_context(session, (), None)
        for exclusion in plan_exclusions(
            table_access(catalog, with_trusted_indexes(table)), catalog
        ):
            if exclusion.definition.index_id in ids:
                await exclusion.validate(context)


def _check_keys(session: SessionContext, table: Table) -> None:
    """Check a rewritten table's keys, deferred ones too: its indexes are new."""
    transaction = session.block.ensure_transaction(session.query_start)
    if transaction.unique_checks is None:
        return
    try:
        session.node.transactions.check_keys(
            transaction,
            transaction.unique_checks.chosen_keys(lambda check: check.table_id == table.id),
        )
    except UniqueViolation as error:
        raise duplicated_key(session, error, table) from error


def duplicated_key(
    session: SessionContext, error: UniqueViolation, table: Table
) -> UniqueViolation:
    """Say that a unique index cannot be made, as DDL does, not that a row cannot be added."""
    return is_duplicated(error, table, session.catalog().schema_name(table.schema_id))


async def backfill_index(
    session: SessionContext, table: Table, index: Index, command: str = "CREATE INDEX"
) -> None:
    """Make the entries of one index for all rows; ``command`` is for the progress view."""
    changes = session.node.schema_changes
    progress = BuildCounters(session.process_id, table.id, index.id, command)
    changes.show(progress)
    try:
        await _backfill(session, table, index, progress)
        if index.key_version != UNTRUSTED:
            await _check_exclusions(session, table, (index,))
    finally:
        changes.hide(progress)


async def _backfill(
    session: SessionContext, table: Table, index: Index, progress: BuildCounters
) -> None:
    only = replace(table, indexes=(index,))
    if not await has_rows(session, table):
        if computes_keys(table, index):
            table_access(session.catalog(), only)  # An expression such as 1/0 fails all the same.
        return
    access = table_access(session.catalog(), only)
    cursor, context = await _scan(session, only)
    store: StatementStore = context.store
    progress.begin_phase(SCANNING_TABLE)
    while batch := await cursor.next_batch():
        try:
            await store.add_index_entries(access, index.index_id, batch)
        except UniqueViolation as error:
            raise duplicated_key(session, error, table) from error
        progress.row_count += len(batch)
        await session.checkpoint()
    session.end_command()


async def _violating_row(session: SessionContext, table: Table, check: Check) -> Row | None:
    """Return some row for which a check is false."""
    return await _first_of(
        session,
        q.Select(
            targets=(q.Target(q.Star()),),
            from_items=(_table_ref(session, table),),
            where=q.Not(check.expression),
            limit=q.IntegerLiteral(1),
            pins=pins_of(check.expression),
        ),
    )


async def _first_of(session: SessionContext, select: q.Select) -> Row | None:
    """Run a query made here, up to its first row."""
    execution = await open_query(session, select)
    rows = await execution.next_batch()
    execution.close()
    return rows[0] if rows else None


async def _run_over(session: SessionContext, table: Table, step: RowsStep) -> None:
    if not await has_rows(session, table):
        return
    cursor, context = await _scan(session, table)
    while batch := await cursor.next_batch():
        await step.run(batch, context)
        await session.checkpoint()


async def validate_check(session: SessionContext, table: Table, check: Check) -> None:
    """Raise CheckViolation (23514) if a row makes the check false."""
    if table.partitioning is not None:
        return  # Each partition has the check too.
    with as_owner_if_asked(session, table):
        catalog = session.catalog()
        if not _may_read_all(catalog, table):
            # Not by a query: it would be refused, or policies would hide rows from it.
            await _run_over(session, table, check_step(catalog, table, check))
        elif await _violating_row(session, table, check) is not None:
            raise violated_by_some_row(catalog, table, check.name)


async def validate_not_null(session: SessionContext, table: Table, column: Column) -> None:
    """Raise NotNullViolation (23502) if a row holds NULL there."""
    # Not by a query: the planner believes the descriptor, which says NOT NULL already.
    await _run_over(session, table, not_null_step(session.catalog(), table, column))


async def any_row(
    session: SessionContext, table: Table, test: Callable[[Row, ExecutionContext], bool]
) -> bool:
    """Tell whether a test holds for some row of a table, regardless of privileges."""
    if not await has_rows(session, table):
        return False
    with as_owner_if_asked(session, table):
        cursor, context = await _scan(session, table)
        while batch := await cursor.next_batch():
            if any(test(row, context) for row in batch):
                return True
            await session.checkpoint()
    return False


def _refers(catalog: Catalog, referenced: Column, own: str) -> q.Expression:
    """Compare a key's column with the one that refers to it, by the key's type and collation."""
    key: q.Expression = q.ColumnRef(("p", referenced.name))
    if collatable(referenced.type):
        key = collate_clause(key, referenced.collation or collation_of_type(referenced.type))
    equals = q.OperatorName("=", "pg_catalog")
    for each in own_operators(catalog, "=", referenced.type):
        if each.left_oid == each.right_oid == referenced.type.base.oid:
            equals = q.OperatorName("=", operator_id=each.id)
    return q.BinaryOp(equals, key, q.ColumnRef(("c", own)))


def _may_read_all(catalog: SessionCatalog, table: Table) -> bool:
    return catalog.has_privilege(table, "r") and not is_restricted(catalog, table)


async def validate_foreign_key(
    session: SessionContext, table: Table, foreign_key: ForeignKey
) -> None:
    """Raise ForeignKeyViolation (23503) if a row refers to nothing."""
    with as_owner_if_asked(session, table):
        is_empty = not await has_rows(session, table)
        if not (is_empty or await confirms_parents(session, table, foreign_key)):
            await _validate_foreign_key(session, table, foreign_key)


async def _validate_foreign_key(
    session: SessionContext, table: Table, foreign_key: ForeignKey
) -> None:
    """Do that by a left join that finds no parent."""
    catalog = session.catalog()
    parent = catalog.snapshot.table(foreign_key.referenced_table_id)
    assert parent is not None
    # A join for each partition would read the referenced table as many times.
    is_divided = table.is_partition or parent.partitioning is not None
    is_readable = all(_may_read_all(catalog, each) for each in (table, parent))
    if is_divided or foreign_key.has_period or not is_readable:
        await validate_by_lookups(session, table, foreign_key)
        return
    pairs = [
        (table.columns[own].name, parent.columns[other].name)
        for own, other in zip(foreign_key.columns, foreign_key.referenced_columns, strict=True)
    ]
    referenced = [parent.columns[position] for position in foreign_key.referenced_columns]
    condition = q.And(
        tuple(
            _refers(catalog, column, own)
            for column, (own, _) in zip(referenced, pairs, strict=True)
        )
    )
    given = tuple(q.IsNull(q.ColumnRef(("c", a)), negated=True) for a, _ in pairs)
    is_asked = q.Or(given) if foreign_key.match_full else q.And(given)
    where = (q.IsNull(q.ColumnRef(("p", pairs[0][1])), negated=False), is_asked)
    join = q.JoinRef(
        kind="left",
        left=_table_ref(session, table, "c"),
        right=_table_ref(session, parent, "p"),
        condition=condition,
    )
    row = await _first_of(
        session,
        q.Select(
            targets=tuple(q.Target(q.ColumnRef(("c", a))) for a, _ in pairs),
            from_items=(join,),
            where=q.And(where),
            limit=q.IntegerLiteral(1),
        ),
    )
    if row is not None:
        if None in row:
            detail = "MATCH FULL does not allow mixing of null and nonnull key values."
        else:
            names = ", ".join(a for a, _ in pairs)
            texts = ", ".join(
                text_output(table.columns[position].type, session.settings.format)(value)
                for position, value in zip(foreign_key.columns, row, strict=True)
            )
            is_shown = may_read_key(catalog, table, foreign_key.columns)
            key = f"Key ({names})=({texts})" if is_shown else "Key"
            detail = f'{key} is not present in table "{parent.name}".'
        raise ForeignKeyViolation(
            f'insert or update on table "{table.name}" violates '
            f'foreign key constraint "{foreign_key.name}"',
            detail=detail,
            schema=catalog.schema_name(table.schema_id),
            table=table.name,
            constraint=foreign_key.name,
        )


def _table_ref(session: SessionContext, table: Table, alias: str = "") -> q.TableRef:
    name = q.QualifiedName(table.name, session.catalog().schema_name(table.schema_id))
    return q.TableRef(
        name,
        alias=q.Alias(alias) if alias else None,
        relation_id=table.id,
        only=table.partitioning is None,
    )


async def open_query(
    session: SessionContext, query: q.Query, check: PlanCheck | None = None
) -> Any:
    """Begin to run a query that a definition holds; the caller closes the execution.

    ``check`` may refuse its plan, whose tables are locked by then. It is given for the query that
    fills a table, whose plan EXPLAIN ANALYZE may be waiting for.
    """
    session.end_command()
    portal = preparing.defining_query(session, query)
    making = session.attached.find(TableMaking)
    explained = None if making is None else making.explained
    if check is None or explained is None or explained.nested is not session.nested:
        explained = None
    await planned.open_portal(session, portal, explained=explained)
    execution: Any = portal.execution
    if (plan := portal.prepared.plan) is not None:
        try:
            if plan.bound.returns_xmin_number:
                raise stored_number_error()
            if check is not None:
                check(plan)
        except BaseException:
            execution.close()
            raise
    return execution


async def run_query_into(
    session: SessionContext, query: q.Query, table: Table, check: PlanCheck
) -> int:
    """Insert a query's rows into an empty table with its columns; returns how many.

    Not by INSERT: nobody needs that privilege to make a table.
    """
    access = table_access(session.catalog(), with_trusted_indexes(table))
    store: Store | None = None

    async def insert(rows: list[Row]) -> None:
        nonlocal store
        store = store or (await admission.new_context(session, (), None)).store
        await store.insert(access, rows)

    return await pour_query(session, query, table, check, insert)


async def pour_query(
    session: SessionContext,
    query: q.Query,
    table: Table,
    check: PlanCheck,
    take: Callable[[list[Row]], Awaitable[object]],
) -> int:
    """Hand over a query's rows as those of a table with its columns; returns how many."""
    session.node.ensure_free_space()
    hidden = (None,) * (len(table.columns) - len(table.visible_columns))
    count = 0
    execution = await open_query(session, query, check)
    try:
        while batch := await execution.next_batch():
            await take([(*row, *hidden) for row in batch])
            count += len(batch)
            await session.checkpoint()
    finally:
        execution.close()
    session.end_command()
    return count
