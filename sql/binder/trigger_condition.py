"""The WHEN of a trigger: a condition over OLD and NEW.

Source: PostgreSQL docs, "CREATE TRIGGER".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from sql.ast.query import Alias
from sql.binder.clauses.from_clause import scan_table
from sql.binder.coerce import coerce_to_boolean
from sql.binder.collations.assignment import assign_to_expression
from sql.binder.dispatch import bind
from sql.binder.scopes.scope import Scope

if TYPE_CHECKING:
    from sql.ast.query import Expression
    from sql.binder.bound import BoundExpr, OutputColumn
    from sql.binder.state import BindState
    from sql.catalog.descriptor import Table


class TriggerCondition(NamedTuple):
    """WHEN over two rows, whose columns are parallel to the table's."""

    expression: BoundExpr
    old: tuple[OutputColumn, ...]
    new: tuple[OutputColumn, ...]


def bind_trigger_condition(state: BindState, table: Table, node: Expression) -> TriggerCondition:
    """Bind WHEN in a state of its own; 0A000 for a sub-query."""
    state.parameters.is_count_fixed = True
    state.forbidden_subquery = "cannot use subquery in trigger WHEN condition"
    old, old_item = scan_table(state, table, Alias("old"), privilege="")
    new, new_item = scan_table(state, table, Alias("new"), privilege="")
    scope = Scope(None, "trigger when")
    scope.items = scope.all_items = [old_item, new_item]
    bound = coerce_to_boolean(state, bind(state, node, scope), "WHEN")
    if state.recorder is not None:
        state.recorder.bound[id(node)] = bound
    if state.collated:
        collations = [column.collation for column in table.columns]
        bound = assign_to_expression(state, bound, old.columns + new.columns, collations * 2)
    return TriggerCondition(bound, old.columns, new.columns)
