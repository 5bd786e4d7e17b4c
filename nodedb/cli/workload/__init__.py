"""``nodedb workload`` puts load on a running cluster, from clients that check their answers.

A workload consists of tables in a schema of its own, operations that clients draw at random from a
seed, and an invariant. In ``bank``, for example, transfers must leave the total unchanged. ``run``
drives the clients, ``client`` determines each transaction's outcome, and ``record`` counts the
outcomes. ``catalog`` lists the workloads, which also run against PostgreSQL.
"""
