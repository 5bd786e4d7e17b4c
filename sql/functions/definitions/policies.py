"""The conditions of policies as text, and row_security_active.

Source: PostgreSQL docs, "pg_policy", "System Information Functions and Operators".
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final, cast

from msgspec.structs import replace

from sql.ast.query import ColumnRef, QualifiedName, Select, SetOperation, Star, TableRef, Values
from sql.ast.walk import transform
from sql.catalog.descriptor import Table
from sql.catalog.descriptors.policies import POLICY_ROW
from sql.catalog.row_security import is_restricted
from sql.functions.definitions.stored_text import shown, tree_text, with_relation_names
from sql.functions.implementation import implements
from sql.functions.naming.reg import RegResolver

if TYPE_CHECKING:
    from sql.ast.node import Node
    from sql.ast.query import Expression
    from sql.catalog.descriptors.policies import Policy, PolicyCondition
    from sql.functions.context import ExecutionContext

POLICY_TREE: Final = "{POLICY "
"""How pg_policy's trees begin. They only say which condition they are: the names in its
sub-queries depend on who asks."""


def policy_tree(policy: Policy, part: str) -> str | None:
    """Return what pg_policy has for "using" or "check"."""
    return getattr(policy, part) and f"{POLICY_TREE}{policy.id} {part}}}"


def policy_tree_text(context: ExecutionContext, tree: str, *, pretty: bool) -> str | None:
    """Return the condition that a ``policy_tree`` stands for; None if it is gone."""
    number, part = tree.removeprefix(POLICY_TREE).rstrip("}").split()
    table = context.catalog.snapshot.owner_of_part(int(number))
    if not isinstance(table, Table):
        return None
    policy = next(each for each in table.policies if each.id == int(number))
    return condition_text(context, table, getattr(policy, part), pretty=pretty)


def condition_text(
    context: ExecutionContext, table: Table, condition: PolicyCondition | None, *, pretty: bool
) -> str | None:
    """Return a condition; its table's name stands before a column in sub-queries only."""
    if condition is None:
        return None
    around = Select((), from_items=(TableRef(QualifiedName(table.name)),))
    expression = context.catalog.printable(table, condition.expression)
    tree: Node = with_relation_names(context.catalog, expression, around)

    def in_queries(node: Node) -> Node:
        is_query = isinstance(node, Select | SetOperation | Values)
        return transform(node, partial(_with_table_name, table.name)) if is_query else node

    def outside(node: Node) -> Node:
        if isinstance(node, ColumnRef) and node.parts[0] == POLICY_ROW:
            return ColumnRef(node.parts[1:] or (table.name,))
        return _with_table_name(table.name, node)

    named = cast("Expression", transform(transform(tree, in_queries), outside))
    return shown(context, tree_text(named, bare=pretty))


def _with_table_name(name: str, node: Node) -> Node:
    if isinstance(node, ColumnRef) and node.parts[0] == POLICY_ROW:
        return ColumnRef((name, *node.parts[1:]))
    if isinstance(node, Star) and node.qualifier == (POLICY_ROW,):
        return replace(node, qualifier=(name,))
    return node


@implements("row_security_active(oid)", "row_security_active(text)", context=True)
def _row_security_active(context: ExecutionContext, target: int | str) -> bool:
    catalog = context.catalog
    oid = target if isinstance(target, int) else RegResolver(catalog).relation_id(target)
    table = catalog.snapshot.table(oid)
    return table is not None and is_restricted(catalog, table)
