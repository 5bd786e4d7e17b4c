"""Columnar copies of tables, in worker processes that compute large queries (docs/adr/0061).

``pool.ColumnWorkers`` starts the workers and shares them among sessions. For each copy the node
keeps a ``TableCopy``, which knows the keys that have become stale. Before a query runs, the node
sends the worker those rows as the statement sees them, so the copy equals the statement's snapshot.
A query that a worker cannot compute falls back to the row executor.

Statements enter by ``session_engine``. In a cluster each node holds only its share of a hashed
table, and computes its ``parts`` of a query (docs/adr/0144).
"""
