"""The rows that a statement would write, as OLD and NEW of a rule, and actions bound over them.

NEW is made of the statement's own expressions, not of their values: each action computes what it
names of them again, as in PostgreSQL.

Source: PostgreSQL docs, "How Update Rules Work".
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

from sql.ast.pins import pins_of
from sql.ast.query import Delete, Insert, Select, Update
from sql.binder.bound import (
    ColumnVar,
    Const,
    DeletePlan,
    FilterPlan,
    InsertPlan,
    JoinPlan,
    OneRow,
    ProjectPlan,
    UpdatePlan,
)
from sql.binder.coerce import coerce_to_boolean
from sql.binder.dispatch import bind
from sql.binder.scopes.bound_items import BoundItems
from sql.binder.scopes.scope import Item, Scope
from sql.binder.state import BoundQuery, var_of
from sql.binder.tree import transform, transform_children, walk
from sql.binder.writes.dml import bind_delete, bind_insert, bind_update
from sql.catalog.descriptors.policies import POLICY_ROW

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.ast.query import DmlStatement, Expression
    from sql.binder.bound import BoundExpr, LogicalPlan, TargetTable
    from sql.binder.state import BindState
    from sql.catalog.descriptor import Table

WritePlan = InsertPlan | UpdatePlan | DeletePlan


def bind_unruled(
    state: BindState,
    node: DmlStatement,
    parent: Scope | None,
    event: BoundItems | None,
    stop_at: int = 0,
) -> BoundQuery:
    """Bind a statement, or an action for each row of its ``event``, without applying rules."""
    if isinstance(node, Insert):
        bound = bind_insert(state, node, parent, event, stop_at)
    elif isinstance(node, Update):
        bound = bind_update(state, node, parent, event, stop_at)
    elif isinstance(node, Delete):
        bound = bind_delete(state, node, parent, event, stop_at)
    elif event is None:
        bound = state.bind_query(state, node, parent)
    elif isinstance(node, Select):
        bound = state.bind_query(state, event.before(node), parent)
    else:
        scope = Scope(parent)
        scope.items = scope.all_items = list(event.items)
        bound = state.bind_query(state, node, scope)
        own = tuple(map(var_of, bound.columns))
        bound.plan = ProjectPlan(event.joined(bound.plan), own, bound.columns)
    if event is not None:
        bound.plan = _with_lateral_joins(bound.plan, event)
    return bound


def _with_lateral_joins(plan: LogicalPlan, event: BoundItems) -> LogicalPlan:
    """Mark the joins whose right side names OLD or NEW: these may be any expressions."""
    ids = {column.id for column in event.plan.columns}

    def mark(node: Any) -> Any:
        if node is event.plan:
            return node
        if not isinstance(node, JoinPlan) or ids.isdisjoint(c.id for c in node.left.columns):
            return None
        is_lateral = node.lateral or not ids.isdisjoint(columns_used(node.right))
        return replace(transform_children(node, mark), lateral=is_lateral)

    marked: LogicalPlan = transform(plan, mark)
    return marked


def columns_used(*nodes: Any) -> set[int]:
    """Return the ids of the columns that expressions or plans name."""
    below = (each for node in nodes if node is not None for each in walk(node))
    return {each.id for each in below if isinstance(each, ColumnVar)}


def columns_asked(*nodes: Any) -> set[int]:
    """Return those of them that the statement names, and not only a policy."""
    below = (each for node in nodes if node is not None for each in walk(node))
    return {c.id for c in below if isinstance(c, ColumnVar) and c.qualifier != POLICY_ROW}


def _row_item(table: Table, alias: str, values: Sequence[BoundExpr | None]) -> Item:
    """Make OLD or NEW of values that are parallel to the table's columns; None is NULL."""
    columns = table.visible_columns
    shown = [values[c.position] or Const(None, c.type, c.typmod) for c in columns]
    item = Item(alias, [c.name for c in columns], shown, relation_id=table.id, has_user_alias=True)
    item.columns_visible = False
    return item


def _new_item(target: TargetTable, values: Sequence[BoundExpr | None]) -> Item:
    given = {c.id: v for c, v in zip(target.row_columns, values, strict=True) if v is not None}
    complete = list(values)
    for position, expression in (*target.generated, *target.virtual):
        complete[position] = with_values(expression, given)
    return _row_item(target.table, "new", complete)


def with_values(expression: BoundExpr, values: dict[int, BoundExpr]) -> BoundExpr:
    """Return an expression with others in place of some columns."""
    result: BoundExpr = transform(
        expression, lambda node: values.get(node.id) if isinstance(node, ColumnVar) else None
    )
    return result


def event_of(plan: WritePlan, *, is_row_named: bool) -> BoundItems:
    """Return the rows that a statement is about.

    Unless the rule names OLD or NEW, or the statement's condition its table, that table takes no
    part: the action runs once for ``DELETE FROM t``, however many rows there are.
    """
    if isinstance(plan, InsertPlan):
        return BoundItems(plan.input, [_new_item(plan.target, plan.values)])
    old = [var_of(column, "old") for column in plan.scan.columns[: len(plan.target.row_columns)]]
    items = [_row_item(plan.target.table, "old", old)]
    if isinstance(plan, UpdatePlan):
        assigned = dict(plan.assignments)
        items.append(_new_item(plan.target, [assigned.get(p, v) for p, v in enumerate(old)]))
    if is_row_named or columns_asked(plan.condition) & {c.id for c in plan.scan.columns}:
        return BoundItems(plan.input, items)
    return BoundItems(_without_target(plan.input), items)


def _without_target(plan: LogicalPlan) -> LogicalPlan:
    """Take the written table out of the input of an UPDATE or DELETE, where it is leftmost."""
    if isinstance(plan, FilterPlan):
        return FilterPlan(_without_target(plan.input), plan.condition)
    return plan.right if isinstance(plan, JoinPlan) else OneRow()


def bind_rule_condition(state: BindState, node: Expression, items: list[Item]) -> BoundExpr:
    """Bind the stored WHERE of a rule."""
    scope = Scope(None, "where")
    scope.items = scope.all_items = items
    with state.stored(pins_of(node)):
        return coerce_to_boolean(state, bind(state, node, scope), "WHERE")
