"""Virtual generated columns: each reference to one becomes the column's expression.

A virtual column has a place in the row, which is always NULL. A statement is bound as if the column
were stored, so names, grouping, collations and privileges treat it like any other. ``expanded`` is
the last step of binding, and the planner then sees only expressions over stored columns. As in
PostgreSQL, the table that a statement names supplies the expression for its children's rows too.

Source: PostgreSQL docs, "Generated Columns".
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, TypeVar

from sql.binder import bound as b
from sql.binder.analysis.strictness import strict_columns
from sql.binder.collations.assignment import assign_to_expression
from sql.binder.plan_columns import TableRow
from sql.binder.scopes.scope import Scope
from sql.binder.state import var_of
from sql.binder.table_target import column_value, table_item
from sql.binder.tree import transform, transform_children, walk
from sql.catalog.keys import never_null_position
from sql.types.catalog import BOOL

if TYPE_CHECKING:
    from sql.binder.state import BindState
    from sql.catalog.descriptor import Column

_Tree = TypeVar("_Tree")


def expanded(state: BindState, tree: _Tree) -> _Tree:
    """Return a plan or an expression, whose collations are worked in, without virtual columns."""
    if not state.plan_columns.virtual_rows:
        return tree
    return _Expansion(state, dict(state.plan_columns.virtual_rows), _null_extended(tree)).of(tree)


def _null_extended(tree: object) -> set[int]:
    """Return the ids of the columns whose rows an outer join may fail to find."""
    found: set[int] = set()
    for node in walk(tree):
        if type(node) is b.JoinPlan and node.kind in ("left", "full"):
            found.update(column.id for column in node.right.columns)
        if type(node) is b.JoinPlan and node.kind in ("right", "full"):
            found.update(column.id for column in node.left.columns)
    return found


class _Expansion:
    """One run over a tree. A node that stands in several places stays one node."""

    def __init__(
        self, state: BindState, rows: dict[int, TableRow], null_extended: set[int]
    ) -> None:
        self._state = state
        self._rows = rows
        self._null_extended = null_extended
        self._done: dict[int, Any] = {}

    def of(self, tree: _Tree) -> _Tree:
        """Return a tree with its virtual columns replaced."""
        result: _Tree = transform(tree, self._once)
        return result

    def _once(self, node: Any) -> Any:
        if id(node) not in self._done:
            self._done[id(node)] = self._rewritten(node)
        return self._done[id(node)]

    def _rewritten(self, node: Any) -> Any:
        if type(node) is b.ColumnVar:
            return self._value(node) if node.id in self._rows else node
        new = transform_children(node, self._once)
        if type(node) is b.ProjectPlan and new is not node:
            # A row that is only handed on, to be locked, stays as it is stored.
            triples = zip(node.expressions, new.expressions, node.columns, strict=True)
            values = (
                old if type(old) is b.ColumnVar and old.id == column.id else value
                for old, value, column in triples
            )
            return replace(new, expressions=tuple(values))
        if type(node) is b.ConflictPlan:
            return replace(new, view_conditions=self._checks(node.view_conditions))
        if type(node) is b.TargetTable:
            # The table's checks are expanded over its own row, not over the statement's rows.
            own = _Expansion(
                self._state, TableRow(node.table, node.row_columns).by_virtual(), set()
            )
            checks = tuple(replace(c, expression=own.of(c.expression)) for c in node.checks)
            return replace(new, checks=checks, view_checks=self._checks(node.view_checks))
        return new

    def _checks(self, checks: tuple[b.ViewCheck, ...]) -> tuple[b.ViewCheck, ...]:
        return tuple(replace(each, expression=self.of(each.expression)) for each in checks)

    def _value(self, reference: b.ColumnVar) -> b.BoundExpr:
        table, outputs = row = self._rows[reference.id]
        column = next(c for c in table.virtual_columns if outputs[c.position].id == reference.id)
        value = _computed(self._state, row, column, reference.qualifier)
        if reference.id not in self._null_extended or strict_columns(value):
            return value
        width = len(table.columns)
        witness = outputs[width if len(outputs) > width else never_null_position(table)]
        is_found = b.NullTestExpr(var_of(witness, reference.qualifier), negated=True, type=BOOL)
        return b.CaseExpr(None, ((is_found, value),), None, value.type, value.typmod)


def _computed(state: BindState, row: TableRow, column: Column, alias: str) -> b.BoundExpr:
    """Bind the expression of a virtual column over a row, with the collations of its own."""
    assert column.generated is not None
    scope = Scope()
    scope.items = scope.all_items = [table_item(row.table, alias, row.columns)]
    value = column_value(state, column, column.generated, scope)
    collations = [each.collation for each in row.table.columns]
    return assign_to_expression(state, value, row.columns, collations)
