"""What the binder has looked up for each node of a stored tree, for ``sql.binder.printing``.

The caller gives every node a span of its own, and finds the notes by it.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, NamedTuple

from sql.ast.query import ColumnRef
from sql.binder.scopes.scope import find_column, find_item

if TYPE_CHECKING:
    from sql.ast.query import Expression, OperatorName
    from sql.binder.bound import BoundExpr
    from sql.binder.overloads.candidates import Candidate
    from sql.binder.scopes.scope import Item, Scope
    from sql.functions.registry import Cast, CastContext, Operator
    from sql.span import Span
    from sql.types.base import SqlType


class OperatorUse(NamedTuple):
    """The operator that a name meant between operands of two types."""

    name: OperatorName
    left: SqlType | None
    right: SqlType
    operator: Operator
    siblings: tuple[str, ...] = ()
    """The further operators of a row comparison, which must resolve to the same schema and
    types."""


class Conversion(NamedTuple):
    """How a value got another type; ``method`` and ``cast`` are those of the resolver's pathway."""

    source: SqlType
    target: SqlType
    context: CastContext
    method: str
    cast: Cast | None


class Trace:
    """The notes of one binding run."""

    def __init__(self) -> None:
        self.bound: dict[Span, BoundExpr] = {}
        self.operators: dict[Span, list[OperatorUse]] = defaultdict(list)
        """The operators in the order of their look-ups. They repeat if a node is bound again."""
        self.calls: dict[Span, tuple[tuple[SqlType, ...], Candidate | SqlType]] = {}
        """The arguments' types, and what was chosen for them."""
        self.conversions: dict[Span, Conversion] = {}
        self.items: dict[Span, Item] = {}
        """The FROM entry in which a column was found."""
        self.compared: dict[tuple[Span, str], tuple[BoundExpr, BoundExpr]] = {}
        """The two sides of each column of USING."""
        self.joins: dict[Span, tuple[list[Item], list[Item]]] = {}
        """The entries inside a join, and those that it adds."""
        self._spans: dict[int, tuple[BoundExpr, Span]] = {}

    def note(self, node: Expression, bound: BoundExpr, scope: Scope) -> None:
        """Note what an expression was bound to."""
        self.bound[node.span] = bound
        self._spans[id(bound)] = bound, node.span
        if isinstance(node, ColumnRef):
            first, span = node.parts[0], node.span
            is_bare = len(node.parts) == 1
            found = find_column(scope, first, span) if is_bare else find_item(scope, first, span)
            if found is not None:
                self.items[span] = found[1]

    def note_conversion(self, bound: BoundExpr, conversion: Conversion) -> None:
        """Note the conversion of a value, if a node stands for it."""
        if found := self._spans.get(id(bound)):
            self.conversions[found[1]] = conversion
