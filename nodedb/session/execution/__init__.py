"""Prepares and executes queries and DML.

``preparing`` returns a plan that is valid for the current catalog. ``admission`` checks privileges,
takes table locks and then the snapshot. ``planned`` runs a plan with operators, and ``point`` reads
or writes one row by its key without them. ``cursors`` and ``portal_rows`` deliver results in parts.

``restart`` runs a statement again after a conflict, but only outside a transaction block, and only
if all its effects are in the write buffer. A statement that drew from a sequence, for example, is
not restarted.
"""
