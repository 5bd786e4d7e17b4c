"""The written table of INSERT, UPDATE and DELETE: its checks, generated columns.

Index expressions, defaults.
"""

from __future__ import annotations

from dataclasses import replace
from functools import cache
from typing import TYPE_CHECKING

from sql.ast.pins import as_stored_expression, pins_of
from sql.binder.bound import (
    BoundExpr,
    CallExpr,
    ColumnCheck,
    ColumnVar,
    Const,
    NullTestExpr,
    OutputColumn,
    TargetTable,
)
from sql.binder.coerce import coerce_assignment, coerce_to_boolean, resolve_unknown
from sql.binder.dispatch import bind
from sql.binder.domains import type_default
from sql.binder.scopes.scope import Item, Scope
from sql.binder.state import var_of
from sql.catalog.key_versions.key_changes import outdated_indexes
from sql.catalog.key_versions.key_inputs import inputs_of
from sql.functions.builtin import REGISTRY
from sql.functions.services.system import next_identity
from sql.span import NO_SPAN
from sql.types.base import NO_TYPMOD
from sql.types.catalog import BOOL, INT8, OID, REGCLASS

if TYPE_CHECKING:
    from sql.ast.query import Expression
    from sql.binder.state import BindState
    from sql.catalog.descriptor import Column, Index, Table
    from sql.functions.registry import Function
    from sql.span import Span


def table_item(
    table: Table, alias: str, columns: tuple[OutputColumn, ...], *, user_alias: bool = False
) -> Item:
    """Make a namespace item over columns parallel to ``table.columns``; a next one is tableoid."""
    names: list[str] = []
    expressions: list[BoundExpr] = []
    for column, output in zip(table.columns, columns, strict=False):
        if not column.hidden and not column.dropped:
            names.append(column.name)
            expressions.append(ColumnVar(output.id, output.type, output.typmod, column.name, alias))
    item = Item(alias, names, expressions, relation_id=table.id, has_user_alias=user_alias)
    item.table_name = table.name
    item.written = table, columns
    if len(columns) > len(table.columns):
        item.origin = ColumnVar(columns[len(table.columns)].id, OID, name="tableoid")
    elif table.clustering_key:
        item.origin = Const(table.id, OID)
    return item


def row_columns(state: BindState, table: Table) -> tuple[OutputColumn, ...]:
    """Make fresh columns parallel to ``table.columns``."""
    if any(c.has_collation for c in table.columns):
        state.collated = True
    columns = tuple(
        state.plan_columns.new(c.name, c.type, c.typmod, table.id, c.number) for c in table.columns
    )
    state.plan_columns.note_row(table, columns)
    return columns


def target_table(
    state: BindState, table: Table, *, writes_row: bool, is_change: bool = False
) -> TargetTable:
    """Bind what goes with writing to the table; DELETE (``writes_row`` False) needs no checks.

    With ``is_change``, some rows may need no EXECUTE for indexes and generated columns.
    """
    columns = row_columns(state, table)
    state.needs.relations[table.id] = None
    needs_generated = writes_row and any(c.generated is not None for c in table.columns)
    complex_indexes = [
        i
        for i in table.indexes
        if (i.predicate is not None or any(k.expression is not None for k in i.keys))
        and not i.is_unbuilt
    ]
    if not ((writes_row and table.checks) or needs_generated or complex_indexes):
        return TargetTable(table, columns)
    with state.stored():
        return _with_expressions(
            state, table, columns, complex_indexes, writes_row=writes_row, is_change=is_change
        )


def _with_expressions(
    state: BindState,
    table: Table,
    columns: tuple[OutputColumn, ...],
    complex_indexes: list[Index],
    *,
    writes_row: bool,
    is_change: bool,
) -> TargetTable:
    scope = Scope()
    scope.items = scope.all_items = [table_item(table, table.name, columns)]
    scope.items[0].origin = Const(table.id, OID)
    trackers, state.trackers = state.trackers, []
    checks: tuple[ColumnCheck, ...] = ()
    generated: tuple[tuple[int, BoundExpr], ...] = ()
    if writes_row:
        checks = tuple(
            ColumnCheck(c.name, _condition(state, c.expression, scope, "CHECK"), c.id)
            for c in table.checks
            if c.enforced
        )
        checks += tuple(_not_null(c, columns) for c in table.virtual_columns if c.refuses_null)
    needed, state.needs.routines = state.needs.routines, {}
    if writes_row:
        generated = tuple(
            (c.position, column_value(state, c, c.generated, scope))
            for c in table.columns
            if c.generated is not None and not c.dropped
        )
    expressions: dict[int, tuple[BoundExpr, ...]] = {}
    predicates: dict[int, BoundExpr] = {}
    for index in complex_indexes:
        if any(k.expression is not None for k in index.keys):
            expressions[index.index_id] = tuple(
                _column_key(table, columns, k.position)
                if k.expression is None
                else resolve_unknown(state, bind(state, k.expression, scope))
                for k in index.keys
            )
        if index.predicate is not None:
            predicates[index.index_id] = _condition(state, index.predicate, scope, "WHERE")
    state.trackers = trackers
    own, state.needs.routines = state.needs.routines, needed
    needed |= {each: is_change and needed.get(each, True) for each in own}
    stored = tuple(each for each in generated if not table.columns[each[0]].is_virtual)
    virtual = tuple(each for each in generated if table.columns[each[0]].is_virtual)
    outdated = (each for each in complex_indexes if each.index_id in outdated_indexes(table))
    definitions = None
    if any(inputs_of(table, each.keys, each.predicate).runs_programs for each in outdated):
        definitions = state.catalog.snapshot.definitions  # This ties the plan to its catalog.
    return TargetTable(
        table,
        columns,
        checks,
        stored,
        expressions,
        predicates,
        virtual=virtual,
        definitions=definitions,
        has_unchecked_routines=is_change and writes_row and bool(own),
    )


def _not_null(virtual: Column, columns: tuple[OutputColumn, ...]) -> ColumnCheck:
    test = NullTestExpr(var_of(columns[virtual.position]), negated=True, type=BOOL)
    return ColumnCheck("", test, 0, virtual.position)


def _condition(state: BindState, expression: Expression, scope: Scope, clause: str) -> BoundExpr:
    with state.stored(pins_of(expression)):
        return coerce_to_boolean(state, bind(state, expression, scope), clause)


def column_value(
    state: BindState, column: Column, expression: Expression, scope: Scope
) -> BoundExpr:
    """Bind a column's stored default or generation expression, as a value of its type."""
    with state.stored(pins_of(expression)):
        bound = bind(state, expression, scope)
        return coerce_assignment(state, bound, column.type, column.typmod, column.name)


def _column_key(table: Table, columns: tuple[OutputColumn, ...], position: int) -> BoundExpr:
    output = columns[position]
    return ColumnVar(output.id, output.type, output.typmod, output.name, table.name)


@cache
def _own_nextval() -> Function:
    """Return nextval as an identity column calls it: the privilege to insert is enough."""
    [function] = REGISTRY.functions["nextval"]
    return replace(function, implementation=next_identity)


def default_value(state: BindState, column: Column, span: Span = NO_SPAN) -> BoundExpr:
    """Bind a column's default: its expression, its sequence's next value, or NULL."""
    if column.default is not None:
        trackers, state.trackers = state.trackers, []
        bound = column_value(state, column, as_stored_expression(column.default), Scope())
        state.trackers = trackers
        return bound
    if column.sequence_id and (column.identity or column.default is None):
        sequence = Const(column.sequence_id, REGCLASS)
        state.needs.volatile = True
        call = CallExpr(_own_nextval(), (sequence,), INT8, span=span)
        return coerce_assignment(state, call, column.type, NO_TYPMOD, column.name)
    if column.dropped or column.generated is not None:
        return Const(None, column.type, column.typmod)
    return type_default(state, column.type, column.typmod)
