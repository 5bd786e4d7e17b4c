"""Traversal and rewriting of bound trees, for every rule that asks "which columns does this use?".

Bound trees are frozen dataclasses and tuples of them; catalog objects, functions and types are
leaves.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import fields, is_dataclass, replace
from operator import attrgetter, is_
from typing import TYPE_CHECKING, Any, Final, TypeVar, cast
from weakref import WeakKeyDictionary

from sql.binder import bound as b
from sql.binder.tree import SCALAR_ANNOTATIONS, called_function
from sql.types.base import NO_TYPMOD

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from sql.functions.registry import Function

_Node = TypeVar("_Node")
_TREE_CLASSES: Final = frozenset(
    item for item in vars(b).values() if isinstance(item, type) and item.__module__ == b.__name__
)


_LEAVES: Final = frozenset((b.Const, b.ParameterRef, b.ColumnVar, b.OutputColumn))
_VALUES: Final = frozenset((b.Const, b.ParameterRef))
_CLOSED: Final = frozenset((b.SubqueryExpr, b.CteDefinition))
_PLAIN: Final = frozenset((str, int, bool))
LIST_MIN: Final = 9
"""So many equalities with one column are a list."""


_SKIPPED_NAMES: Final = frozenset(
    (
        *("span", "type", "typmod", "table", "function", "operator", "aggregate", "cast"),
        *("sequence", "frame"),
    )
)
_CHILD_FIELDS: Final[dict[type, tuple[str, ...]]] = {
    cls: tuple(
        each.name
        for each in (() if cls in _LEAVES else fields(cls))
        if each.name not in _SKIPPED_NAMES and each.type not in SCALAR_ANNOTATIONS
    )
    for cls in _TREE_CLASSES
    if is_dataclass(cls)
}
_CHILD_VALUES: Final = {cls: attrgetter(*names) for cls, names in _CHILD_FIELDS.items() if names}
"""Each gives the values of those fields: a tuple, or the only one."""


def children(node: Any) -> list[Any]:
    """Return the bound expressions, plans and columns directly below."""
    found: list[Any] = []
    if values_of := _CHILD_VALUES.get(type(node)):
        _add_nodes(values_of(node), found)
    return found


def _add_nodes(value: Any, found: list[Any]) -> None:
    """Add a node, or those in a tuple or dictionary; planning calls this more than anything."""
    if type(value) in _TREE_CLASSES:
        found.append(value)
    elif isinstance(value, tuple):
        for item in value:
            if type(item) in _TREE_CLASSES:
                found.append(item)
            elif item is not None and type(item) not in _PLAIN:
                _add_nodes(item, found)
    elif isinstance(value, dict):
        for item in value.values():
            _add_nodes(item, found)


def walk(node: Any) -> Iterator[Any]:
    """Yield the node (or the nodes of a tuple) and everything below, plans included."""
    stack: list[Any] = []
    _add_nodes(node, stack)
    while stack:
        item = stack.pop()
        yield item
        if values_of := _CHILD_VALUES.get(type(item)):
            _add_nodes(values_of(item), stack)


class Contents:
    """What expressions and plans depend on, and what they do: the one analysis of both.

    A WITH query whose rows vary counts as a column with the query's id, which its readers use and
    its definition produces. So whoever asks for free columns learns of that dependency too.

    A sub-query or WITH query is looked at once: each query around it asks again.
    """

    def __init__(self, node: Any) -> None:
        self.used: set[int] = set()
        """Columns that are referenced; ``produced``: those that a plan makes."""
        self.produced: set[int] = set()
        self.reads: Counter[int] = Counter()
        """How often each CTE is read; ``defined``: those whose definitions are here."""
        self.defined: set[int] = set()
        self.functions: dict[int, Function] = {}
        self.has_subquery = self.has_lock = False
        self.draws_effects = False
        """A WITH query with effects is read, and computes its rows as they are asked for."""
        for item in _walk_outside(node):
            kind = type(item)
            if kind is b.ColumnVar:
                self.used.add(item.id)
            elif kind is b.OutputColumn:
                self.produced.add(item.id)
            elif kind is b.CteScan:
                self.reads[item.cte_id] += 1
                self.draws_effects |= item.has_effects
                if item.varies:
                    self.used.add(item.cte_id)
            elif kind is b.LockPlan:
                self.has_lock = True
            elif kind in _CLOSED:
                if kind is b.CteDefinition:
                    self.defined.add(item.cte_id)
                    self.produced.add(item.cte_id)
                else:
                    self.has_subquery = True
                self._include(_inside(item))
            else:
                function = called_function(item)
                if function is not None:
                    self.functions[id(function)] = function

    def _include(self, inner: Contents) -> None:
        self.used |= inner.used
        self.produced |= inner.produced
        self.reads.update(inner.reads)
        self.defined |= inner.defined
        self.functions.update(inner.functions)
        self.has_subquery |= inner.has_subquery
        self.has_lock |= inner.has_lock
        self.draws_effects |= inner.draws_effects

    @property
    def has_effects(self) -> bool:
        """Whether it can be noticed how often, and for which rows, they are computed."""
        is_volatile = any(each.volatility == "volatile" for each in self.functions.values())
        return is_volatile or self.has_lock or self.draws_effects


_known: WeakKeyDictionary[Any, Contents] = WeakKeyDictionary()


def _inside(node: b.SubqueryExpr | b.CteDefinition) -> Contents:
    found = _known.get(node)
    if found is None:
        found = _known[node] = Contents(tuple(children(node)))
    return found


def _walk_outside(node: Any) -> list[Any]:
    """Return what ``walk`` yields but for the insides of sub-queries and WITH queries."""
    found: list[Any] = []
    _add_nodes(node, found)
    for item in found:
        kind = type(item)
        if kind not in _CHILD_VALUES:
            continue
        if kind is b.CallExpr:
            found += item.args
        elif kind is b.TableScan:
            found += item.columns
        elif kind is b.ArrayExpr and len(item.elements) >= LIST_MIN:
            found += _telling(item.elements)
        elif kind not in _CLOSED:
            _add_nodes(_CHILD_VALUES[kind](item), found)
    return found


def _telling(elements: Sequence[Any]) -> list[Any]:
    """Return the elements of a long list without plain values, and one of those for each cast.

    A list of a thousand parameters is looked at dozens of times while it is planned.
    """
    casts: dict[int, Any] = {}
    others = []
    for element in elements:
        kind = type(element)
        if kind is b.CastExpr and element.element is None and type(element.operand) in _VALUES:
            casts[id(element.cast)] = element
        elif kind not in _VALUES:
            others.append(element)
    return [*casts.values(), *others]


def used_columns(node: Any) -> set[int]:
    """Return the ids of all column references at or below."""
    if type(node) is b.ColumnVar:
        return {node.id}
    used: set[int] = set()
    for item in _walk_outside(node) if node else ():
        if type(item) is b.ColumnVar:
            used.add(item.id)
        elif type(item) in _CLOSED:
            used |= _inside(item).used
    return used


def column_ids(plan: Any) -> set[int]:
    """Return the ids of a plan's output columns."""
    return {column.id for column in plan.columns}


def free_columns(node: Any) -> set[int]:
    """Return the ids of referenced columns that nothing below produces.

    For a plan, its correlation.
    """
    if type(node) is b.TableScan:
        return set()
    contents = Contents(node)
    return contents.used - contents.produced


def free_ctes(node: Any) -> set[int]:
    """Return the ids of CTEs that are read but not defined below."""
    contents = Contents(node)
    return contents.reads.keys() - contents.defined


def called_functions(node: Any) -> Iterator[Function]:
    """Yield every function that evaluating the expressions below may call."""
    for item in _walk_outside(node):
        if type(item) in _LEAVES:
            continue
        if type(item) in _CLOSED:
            yield from _inside(item).functions.values()
            continue
        function = called_function(item)
        if function is not None:
            yield function


def is_volatile(node: Any) -> bool:
    """Tell whether anything below is volatile."""
    return type(node) not in _LEAVES and any(
        function.volatility == "volatile" for function in called_functions(node)
    )


def has_effects(node: Any) -> bool:
    """Tell whether anything below is volatile or locks rows, also through a WITH query."""
    return type(node) not in _LEAVES and Contents(node).has_effects


def row_subquery_id(node: Any) -> int | None:
    """Return what all copies of a sub-query for several columns share; None for other nodes.

    In ``SET (a, b) = (SELECT ...)`` each field names the sub-query, which has to run only once.
    """
    is_row = type(node) is b.SubqueryExpr and node.kind == "scalar" and len(node.plan.columns) > 1
    return node.plan.columns[0].id if is_row else None


def shared_rows(expressions: Sequence[Any]) -> list[Any]:
    """Return the sub-queries whose fields stand in more than one of some expressions."""
    if not has_subquery(tuple(expressions)):
        return []
    rows = [{row_subquery_id(n): n for n in _walk_outside(each)} for each in expressions]
    counts = Counter(key for own in rows for key in own)
    found = {key: node for own in rows for key, node in own.items() if counts[key] > 1}
    return [node for key, node in found.items() if key is not None]


def shows_join(plan: Any) -> bool:
    """Tell whether a plan is a join, or a sub-query over one that PostgreSQL would pull up."""
    while isinstance(plan, b.FilterPlan) or (
        isinstance(plan, b.ProjectPlan) and not (plan.is_barrier or is_volatile(plan.expressions))
    ):
        plan = plan.input
    return isinstance(plan, b.JoinPlan)


def has_subquery(node: Any) -> bool:
    """Tell whether a sub-query stands at or below."""
    return type(node) not in _LEAVES and any(
        type(item) is b.SubqueryExpr or (type(item) in _CLOSED and _inside(item).has_subquery)
        for item in _walk_outside(node)
    )


def has_semi_join_form(condition: Any) -> bool:
    """Tell whether a condition is a (negated) sub-query."""
    if isinstance(condition, b.BoolExpr) and condition.kind == "not":
        condition = condition.operands[0]
    return isinstance(condition, b.SubqueryExpr)


def has_correlated_subquery(condition: Any) -> bool:
    """Tell whether a condition has a sub-query that depends on columns of its surroundings."""
    stack = list(condition) if type(condition) is tuple else [condition]
    while stack:
        item = stack.pop()
        if not isinstance(item, b.SubqueryExpr):
            stack.extend(children(item))
        elif free_columns(item.plan):
            return True
    return False


def returns_set(node: Any) -> bool:
    """Tell whether a set-returning function stands at or below."""
    return type(node) not in _LEAVES and any(
        function.returns_set for function in called_functions(node)
    )


def rewrite(node: Any, change: Callable[[Any], Any | None]) -> Any:
    """Return the tree with ``change`` applied top-down.

    Where it answers None the children are visited.
    """
    if type(node) in _TREE_CLASSES:
        changed = change(node)
        if changed is not None:
            return changed
        updates = {}
        for name in _CHILD_FIELDS[type(node)]:
            old = getattr(node, name)
            new = rewrite(old, change)
            if new is not old:
                updates[name] = new
        return replace(node, **updates) if updates else node
    if isinstance(node, tuple) and node:
        items = [rewrite(item, change) for item in node]
        return node if all(map(is_, items, node)) else tuple(items)
    if isinstance(node, dict):
        return {key: rewrite(value, change) for key, value in node.items()}
    return node


def rewrite_sharing(node: Any, change: Callable[[Any], Any | None]) -> Any:
    """Do as ``rewrite``, but a sub-query that stands in several places stays one."""
    made: dict[Any, Any] = {}

    def shared(item: Any) -> Any | None:
        if type(item) is not b.SubqueryExpr:
            return change(item)
        if item not in made:
            made[item] = rewrite(item, lambda each: None if each is item else shared(each))
        return made[item]

    return rewrite(node, shared)


def with_parts(node: _Node, **parts: Any) -> _Node:
    """Return a node with other parts; itself if it has these."""
    is_same = all(getattr(node, name) is part for name, part in parts.items())
    return node if is_same else replace(cast("Any", node), **parts)


def substitute(expression: Any, replacements: dict[int, Any]) -> Any:
    """Replace column references by expressions, inside sub-queries too."""

    def change(node: Any) -> Any | None:
        return replacements.get(node.id) if isinstance(node, b.ColumnVar) else None

    return rewrite(expression, change)


def set_arms(plan: b.SetOperationPlan) -> list[Any]:
    """Return the inputs; those of a chain of UNIONs at once, for such chains are long.

    Above a UNION without ALL it does not matter what the left one has twice.
    """
    arms: list[Any] = [plan.right]
    left = plan.left
    while (
        isinstance(left, b.SetOperationPlan)
        and plan.operator == left.operator == "union"
        and (left.all or not plan.all)
    ):
        arms.append(left.right)
        left = left.left
    return [left, *reversed(arms)]


def conjuncts(condition: Any) -> list[Any]:
    """Split a condition at its ANDs; what all branches of an OR ask for stands alone, too."""
    if condition is None:
        return []
    if isinstance(condition, b.BoolExpr) and condition.kind == "and":
        if _compares_with_drawn_row(condition):
            return [condition]
        return [part for operand in condition.operands for part in conjuncts(operand)]
    if isinstance(condition, b.BoolExpr) and condition.kind == "or":
        return _factored(condition)
    return [condition]


def _compares_with_drawn_row(condition: b.BoolExpr) -> bool:
    """Tell whether an AND stands for ``(a, b) = (SELECT ...)``, and each run of that can differ."""
    first = condition.operands[0]
    field = first.args[-1] if type(first) is b.CallExpr and first.args else None
    while type(field) is b.CastExpr or type(field) is b.CollateExpr:
        field = field.operand
    if type(field) is not b.FieldExpr or row_subquery_id(field.operand) is None:
        return False
    return bool(free_columns(field.operand)) and has_effects(field.operand)


def all_of(conditions: Sequence[Any]) -> Any:
    """Join conditions by AND; None if there are none."""
    if len(conditions) > 1:
        return b.BoolExpr("and", tuple(conditions), conditions[0].type)
    return conditions[0] if conditions else None


def disjuncts(condition: Any) -> list[Any]:
    """Split a condition at its ORs."""
    if isinstance(condition, b.BoolExpr) and condition.kind == "or":
        return [part for operand in condition.operands for part in disjuncts(operand)]
    return [condition]


def _factored(condition: b.BoolExpr) -> list[Any]:
    """Return ``a AND (b OR c)`` for ``(a AND b) OR (a AND c)``, in parts."""
    first, *others = condition.operands
    common, branches = conjuncts(first), [conjuncts(first)]
    for operand in others:
        branches.append(conjuncts(operand))
        common = [part for part in common if is_among(part, branches[-1])]
        if not common:
            return [_listed(condition)]
    if has_effects(tuple(common)):
        return [condition]
    rests = [[part for part in branch if not is_among(part, common)] for branch in branches]
    if not all(rests):
        return common
    return [*common, b.BoolExpr("or", tuple(map(all_of, rests)), condition.type)]


def _listed(condition: b.BoolExpr) -> Any:
    """Return ``a = ANY (...)`` for a long ``a = 1 OR a = 2 OR ...``: a list is hashed, once."""
    lists: dict[tuple[int, int], list[Any]] = {}
    others: list[Any] = []
    operand: Any
    for operand in condition.operands:
        if _is_plain_equality(operand):
            lists.setdefault((operand.args[0].id, id(operand.operator)), []).append(operand)
        else:
            others.append(operand)
    if not lists or max(map(len, lists.values())) < LIST_MIN:
        return condition
    for found in lists.values():
        operator, column = found[0].operator, found[0].args[0]
        values = tuple(call.args[1] for call in found)
        array_type = values[0].type.array
        if array_type is None or len(found) < LIST_MIN:
            others += found
        else:
            array = b.ArrayExpr(values, array_type)
            others.append(
                b.ScalarArrayExpr(operator, column, array, use_any=True, type=condition.type)
            )
    return others[0] if len(others) == 1 else b.BoolExpr("or", tuple(others), condition.type)


def is_equality(condition: Any) -> bool:
    """Tell whether a condition compares two values by the = of their default order."""
    operator = condition.operator if type(condition) is b.CallExpr else None
    return operator is not None and operator.comparison == "=" and len(condition.args) == 2


def _is_plain_equality(condition: Any) -> bool:
    sides = condition.args if is_equality(condition) else (None, None)
    return type(sides[0]) is b.ColumnVar and type(sides[1]) in _VALUES


def is_among(part: Any, others: Sequence[Any]) -> bool:
    """Tell whether an expression is the same as one of some others."""
    return any(same_expression(part, other) for other in others)


def is_decided(expression: b.BoolExpr) -> bool:
    """Tell whether a constant makes an AND false or an OR true, whatever the other operands are.

    They are not computed then, as in PostgreSQL, so they cannot fail. What calls a function of
    constants before that one is: PostgreSQL does so while it plans.
    """
    decisive = expression.kind == "or"
    if not any(isinstance(o, b.Const) and o.value is decisive for o in expression.operands):
        return False
    for operand in expression.operands:
        if isinstance(operand, b.Const):
            if operand.value is decisive:
                return True
        elif any(
            isinstance(n, b.CallExpr)
            and all(isinstance(a, b.Const | b.ParameterRef) for a in n.args)
            for n in walk(operand)
        ):
            return False
    return False


def same_expression(left: Any, right: Any) -> bool:
    """Compare two expressions by structure (bound nodes compare by identity otherwise)."""
    if left is right:
        return True
    if type(left) is not type(right):
        return _is_cast_as_call(left, right) or _is_cast_as_call(right, left)
    if isinstance(left, tuple):
        return len(left) == len(right) and all(map(same_expression, left, right))
    if type(left) not in _TREE_CLASSES:
        return bool(left == right)
    skipped = {"span", "name", "qualifier"}
    if isinstance(left, b.CastExpr) and left.typmod == NO_TYPMOD:
        skipped.add("explicit")  # It decides how a value that is too long is cut.
    return all(
        same_expression(getattr(left, f.name), getattr(right, f.name))
        for f in fields(type(left))
        if f.name not in skipped
    )


def _is_cast_as_call(cast: Any, call: Any) -> bool:
    """Tell whether two expressions are such as ``at::date`` and ``date(at)``."""
    if type(cast) is not b.CastExpr or type(call) is not b.CallExpr or cast.cast is None:
        return False
    is_same = cast.cast.function is call.function and cast.typmod == NO_TYPMOD
    return is_same and same_expression((cast.operand,), call.args)
