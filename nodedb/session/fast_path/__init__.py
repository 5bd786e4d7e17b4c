"""The fast path: short prepared statements that run without a portal or a coroutine.

A client in a steady state repeats a few statements: read or write a few rows, BEGIN, COMMIT.
For each of them ``choice.fast_path_of`` makes a ``base.FastStatement``, which belongs to the
session and does the whole statement in one synchronous call. ``run`` has three outcomes:

* True: the statement is done, and its answer is in ``rows`` and ``tag``.
* A waiter: it waits for its commit, for a row lock, or for another process. The caller calls
  ``finish`` when the waiter is done, and gets one of the same three outcomes.
* None: it falls back, and the general path runs the statement from the start.

For example, ``UPDATE t SET n = 1 WHERE id = $1`` outside a block locks the row, buffers the new
version, proposes the commit and returns the proposal's waiter. After the log flush ``finish``
releases the locks and returns True. Had the table been locked by ALTER TABLE, ``run`` would have
returned None, and the general path would have waited for the lock.

The invariant is that a statement that falls back has done nothing that the general path would not
do as well.

``compiled`` has the statements with a compiled plan. The others have a point plan, for one row by
its key: ``local`` has those for rows in this process. ``routed`` has those for distributed
coordination, and ``optimistic`` their writes without locks. ``partitions`` finds the partition
first. ``waiting`` lies between the two paths: it uses a coroutine, but no portal. ``timed`` keeps a
session's time limits around any of them.

None of them decides about rights, table locks or snapshots. Each asks its
``nodedb.session.execution.admission.FastAdmission``.
"""
