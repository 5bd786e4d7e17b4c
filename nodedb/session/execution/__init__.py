"""Prepares and executes queries and DML.

``preparing`` returns a plan that is valid for the current catalog. ``admission`` checks privileges,
takes table locks and then the snapshot, for every way to run a plan. ``planned`` runs a plan with
operators, ``compiled`` as one function, and ``point`` reads or writes one row by its key.
``counting`` counts for the ways that have no store to count in. ``cursors`` and ``portal_rows``
deliver results in parts. ``serving`` waits until the node may serve rows, and ``tables_in_use``
keeps DDL from a table that its own session is reading.

``restart`` runs a statement again after a conflict, but only outside a transaction block, and only
if all its effects are in the write buffer. A statement that drew from a sequence, for example, is
not restarted.
"""
