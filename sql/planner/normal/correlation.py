"""Takes the correlation from a query with effects if constants make it void.

In ``(SELECT f(x) FROM t WHERE t.k = o.k AND 1 = 0)`` nothing depends on ``o.k``. PostgreSQL
simplifies constants first, and then runs such a query once, not for each outer row.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, TypeVar

from sql.binder import bound as b
from sql.planner.estimates.estimate import ValueOutcome
from sql.planner.normal.folding import is_decidable
from sql.planner.walk import Contents, free_columns, rewrite, rewrite_sharing, walk
from sql.types.catalog import OID

if TYPE_CHECKING:
    from sql.planner.estimates.estimate import ColumnOrigins

_Query = TypeVar("_Query")


def without_void_correlation(query: _Query, origins: ColumnOrigins) -> _Query:
    """Return a plan or a WITH query with NULL for its outer columns, if none of them counts."""
    contents = Contents(query)
    outer = contents.used - contents.produced
    if not outer or not contents.has_effects:
        return query
    pruner = _Pruner(origins)
    if not free_columns(pruner.pruned(query)).isdisjoint(outer) or pruner.has_assumed:
        return query

    def nulled(node: Any) -> Any | None:
        return b.Const(None, node.type) if type(node) is b.ColumnVar and node.id in outer else None

    result: _Query = rewrite_sharing(query, nulled)
    return result


class _Pruner:
    """Cuts off what constants make irrelevant. The result only tells which columns count."""

    def __init__(self, origins: ColumnOrigins) -> None:
        self._origins = origins
        self.has_assumed = False
        """A plan without values goes on as if it knew, in order to note the later guesses too."""

    def pruned(self, tree: Any) -> Any:
        """Return a tree without those parts."""
        node = rewrite(tree, lambda each: None if each is tree else self.pruned(each))
        match node:
            case b.BoolExpr(kind="and" | "or"):
                decisive = ValueOutcome.of(node.kind == "or")
                if decisive in [self._outcome(each) for each in node.operands]:
                    return b.Const(node.kind == "or", node.type)
            case b.CoalesceExpr():
                return self._coalesce(node)
            case b.CaseExpr(operand=None):
                return self._case(node)
            case b.CallExpr() if node.function.strict and not node.function.returns_set:
                if any(type(each) is b.Const and each.value is None for each in node.args):
                    return b.Const(None, node.type)
            case _:
                pass
        return node

    def _coalesce(self, node: b.CoalesceExpr) -> Any:
        for count, arg in enumerate(node.args[:-1], 1):
            outcome = self._outcome(arg)
            if outcome is None and self._origins.values is None and is_decidable(arg):
                self.has_assumed, outcome = True, ValueOutcome.TRUE
            if outcome not in {None, ValueOutcome.NULL}:
                return arg if count == 1 else b.CoalesceExpr(node.args[:count], node.type)
        return node

    def _case(self, node: b.CaseExpr) -> Any:
        whens, default = [], node.default
        for test, result in node.whens:
            outcome = self._outcome(test)
            if outcome is ValueOutcome.TRUE:
                default = result
                break
            if outcome is None:
                whens.append((test, result))
        if whens:
            return b.CaseExpr(None, tuple(whens), default, node.type)
        return default or b.Const(None, node.type)

    def _outcome(self, expression: Any) -> ValueOutcome | None:
        if type(expression) is b.Const:
            return ValueOutcome.of(expression.value)
        if any(type(each) is b.Const and each.type is OID for each in walk(expression)):
            return None  # It may stand for ``tableoid``, which is a column in PostgreSQL.
        return self._origins.outcome(expression) if is_decidable(expression) else None
