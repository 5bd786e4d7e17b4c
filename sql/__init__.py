"""The SQL engine: from text to typed statements, plans and operators, without I/O or a clock.

A statement passes through four stages:

    text --parser--> ast --binder--> logical plan --planner--> physical plan --executor--> rows

``types`` and ``functions`` define values and what is computed from them, and ``catalog`` the
descriptors that names resolve to. ``access`` applies a session's search path and privileges.
``ddl`` changes descriptors, and ``system_catalogs`` shows them as pg_catalog does. ``programs`` and
``plpgsql`` run stored programs, ``indexes`` has the operator classes, and ``extensions`` what
CREATE EXTENSION installs.

This package imports neither ``nodedb`` nor ``cluster``. It reaches rows, time and the session only
through interfaces that the node implements: ``sql.executor.store``, ``sql.functions.context`` and
``sql.ddl.environment``. Errors are ``sql.errors.SqlError`` with PostgreSQL's SQLSTATE and message.

The docstrings of ``sql.types``, ``sql.functions``, ``sql.ddl``, ``sql.system_catalogs``,
``sql.extensions`` and ``sql.indexes`` list the steps to add one of their kind.
"""

# It is suspended only while it waits for a value or is self-contained.
__suspension_class__ = "sql"
