"""A FROM item that is bound already: how the rows of an event reach the action of a rule."""

from typing import cast

from msgspec.structs import replace

from sql.ast.node import Node
from sql.ast.query import (
    ColumnRef,
    Delete,
    DmlStatement,
    FromItem,
    Insert,
    JoinRef,
    Select,
    Star,
    SubqueryRef,
    Update,
)
from sql.ast.walk import walk
from sql.binder.bound import JoinPlan, LogicalPlan, OneRow
from sql.binder.scopes.scope import Item


class BoundItems(Node, frozen=True):
    """A plan with the names for its columns. Never parsed and never stored."""

    plan: LogicalPlan
    items: list[Item]

    def ahead_of(self, items: tuple[FromItem, ...]) -> tuple[FromItem, ...]:
        """Return a FROM list with these rows as its first item."""
        return cast("FromItem", self), *items

    def before(self, select: Select) -> Select:
        """Return a query that is joined with these rows."""
        return replace(select, from_items=self.ahead_of(select.from_items))

    def joined(self, plan: LogicalPlan) -> LogicalPlan:
        """Return the rows of a plan for each of these."""
        if isinstance(plan, OneRow):
            return self.plan
        return JoinPlan("inner", self.plan, plan, None, lateral=True)


def with_lateral(action: DmlStatement) -> DmlStatement:
    """Return an action whose sub-queries in FROM are LATERAL where they name OLD or NEW."""
    if isinstance(action, Insert) and isinstance(action.source, Select):
        return replace(action, source=with_lateral(action.source))
    if isinstance(action, Select | Update):
        return replace(action, from_items=tuple(map(_lateral, action.from_items)))
    if isinstance(action, Delete):
        return replace(action, using=tuple(map(_lateral, action.using)))
    return action


def _lateral(item: FromItem) -> FromItem:
    if isinstance(item, JoinRef):
        return replace(item, left=_lateral(item.left), right=_lateral(item.right))
    if isinstance(item, SubqueryRef) and rows_named(item):
        return replace(item, lateral=True)
    return item


def rows_named(*trees: Node | None) -> set[str]:
    """Return which of "old" and "new" some syntax names, or names a column of."""
    nodes = [node for tree in trees if tree is not None for node in walk(tree)]
    names = {node.parts[0] for node in nodes if isinstance(node, ColumnRef)}
    names.update(*(node.qualifier[:1] for node in nodes if isinstance(node, Star)))
    return names & {"old", "new"}
