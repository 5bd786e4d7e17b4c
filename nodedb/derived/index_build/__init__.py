"""Online schema changes: indexes that are built while writers continue.

``manager.SchemaChanges`` owns a node's builds. An ``IndexBuild`` moves its index through a series
of states, which ``steps`` chooses, and ``backfill`` adds the missing entries of existing rows in
short transactions. On a large table ``loading`` has made nearly all of them before.

Invariants:

* Between two states the build waits for every transaction that may still use the older definition
  (``lockers``).
* Every step is one log entry, so a build resumes after a restart or a change of leader.
* The build holds SHARE UPDATE EXCLUSIVE throughout, so the table is not altered or dropped under
  it.
"""
