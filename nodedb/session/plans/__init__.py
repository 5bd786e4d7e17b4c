"""Turns a statement's text into a plan, through the plan cache that a node's sessions share.

``plan_cache.PlanCache`` parses, binds and plans, and returns a ``PreparedPlan`` that can be
executed many times. ``asked_catalog`` records what planning looked up, so that a plan survives
DDL that does not concern it. ``execution_site`` says whether a statement may run at its gateway.
Planning may be suspended, so the cache must store only finished results.
"""

# Nothing that it has called is suspended.
__suspension_class__ = "node"
