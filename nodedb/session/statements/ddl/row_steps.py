"""What ALTER TABLE does to each batch of rows, be it within its transaction or online."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from msgspec.structs import replace

from sql.ast import query as q
from sql.binder import bind_expression
from sql.binder.bound import BoundExpr, ColumnVar, Const, OutputColumn
from sql.binder.statement import over_stored_row
from sql.catalog.listed.not_nulls import with_not_nulls
from sql.ddl.expressions.rewrite import columns_in, has_whole_row
from sql.errors import CheckViolation, InsufficientPrivilege, NotNullViolation
from sql.executor.joins.join import run_code
from sql.planner.compiler.codegen import batch_function
from sql.planner.compiler.tables import bind_defaults, bind_target
from sql.planner.plan import code
from sql.planner.writes.modify import verify_rows_function

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from sql.access.session_catalog import SessionCatalog
    from sql.catalog.descriptor import Check, Column, Table
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row


class RowsStep(NamedTuple):
    """``run`` returns rows in their next form, or raises for one. It evaluates ``expressions``."""

    run: Callable[[list[Row], ExecutionContext], Awaitable[list[Row]]]
    expressions: tuple[BoundExpr, ...]


def conversion_step(
    catalog: SessionCatalog, old: Table, new: Table, conversions: Mapping[int, q.Expression]
) -> RowsStep:
    """Compile what turns rows of ``old`` into verified rows of ``new``."""
    old_columns = tuple(OutputColumn(c.position, c.name, c.type, c.typmod) for c in old.columns)
    added = tuple(c.position for c in new.columns if c.position >= len(old.columns))
    defaults = dict(zip(added, bind_defaults(new, added, catalog), strict=True))
    expressions: list[BoundExpr] = []
    for column in new.columns:
        conversion = conversions.get(column.position)
        if column.dropped or column.is_virtual or isinstance(conversion, q.DefaultMarker):
            expressions.append(Const(None, column.type))
        elif conversion is not None:
            bound = bind_expression(
                conversion,
                old_columns,
                catalog,
                target_type=column.type,
                target_typmod=column.typmod,
                purpose="using",
                relation=old.name,
                column=column.name,
                collations=[c.collation for c in old.columns],
            )
            expressions.append(over_stored_row(bound, old, catalog))
        elif column.position < len(old.columns):
            expressions.append(ColumnVar(column.position, column.type, column.typmod))
        else:
            expressions.append(defaults[column.position])
    compute = batch_function([], expressions, range(len(old.columns)), None)
    target = bind_target(_changed_by(old, new, conversions), catalog)
    verify = verify_rows_function(target, catalog)

    async def convert(rows: list[Row], context: ExecutionContext) -> list[Row]:
        try:
            made = compute.call(rows, context)
            verified: list[Row] = verify(await made if compute.is_async else made, context)
        except (NotNullViolation, CheckViolation) as error:
            if error.table != new.name:  # A domain's, or of a function's own statement.
                raise
            if isinstance(error, CheckViolation):
                raise violated_by_some_row(catalog, new, error.constraint) from error
            raise _contains_nulls(catalog, new, error.column) from error
        return verified

    generated = (expression for _, expression in target.generated)
    checked = (check.expression for check in target.checks)
    return RowsStep(convert, (*expressions, *generated, *checked))


def _changed_by(old: Table, new: Table, converted: Mapping[int, q.Expression]) -> Table:
    """Return the table with only those expressions that a rewrite has to compute again.

    These are new generation expressions and the checks on converted columns. They run as the role
    that gave the statement, as in PostgreSQL. The owner's other code must not (ADR 0099).
    """
    names = {new.columns[position].name for position in converted}
    anew = {at for at, value in converted.items() if isinstance(value, q.DefaultMarker)}
    computed = anew.union(range(len(old.columns), len(new.columns)))
    # The rows need not satisfy a NOT NULL constraint that is NOT VALID.
    new = with_not_nulls(new, dict.fromkeys(range(len(new.columns))))
    return replace(
        new,
        columns=tuple(
            each if each.is_virtual or each.position in computed else replace(each, generated=None)
            for each in new.columns
        ),
        checks=tuple(
            check
            for check in new.checks
            if check.validated
            if names.intersection(columns_in(check.expression))
            or (anew and has_whole_row(check.expression))
        ),
        indexes=(),
    )


def check_step(catalog: SessionCatalog, table: Table, check: Check) -> RowsStep:
    """Compile what raises CheckViolation (23514) if a row makes a check false."""
    target = bind_target(replace(table, checks=(check,), indexes=()), catalog, catalog.user_id)
    if target.refusal:
        raise InsufficientPrivilege(target.refusal)
    condition, layout = target.checks[0].expression, [column.id for column in target.row_columns]
    compute = code(batch_function([], [condition], layout, None))

    async def run(rows: list[Row], context: ExecutionContext) -> list[Row]:
        if (False,) in await run_code(compute, rows, context):
            raise violated_by_some_row(catalog, table, check.name)
        return rows

    return RowsStep(run, (condition,))


def not_null_step(catalog: SessionCatalog, table: Table, column: Column) -> RowsStep:
    """Compile what raises NotNullViolation (23502) if a row has NULL in a column."""
    value = over_stored_row(ColumnVar(column.position, column.type), table, catalog)
    read = code(batch_function([], [value], range(len(table.columns)), None))

    async def run(rows: list[Row], context: ExecutionContext) -> list[Row]:
        if any(found is None for (found,) in await run_code(read, rows, context)):
            raise _contains_nulls(catalog, table, column.name)
        return rows

    return RowsStep(run, (value,))


def _contains_nulls(catalog: SessionCatalog, table: Table, name: str) -> NotNullViolation:
    return NotNullViolation(
        f'column "{name}" of relation "{table.name}" contains null values',
        schema=catalog.schema_name(table.schema_id),
        table=table.name,
        column=name,
    )


def violated_by_some_row(catalog: SessionCatalog, table: Table, name: str) -> CheckViolation:
    """Say it as ALTER TABLE does: the fault is in the table, not in a new row."""
    return CheckViolation(
        f'check constraint "{name}" of relation "{table.name}" is violated by some row',
        schema=catalog.schema_name(table.schema_id),
        table=table.name,
        constraint=name,
    )
