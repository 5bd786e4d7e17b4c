"""The planner's entrance."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.errors import StatementTooComplex
from sql.planner.physical import PhysicalPlan
from sql.planner.plan import Planner
from sql.planner.point import point_plan
from sql.planner.rules import HANDLERS
from sql.planner.semijoin import apply_semi_joins

if TYPE_CHECKING:
    from sql.binder.bound import BoundStatement
    from sql.catalog.catalog import Catalog
    from sql.planner.estimate import ExecutionValues


def plan_statement(
    bound: BoundStatement,
    catalog: Catalog,
    values: ExecutionValues | None = None,
    avoided: frozenset[str] = frozenset(),
) -> PhysicalPlan:
    """Plan a bound statement; StatementTooComplex (54001) when it nests too deeply.

    ``values`` are there once the statement is executed. ``avoided``: methods, such as "seqscan", to
    take only where nothing else will do.
    """
    planner = Planner(catalog, HANDLERS, apply_semi_joins, values, avoided)
    try:
        root = planner.plan_root(bound.plan)
        planner.compile_stages()
        point = point_plan(bound, catalog)
    except RecursionError:
        raise StatementTooComplex("stack depth limit exceeded") from None
    plan = PhysicalPlan(bound.kind, bound.columns, root, point, planner.names)
    plan.guesses, plan.avoided = planner.guesses(), avoided
    return plan
