"""A FROM item that is bound already: how the rows of an event reach the action of a rule."""

from sql.ast.node import Node
from sql.binder.bound import LogicalPlan
from sql.binder.scope import Item


class BoundItems(Node, frozen=True):
    """A plan with the names for its columns. Never parsed and never stored."""

    plan: LogicalPlan
    items: list[Item]
