"""Tables as storage needs them: index entry makers for indexes over expressions or with predicates.

Makers are compiled once per table version and kept in a small cache; their expressions are
bound by the binder.
"""

from __future__ import annotations

import dataclasses
from functools import partial
from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from sql.binder.bound import ColumnVar
from sql.binder.collations.assignment import assign_to_expression, assign_to_target
from sql.binder.inlining import Inliner
from sql.binder.overloads.user_routines import check_execute, execute_refusal
from sql.binder.statement import new_state
from sql.binder.table_target import default_value, target_table
from sql.binder.virtual_columns import expanded
from sql.catalog.descriptor import Index
from sql.catalog.inheritance.identities import written_column
from sql.executor.store import IndexEntryMaker, TableAccess
from sql.functions.builtin import REGISTRY
from sql.functions.entry_context import EntryContext
from sql.planner.compiler.codegen import Writer, positions
from sql.planner.compiler.writer import seal
from sql.planner.walk import substitute

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.binder import bound as b
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table


def target_access(target: b.TargetTable) -> TableAccess:
    """Return the access of a table that is written, from its bound index expressions."""
    table = target.table
    makers = []
    for index in table.indexes:
        expressions = target.index_expressions.get(index.index_id)
        predicate = target.index_predicates.get(index.index_id)
        if expressions is not None or predicate is not None:
            maker = _maker(target, index, expressions, predicate)
            makers.append(IndexEntryMaker(index.index_id, maker))
    return TableAccess(table, tuple(makers), target.definitions)


def _maker(
    target: b.TargetTable, index: Any, expressions: tuple[Any, ...] | None, predicate: Any
) -> Callable[[Any], tuple[Any, ...] | None]:
    layout = [c.id for c in target.row_columns]
    writer = Writer(None, columns=positions(layout))
    if predicate is not None:
        writer.guard(predicate, "return None")
    codes = []
    remaining = list(expressions or ())
    full = len(remaining) == len(index.keys)
    for number, key in enumerate(index.keys):
        if key.position >= 0:
            codes.append(f"r[{key.position:d}]")
        else:
            expression = remaining[number] if full else remaining.pop(0)
            codes.append(writer.emit(expression).code)
    writer.line(f"return ({', '.join(codes)},)")
    compiled = seal(writer, "make(r, context)")
    make, context = compiled.call, EntryContext(target.table)
    return lambda row: make(row, context)


def table_access(catalog: Catalog, table: Table) -> TableAccess:
    """Return the access of a table that is read: with makers if any of its indexes needs them."""
    if all(
        i.predicate is None and all(k.expression is None for k in i.keys) for i in table.indexes
    ):
        return TableAccess(table)
    return target_access(bind_target(table, catalog))


def _as_indexes(table: Table) -> Table:
    """Return a table whose indexes have the keys of its statistics objects, in their order."""
    indexes = tuple(
        Index(id=0, name=each.name, index_id=number, keys=each.keys)
        for number, each in enumerate(table.statistics_objects)
    )
    return replace(table, indexes=indexes, checks=())


def statistics_makers(
    catalog: Catalog, table: Table
) -> list[Callable[[Any], tuple[Any, ...] | None]]:
    """Return, for each statistics object of a table, what makes its keys of a row."""
    made = dict(table_access(catalog, _as_indexes(table)).makers)
    return [
        made.get(number) or partial(_columns_of, [key.position for key in each.keys])
        for number, each in enumerate(table.statistics_objects)
    ]


def _columns_of(positions: list[int], row: Any) -> tuple[Any, ...]:
    return tuple([row[position] for position in positions])


def statistics_keys(catalog: Catalog, scan: b.TableScan) -> list[tuple[Any, ...]]:
    """Return the keys of a table's statistics objects, bound over the columns of a scan."""
    target = bind_target(_as_indexes(scan.table), catalog)
    own = {
        row.id: ColumnVar(c.id, c.type, c.typmod)
        for row, c in zip(target.row_columns, scan.columns, strict=True)
    }
    result = []
    for number, each in enumerate(scan.table.statistics_objects):
        expressions = target.index_expressions.get(number, ())
        keys = []
        for place, key in enumerate(each.keys):
            if key.position >= 0:
                column = scan.columns[key.position]
                keys.append(ColumnVar(column.id, column.type, column.typmod))
            else:
                keys.append(substitute(expressions[place], own))
        result.append(tuple(keys))
    return result


def bind_target(table: Table, catalog: Catalog, role_id: int = 0) -> b.TargetTable:
    """Bind a table's checks, generated columns and index expressions without a statement.

    With a role that may not run their routines, the result has a ``refusal``.
    """
    state = new_state(catalog, REGISTRY, ())
    target = target_table(state, table, writes_row=True)
    if state.collated:
        target = assign_to_target(state, target)
    if state.needs.routines:
        target = Inliner(state).rewrite(target)
    if role_id:
        refusal = execute_refusal(catalog, state.needs.routines, role_id)
        target = dataclasses.replace(target, writer_id=role_id, refusal=refusal)
    return expanded(state, target)


def bind_defaults(
    table: Table, columns: tuple[int, ...], catalog: Catalog, role_id: int = 0
) -> tuple[b.BoundExpr, ...]:
    """Bind the defaults of some columns; with a role, 42501 unless it may run their routines."""
    state = new_state(catalog, REGISTRY, ())
    written = (written_column(catalog, table, table.columns[position]) for position in columns)
    values = tuple(default_value(state, column) for column in written)
    if role_id:
        check_execute(catalog, state.needs.routines, role_id)
    if state.collated:
        return tuple(assign_to_expression(state, each, (), ()) for each in values)
    return values
