"""Walking and rewriting bound expressions and plans: one generic mechanism over the node classes.

``transform`` replaces nodes top-down and shares what did not change; ``expression_key`` gives equal
keys exactly to expressions that compute the same thing (spans ignored); ``location`` is where
PostgreSQL would point for an expression: the leftmost position of the node and its operands.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import fields
from itertools import islice
from operator import attrgetter, is_
from typing import TYPE_CHECKING, Any, Final, get_args

from sql.binder.bound import (
    AggregateCall,
    BoundExpr,
    CallExpr,
    CaseExpr,
    CastExpr,
    CoalesceExpr,
    ColumnVar,
    ConflictPlan,
    Const,
    CteDefinition,
    DistinctExpr,
    FieldExpr,
    LogicalPlan,
    MergeClause,
    MinMaxExpr,
    RowExpr,
    ScalarArrayExpr,
    SortItem,
    SubqueryExpr,
    TargetTable,
    WindowCall,
)

if TYPE_CHECKING:
    from sql.functions.registry import Function
    from sql.span import Span

EXPRESSION_CLASSES: Final[tuple[type, ...]] = get_args(BoundExpr)
PLAN_CLASSES: Final[tuple[type, ...]] = get_args(LogicalPlan)
_PARTS: Final[tuple[type, ...]] = (
    SortItem,
    AggregateCall,
    WindowCall,
    CteDefinition,
    ConflictPlan,
    MergeClause,
    TargetTable,
)
NODE_CLASSES: Final = frozenset((*EXPRESSION_CLASSES, *PLAN_CLASSES, *_PARTS))
_FIELDS: Final = {cls: tuple(f.name for f in fields(cls)) for cls in NODE_CLASSES}
_SKIPPED: Final = frozenset(
    ("span", "type", "typmod", "columns", "name", "qualifier", "table", "function", "operator")
)
SCALAR_ANNOTATIONS: Final = frozenset(("str", "int", "bool", "ColumnId"))
"""No field of these types holds a node."""
_WALKED: Final = {
    cls: tuple(
        attrgetter(each.name)
        for each in fields(cls)
        if each.name not in _SKIPPED and each.type not in SCALAR_ANNOTATIONS
    )
    for cls in NODE_CLASSES
}
_KEYED: Final = {
    cls: tuple(attrgetter(n) for n in names if n not in ("span", "name", "qualifier", "typmod"))
    for cls, names in _FIELDS.items()
}

Rewrite = Callable[[Any], Any]


def children(node: Any) -> list[Any]:
    """Return the nodes directly below ``node``, in field order."""
    found: list[Any] = []
    for get in _WALKED[type(node)]:
        value = get(node)
        if type(value) in NODE_CLASSES:
            found.append(value)
        elif type(value) is tuple:
            _add_nodes(value, found)
    return found


def _add_nodes(values: tuple[Any, ...], found: list[Any]) -> None:
    for value in values:
        if type(value) in NODE_CLASSES:
            found.append(value)
        elif type(value) is tuple:
            _add_nodes(value, found)


def walk(node: Any) -> Iterator[Any]:
    """Yield ``node`` and everything below it, sub-query plans included."""
    stack = [node]
    while stack:
        current = stack.pop()
        yield current
        if type(current) is not Const and type(current) is not ColumnVar:
            stack += children(current)


def called_function(node: Any) -> Function | None:
    """Return the function that a node itself calls."""
    kind = type(node)
    function: Function | None = None
    if kind is CallExpr:
        function = node.function
    elif kind is ScalarArrayExpr:
        function = node.operator.function
    elif kind is DistinctExpr:
        function = node.equals.function
    elif kind is CastExpr and node.cast is not None:
        function = node.cast.function
    return function


def transform(node: Any, rewrite: Rewrite) -> Any:
    """Rebuild ``node`` with ``rewrite`` applied top-down.

    None from ``rewrite`` means "look below".
    """
    replaced = rewrite(node)
    if replaced is not None:
        return replaced
    return transform_children(node, rewrite)


def transform_plan(plan: Any, rewrite: Rewrite) -> Any:
    """Transform a whole plan. A sub-query that stands in several places stays one."""
    subqueries: dict[int, Any] = {}

    def change(node: Any) -> Any:
        if type(node) is not SubqueryExpr:
            return rewrite(node)
        if id(node) not in subqueries:
            subqueries[id(node)] = transform_children(node, change)
        return subqueries[id(node)]

    return transform(plan, change)


def transform_children(node: Any, rewrite: Rewrite) -> Any:
    """Rebuild ``node`` with everything below it transformed."""
    names = _FIELDS[type(node)]
    old = [getattr(node, name) for name in names]
    new = _transform_all(old, rewrite)
    return node if all(map(is_, old, new)) else type(node)(*new)


def _transform_all(values: Iterable[Any], rewrite: Rewrite) -> list[Any]:
    found = list(values)
    for at, value in enumerate(found):
        kind = type(value)
        if kind in NODE_CLASSES:
            found[at] = transform(value, rewrite)
        elif kind is tuple and value:
            new = _transform_all(value, rewrite)
            if not all(map(is_, value, new)):
                found[at] = tuple(new)
    return found


def expression_key(node: Any) -> Any:
    """Return a hashable value that is equal for equal expressions.

    Sub-queries equal only themselves.
    """
    kind = type(node)
    if kind is ColumnVar:
        return node.id
    if kind is Const:
        return (Const, node.type.oid, repr(node.value))
    if kind is SubqueryExpr:
        return (SubqueryExpr, id(node))
    if kind is CastExpr:
        length = (node.typmod, node.explicit) if node.typmod >= 0 else None
        return (
            CastExpr,
            node.type.oid,
            node.method,
            length,
            _key_of(node.operand),
            _key_of(node.element),
        )
    return (kind, *[_key_of(get(node)) for get in _KEYED[kind]])


def _key_of(value: Any) -> Any:
    kind = type(value)
    if kind in NODE_CLASSES:
        return expression_key(value)
    if kind is tuple:
        return tuple(_key_of(item) for item in value)
    return value


_OWN_LOCATION: Final = frozenset((CaseExpr, CoalesceExpr, MinMaxExpr, RowExpr))


def location(node: BoundExpr) -> Span:
    """Return the span whose start is the leftmost position of the expression, or NO_SPAN."""
    best = node.span
    is_field = isinstance(node, FieldExpr) and isinstance(node.operand, SubqueryExpr)
    if (type(node) in _OWN_LOCATION or is_field) and best.start >= 0:
        return best
    below = (node.operand,) if isinstance(node, CastExpr) else _operands(node)
    for child in below:
        span = location(child)
        if span.start >= 0 and (best.start < 0 or span.start < best.start):
            best = span
    return best


def _operands(node: BoundExpr) -> Iterator[BoundExpr]:
    if isinstance(node, CallExpr):
        # The first argument that has a place: of ``x AT TIME ZONE z`` that is z.
        yield from islice((a for a in node.args if location(a).start >= 0), 1)
    elif isinstance(node, SubqueryExpr):
        yield from (pair[0] for pair in node.equalities)
        if node.test is not None:
            yield node.test  # Its left side may be a call or a constant.
    else:
        yield from children(node)
