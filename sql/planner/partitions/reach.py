"""The members of hierarchies that a statement can have rows of, whichever plan it gets."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.analysis.barriers import is_leakproof
from sql.errors import SqlError
from sql.planner.analysis.restrictions import UNKNOWN
from sql.planner.compiler.given_values import given_value
from sql.planner.partitions.pruning import Pruner
from sql.planner.walk import (
    children,
    conjuncts,
    free_columns,
    has_subquery,
    is_volatile,
    substitute,
    walk,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.planner.plan import Planner
    from sql.types.base import Datum

MEMBERS_MIN: Final = 12
"""Locking fewer members takes less than finding out which are not needed."""


def scan_conditions(plan: Any) -> dict[int, tuple[b.HierarchyScan, list[Any]]]:
    """Return, by the identity of each hierarchy's scan, what its rows must satisfy to matter."""
    found: dict[int, tuple[b.HierarchyScan, list[Any]]] = {}
    pending: list[tuple[Any, list[Any]]] = [(plan, [])]
    while pending:
        node, conditions = pending.pop()
        if type(node) is b.HierarchyScan:
            # A join may test a condition itself, if it is volatile or names other inputs too.
            own = {column.id for column in node.columns}
            sure = [c for c in conditions if free_columns(c) <= own and not is_volatile(c)]
            found[id(node)] = node, [] if id(node) in found else sure
        else:
            pending += ((each, _handed_to(each, node, conditions)) for each in children(node))
    return found


def _handed_to(child: Any, node: Any, conditions: list[Any]) -> list[Any]:
    """Return what the rows of a node's input must satisfy, if its own must satisfy these."""
    if type(node) is b.FilterPlan and child is node.input:
        return conjuncts(node.condition) + conditions
    # No plan prunes by more than the planner hands down, and it must not read what is not locked.
    conditions = [condition for condition in conditions if not is_volatile(condition)]
    if type(node) is b.GuardedPlan and child is node.input:
        own = {column.id for column in node.columns}
        return conjuncts(node.conditions[0]) + [c for c in conditions if is_leakproof(c, own)]
    if type(node) is b.ProjectPlan and child is node.input:
        if is_volatile(node.expressions) or has_subquery(node.expressions):
            return []
        if node.is_barrier:
            conditions = list(filter(is_leakproof, conditions))
        mapping = {c.id: e for c, e in zip(node.columns, node.expressions, strict=True)}
        return [substitute(condition, mapping) for condition in conditions]
    if type(node) is b.JoinPlan and (child is node.left or child is node.right):
        if node.kind == "inner":
            return conjuncts(node.condition) + conditions
        if node.kind == ("left" if child is node.left else "right"):
            return conditions
        return [] if node.kind == "full" else conjuncts(node.condition)
    return []


class Reach:
    """The relations that a query has to lock: ``always``, and the partitions its values leave.

    The others have no row for it as long as their bounds stay, which their parents' locks see to.
    """

    def __init__(self, bound: b.BoundStatement, pruners: list[Pruner], whole: set[int]) -> None:
        pruned = {member.id for pruner in pruners for member in pruner.members} - whole
        self.always = tuple(each for each in bound.relations if each not in pruned)
        self._pruners = [(each, list(map(given_value, each.expressions))) for each in pruners]
        self._all = bound.relations
        self._last: tuple[Sequence[Datum] | None, tuple[int, ...]] = None, ()

    def relations(self, parameters: Sequence[Datum]) -> tuple[int, ...]:
        """Return them for an execution, which asks twice."""
        (known, found), self._last = self._last, (None, ())  # Parameters may be large.
        if known is parameters:
            return found
        found = self.always
        try:
            for pruner, givens in self._pruners:
                values = [UNKNOWN if given is None else given(parameters) for given in givens]
                found += tuple([pruner.members[number].id for number in pruner.pick(values)])
        except SqlError:
            return self._all  # It is for the execution to fail, if it comes to that.
        self._last = parameters, found
        return found


def reach_of(bound: b.BoundStatement, planner: Planner) -> Reach | None:
    """Return a query's reach, None if that is all of its relations."""
    pruners = []
    whole = {node.table.id for node in walk(bound.plan) if type(node) is b.TableScan}
    for scan, conditions in scan_conditions(bound.plan).values():
        members = scan.hierarchy.members
        if conditions and scan.table.partitioning is not None and len(members) >= MEMBERS_MIN:
            pruners.append(Pruner(planner, scan, conditions, uses_checks=False))
        else:
            whole.update(member.id for member in members)
    return Reach(bound, pruners, whole) if pruners else None
