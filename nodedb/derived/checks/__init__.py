"""Checks of what is stored: replicas against each other, and indexes against their tables.

``checker.Checker`` is the entry, for CHECK CLUSTER and for the background. It runs a
``comparison.GroupComparison`` for each group, which has the group's replicas read one stretch after
the other (``replicas``), and an ``indexes.TableCheck`` for each table. What they find
(``findings``) goes to all processes, which show it in a view, in metrics and as alerts.

docs/design/checks.md explains the mechanism.
"""
