"""JOIN ... USING with a lost operator, written with ON.

Such a join no longer merges columns. So the references to these become expressions, the joins
around it are written with ON too, and one with an alias becomes a sub-query.

Source: PostgreSQL docs, "Joined Tables".
"""

from __future__ import annotations

from itertools import count
from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.ast import query as q
from sql.ast.unique_names import with_unique_names
from sql.ast.walk import transform, walk
from sql.binder import bound as b
from sql.binder.printing.comparisons import joined
from sql.binder.printing.reader import as_type

if TYPE_CHECKING:
    from sql.ast.node import Node
    from sql.binder.printing.reader import DefinitionReader
    from sql.binder.trace import OperatorUse


def lost_in(reader: DefinitionReader, item: Node) -> OperatorUse | None:
    """Return a lost operator of a join, or of the joins whose columns it merges."""
    if not isinstance(item, q.JoinRef):
        return None
    own = (use for use in reader.trace.operators.get(item.span, ()) if not reader.finds(use))
    return next(own, None) or lost_in(reader, item.left) or lost_in(reader, item.right)


def with_named_entries(tree: Node) -> Node:
    """Return a tree in which each FROM entry has a name that no inner one hides."""
    numbers = count(1)

    def name(node: Node) -> Node:
        if isinstance(node, q.SubqueryRef) and node.alias is None:
            return replace(node, alias=q.Alias(f"unnamed_subquery_{next(numbers)}"))
        return node

    return with_unique_names(transform(tree, name))


def without_lost_using(reader: DefinitionReader, tree: Node) -> Node:
    """Return a tree whose joins imply no lost operator."""
    trace = reader.trace
    joins = (node for node in walk(tree) if isinstance(node, q.JoinRef))
    lost = {join.span: _Join(reader, join, use) for join in joins if (use := lost_in(reader, join))}
    gone = {item: join for join in lost.values() if not join.has_alias for item in join.added}
    references = {n.span: n.parts[-1] for n in walk(tree) if isinstance(n, q.ColumnRef)}

    def change(node: Node) -> Node:
        match node:
            case q.JoinRef() if node.span in lost:
                return lost[node.span].with_condition(node)
            case q.ColumnRef() if (item := trace.items.get(node.span)) and item in gone:
                value = item.expressions[item.index[node.parts[-1]]]
                return replace(gone[item].column(value), span=node.span)
            case q.Target(expression, "") if not isinstance(expression, q.ColumnRef):
                return replace(node, label=references.get(expression.span, ""))
            case _:
                return node

    return transform(tree, change)


class _Join:
    """One join that has to do without USING."""

    def __init__(self, reader: DefinitionReader, node: q.JoinRef, lost: OperatorUse) -> None:
        self._reader = reader
        self._lost = lost
        self._inner, self.added = reader.trace.joins[node.span]
        self.has_alias = node.alias is not None
        self._hidden = {each.using_alias for each in walk(node) if isinstance(each, q.JoinRef)}

    def with_condition(self, node: q.JoinRef) -> q.FromItem:
        if node.using:
            pairs = (self._reader.trace.compared[node.span, name] for name in node.using)
            tests = [
                q.BinaryOp(q.OperatorName("="), self.column(x), self.column(y)) for x, y in pairs
            ]
            node = replace(node, condition=joined(tests, by_and=True), using=(), using_alias="")
        if node.alias is None:
            return node
        [item] = self.added
        targets = map(q.Target, map(self.column, item.expressions), item.names)
        query = q.Select(tuple(targets), (replace(node, alias=None),))
        is_lateral = any(
            type(n) is q.FunctionRef or getattr(n, "lateral", False) for n in walk(node)
        )
        return q.SubqueryRef(query, q.Alias(node.alias.name), is_lateral)

    def column(self, value: b.BoundExpr) -> q.Expression:
        """Return a column of the join in terms of the entries inside it."""
        for item in self._inner:
            if item.relation_visible and item.alias not in self._hidden:
                for name, position in item.index.items():
                    if position >= 0 and item.expressions[position] is value:
                        return q.ColumnRef((item.alias, name))
        if isinstance(value, b.CastExpr):
            return as_type(self.column(value.operand), None, value.type)
        if isinstance(value, b.CoalesceExpr):
            return q.Coalesce(tuple(map(self.column, value.args)))
        raise self._reader.refusal(self._lost, "in a join of columns with ambiguous names")
