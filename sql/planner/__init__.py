"""Planning: bound statements to physical plans of generated loops over batches.

``statement.plan_statement`` is the entry point, and returns a ``physical.PhysicalPlan``.
``plan.Planner`` applies one rule (``rules``) to each logical node, and chooses indexes, join order
and join methods by estimated cost (``estimate``). ``codegen`` compiles expressions to Python
source, so a scan with its filter and projection is one loop. A single-row statement by primary key
also gets a *point plan* (``point``), which needs no operators. ``whole`` compiles other short plans
into one function. ``columnar`` hands analytical parts of a plan to the columnar engine.

A plan is shared by many executions, so it must be right for all values of its parameters. Estimates
affect only speed. There are no merge joins.
"""

from sql.planner.physical import Execution, PhysicalPlan, PointPlan
from sql.planner.statement import plan_statement

__all__ = ["Execution", "PhysicalPlan", "PointPlan", "plan_statement"]
