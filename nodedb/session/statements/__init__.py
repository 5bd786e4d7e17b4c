"""Statements other than queries and DML.

``utility`` dispatches on the statement's AST node, and must have a handler for every kind. EXPLAIN
is in ``explaining``, and ANALYZE and VACUUM are in ``maintenance``. Larger subjects have a package
each: ``ddl``, ``copy``, ``transaction_control``, ``replication``, ``admin`` for statements that act
on the cluster, ``views`` for those that show its state, and ``sharding`` for advice on tenants.
"""
