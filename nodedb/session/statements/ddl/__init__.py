"""Runs DDL in a session's transaction: its locks, and its work on rows.

``sql.ddl`` plans a statement into the transaction's catalog overlay, which other sessions see only
after the commit. ``ddl`` then locks what the plan touched. If it had to wait for a lock, another
transaction may have changed those objects, so it plans again. ``ddl_environment`` gives the planner
the session's services, above all ``statement_locks`` and ``row_work``, which rewrites tables, fills
indexes and checks existing rows. The other services are ``storage_changes``, ``table_placement``,
``ddl_settings`` and ``outside_calls``.

``filling`` has the statements that fill a table's next storage outside their transaction.
``renewal`` recomputes what an earlier release has stored by other rules.
"""
