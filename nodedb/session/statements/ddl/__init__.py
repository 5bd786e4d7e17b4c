"""Runs DDL in a session's transaction: its locks, and its work on rows.

``sql.ddl`` plans a statement into the transaction's catalog overlay, which other sessions see only
after the commit. ``ddl`` then locks what the plan touched. If it had to wait for a lock, another
transaction may have changed those objects, so it plans again. ``SessionDdlEnvironment`` gives the
planner access to the session, and ``schema_rows`` rewrites tables, fills indexes and checks
existing rows.
"""
