"""Joins that look a hierarchy's rows up for each outer row, in the members that it leaves."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.immutable import immutable
from sql.planner.joins.join_keys import find_lookup, hash_cost
from sql.planner.plan import NOTHING
from sql.planner.walk import has_subquery

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.executor.node import PlanNode
    from sql.planner.compiler.loops import JoinKey
    from sql.planner.plan import Planner

_START_COST: Final = 0.2
"""Of running a member's scan for one key; an index join takes many keys at a time."""


@immutable()
class TreeMemberLookup:
    """What it costs to find a hierarchy's rows for one key."""

    cost_of_key: float

    def cost(self, keys: float) -> float:
        """Return the cost of looking up so many keys."""
        return keys * self.cost_of_key


def find_member_lookup(
    planner: Planner, logical: Any, node: PlanNode, keys: Sequence[JoinKey]
) -> TreeMemberLookup | None:
    """Return how a planned hierarchy is looked up, if the keys fix an index or a partition."""
    facts, planned, applied = planner.hierarchies.get(id(logical), (None, None, None))
    if facts is None or planned is not node or applied != planner.applied_to(node):
        return None
    if planner.avoids("nestloop") or has_subquery(tuple(facts.conditions)):
        return None
    fixed = {key.right.id for key in keys if type(key.right) is b.ColumnVar and not key.null_safe}
    prunes = bool(facts.keys) and facts.keys <= fixed
    lookup = find_lookup(facts.sample, keys, planner.origins)
    if lookup is not None:
        return TreeMemberLookup((lookup.cost(1) + _START_COST) * (1 if prunes else facts.members))
    return TreeMemberLookup(node.total_cost / facts.members + _START_COST) if prunes else None


def plan_looked_up(
    planner: Planner,
    left: PlanNode,
    right: PlanNode,
    logical: Any,
    keys: Sequence[JoinKey],
    conditions: list[Any],
) -> PlanNode | None:
    """Plan a join's right side anew, with the equalities, unless hashing it is cheaper."""
    lookup = find_member_lookup(planner, logical, right, keys)
    if lookup is None or has_subquery(tuple(conditions)):
        return None
    runs = left.rows * planner.read_shares.get(id(left), 1.0)
    if lookup.cost(runs) > hash_cost(runs, right) and not planner.avoids("hashjoin"):
        return None
    facts = planner.hierarchies[id(logical)][0]
    return planner.plan(facts.scan, facts.conditions + conditions, set(right.layout), NOTHING)
