"""The lock table: PostgreSQL's lock modes, fair queues, and local deadlock detection.

A ``LockTable`` (``table``) maps resources to their holders and waiters. A resource is a row, a
table, an advisory lock or a catalog object, and a ``LockOwner`` is a transaction or a session. Each
process has a table for its own transactions, and each data group's leader has one for the rows that
it locks on request.

For example, T1 updates a row and takes its lock with ``try_acquire``, which adds one dictionary
entry. T2 wants the same row, fails, and calls ``enqueue``. Only now does the entry become a
``QueuedLock`` (``queue``). When T1 ends, ``release_all`` grants the lock to T2 and wakes it. If T1
had instead waited for a row of T2's, ``cycles`` would have found the deadlock, and the younger
transaction would have failed with 40P01.

``modes`` has the conflict table, ``sole`` the compact entries of uncontended rows, and ``waits``
the wording of a wait for pg_locks and error messages. ``held`` and ``spilled`` keep millions of row
locks in a fixed memory.

Two sessions never hold a resource in conflicting modes, and a session waits for at most one lock at
a time. Nothing here is durable.
"""
