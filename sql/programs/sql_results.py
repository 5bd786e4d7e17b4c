"""How the rows of the last statement of a routine in the language SQL become its result.

Source: PostgreSQL docs, "Query Language (SQL) Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.binder.coerce import coerce_with_typmod
from sql.binder.state import var_of
from sql.binder.statement import new_state
from sql.errors import InvalidFunctionDefinition
from sql.functions.builtin import REGISTRY
from sql.functions.collated_fields import as_record, collated_row_maker, with_collations
from sql.functions.containers.domains import check_value
from sql.planner.compiler.codegen import positions, row_function
from sql.types.base import NO_TYPMOD
from sql.types.catalog import RECORD
from sql.types.record import row_maker

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.binder.bound import BoundExpr, BoundStatement, OutputColumn
    from sql.binder.state import BindState
    from sql.catalog.catalog import Catalog
    from sql.functions.context import ExecutionContext
    from sql.programs.language import ProgramSource
    from sql.types.base import Datum, Row

    ResultMaker = Callable[[Row, ExecutionContext], Datum]


def result_maker(
    source: ProgramSource, last: BoundStatement | None, catalog: Catalog
) -> ResultMaker:
    """Return what makes the result of a row; InvalidFunctionDefinition (42P13) if nothing can."""
    if last is None or not (last.kind == "select" or last.has_returning):
        raise _mismatch(
            source, "Function's final statement must be SELECT or INSERT/UPDATE/DELETE RETURNING."
        )
    state, columns, result = new_state(catalog, REGISTRY, ()), last.columns, source.result_type
    layout = positions([column.id for column in columns], "row")
    is_row = result is RECORD or result.category == "C"
    if len(columns) == 1 and source.kind != "procedure":
        column = var_of(columns[0])
        value = coerce_with_typmod(state, column, result, NO_TYPMOD, "assignment")
        if result is RECORD and (carrying := as_record(catalog, column.type)) is not None:
            return lambda row, _context: None if row[0] is None else carrying(row[0])
        if value is not None:
            return row_function((value,), layout, None, single=True).call
        if not is_row:
            raise _mismatch(source, f"Actual return type is {column.type.display_name}.")
    if not is_row:
        raise _mismatch(source, "Final statement must return exactly one column.")
    if result is RECORD and not source.result_fields:
        fields = tuple((c.name, c.type, c.typmod) for c in columns)
        as_it_is = collated_row_maker(with_collations(fields, [c.collation for c in columns]))
        return lambda row, _context: as_it_is(row)
    convert = row_function(_fields(state, source, columns), layout, None).call
    make = row_maker(source.result_fields)
    if result.kind == "d":
        return lambda row, context: check_value(context, result, make(convert(row, context)))
    return lambda row, context: make(convert(row, context))


def _fields(
    state: BindState, source: ProgramSource, columns: Sequence[OutputColumn]
) -> list[BoundExpr]:
    """Coerce each column to its field of the result."""
    values: list[BoundExpr] = []
    for column, (_, sql_type, typmod) in zip(columns, source.result_fields, strict=False):
        value = coerce_with_typmod(state, var_of(column), sql_type, typmod, "assignment")
        if value is None:
            raise _mismatch(
                source,
                f"Final statement returns {column.type.display_name} instead of"
                f" {sql_type.display_name} at column {len(values) + 1}.",
            )
        values.append(value)
    if len(columns) != len(source.result_fields):
        amount = "many" if len(columns) > len(values) else "few"
        raise _mismatch(source, f"Final statement returns too {amount} columns.")
    return values


def _mismatch(source: ProgramSource, detail: str) -> InvalidFunctionDefinition:
    return InvalidFunctionDefinition(
        f"return type mismatch in function declared to return {source.result_type.display_name}",
        detail=detail,
    )
