"""Which sequences a batch of rows is sure to draw from: their values can be asked for together."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Any, Final, get_args

from sql.binder import bound as b
from sql.catalog.catalog import Catalog
from sql.catalog.descriptor import Table, View
from sql.catalog.descriptors.triggers import Trigger
from sql.catalog.groups import CURRVAL_READERS
from sql.catalog.inheritance.partitioned_indexes import partition_tree_of
from sql.functions.numbers.random_values import RANDOM_FUNCTIONS
from sql.planner.walk import children, walk

_PLANS: Final = frozenset(get_args(b.LogicalPlan))
WITHOUT_EFFECTS: Final = RANDOM_FUNCTIONS | {"clock_timestamp"}


def drawn_sequences(expressions: Iterable[Any]) -> tuple[int, ...]:
    """Return a sequence's OID for each ``nextval`` that computing the expressions is sure to call.

    That is one that stands only in casts and in the arguments of calls, and not in CASE and the
    like. None at all beside anything else that might look at a sequence, or set it.
    """
    drawn, others, stack = [], [], list(expressions)
    while stack:
        match each := stack.pop():
            case b.CallExpr(args=(b.Const(value=int() as oid),)) if each.function.name == "nextval":
                drawn.append(oid)
            case b.CastExpr():
                stack.append(each.operand)
            case b.CallExpr() if each.function.call is None and not _may_interfere(each):
                stack += each.args
            case _:
                others.append(each)
    return () if not drawn or may_interfere(others) else tuple(drawn)


def may_interfere(expressions: Iterable[Any]) -> bool:
    """Tell whether expressions might look at a sequence, draw from it, or set it."""
    return any(map(_may_interfere, walk(tuple(expressions))))


def _may_interfere(node: Any) -> bool:
    if not isinstance(node, b.CallExpr) or node.function.volatility != "volatile":
        return False
    return node.function.name not in WITHOUT_EFFECTS


def draws_in_several_steps(plan: b.LogicalPlan) -> bool:
    """Tell whether two steps of a plan may draw from one sequence, and so have to take turns."""
    steps: defaultdict[object, set[int]] = defaultdict(set)
    pending: list[tuple[Any, Any]] = [(plan, None)]
    while pending:
        node, step = pending.pop()
        if type(node) in _PLANS:
            step = node if isinstance(node, b.ProjectPlan | b.ValuesPlan) else None
        elif type(node) is b.CallExpr and node.function.name == "nextval" and node.args:
            sequence = node.args[0]
            is_known = type(sequence) is b.Const and type(sequence.value) is int
            steps[getattr(sequence, "value", None) if is_known else None].add(id(step or node))
        pending += [(child, step) for child in children(node)]
    return any(len(each | steps.get(None, set())) > 1 for each in steps.values())


def _triggers_of(catalog: Catalog, relation_ids: Iterable[int]) -> Iterator[Trigger]:
    for relation in map(catalog.snapshot.get, relation_ids):
        if isinstance(relation, Table):
            for each in partition_tree_of(catalog.snapshot, relation):
                yield from each.triggers
        elif isinstance(relation, View):
            yield from relation.triggers


def triggers_have_effects(
    catalog: Catalog, relation_ids: Iterable[int], *, only_inserts: bool
) -> bool:
    """Tell whether a trigger may use a sequence or change a setting between two written rows."""
    early = {
        each.function_id
        for each in _triggers_of(catalog, relation_ids)
        if each.for_each_row and each.timing != "after"
        if "insert" in each.events or not only_inserts
    }
    return any(catalog.routine_reach(each).shares_state for each in early)


def triggers_use_sequences(
    catalog: Catalog, relation_ids: tuple[int, ...], *, only_inserts: bool
) -> bool:
    """Tell whether the next row must not draw before this row's triggers have fired.

    For ``currval`` and ``lastval`` it is enough that any routine of the database names them.
    """
    if not any(_triggers_of(catalog, relation_ids)):
        return False
    return catalog.snapshot.has_members(CURRVAL_READERS) or triggers_have_effects(
        catalog, relation_ids, only_inserts=only_inserts
    )
