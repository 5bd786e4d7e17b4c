"""Planning: bound statements to physical plans of generated loops over batches.

``statement.plan_statement`` is the entry point, and returns a ``physical.PhysicalPlan``.
``normal`` simplifies the statement, and ``plan.Planner`` applies one of the ``rules`` to each node.

* ``analysis`` finds what follows from a statement's expressions, and ``estimates`` how many rows
  each node yields.
* ``access_paths`` lists the ways to read a table, and ``index_selection`` takes the cheapest.
* ``joins`` chooses join order and join methods by estimated cost.
* ``partitions`` prunes partitions and routes rows to them. ``writes`` plans the changes of rows.
* ``compiler`` turns expressions into Python source, so a scan with its filter and projection is one
  loop.
* ``point`` gives a single-row statement by primary key a *point plan*, which needs no operators.
  ``compiled_plans`` compiles other short plans into one function.
* ``columnar`` hands analytical parts of a plan to the columnar engine.

A plan is shared by many executions, so it must be right for all values of its parameters. Estimates
affect only speed. There are no merge joins.
"""

from sql.planner.physical import Execution, PhysicalPlan, PointPlan
from sql.planner.statement import plan_statement

__all__ = ["Execution", "PhysicalPlan", "PointPlan", "plan_statement"]
