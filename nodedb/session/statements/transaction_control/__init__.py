"""BEGIN, COMMIT, ROLLBACK and related statements.

``transactions`` maps the statements onto the session's ``TransactionBlock``. ``committing`` does
the work around a commit, such as the checks of deferred constraints, both for COMMIT and for the
end of a batch. ``snapshots`` exports and imports snapshots. The commit protocol itself is in
``nodedb.txn``.
"""
