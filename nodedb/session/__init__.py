"""One client's statements: session state, plans, queries, utility statements and stored programs.

A front end gets a ``session.Session`` from the ``manager.SessionManager``, and uses it through the
protocols of ``context.api``. Take ``UPDATE t SET n = 1 WHERE k > 5``:

1. ``execution.preparing`` finds its plan in the plan cache (``plans``), or has ``sql`` make one.
2. ``running`` dispatches on the kind of statement: queries and DML go to ``execution``, and
   everything else to ``statements``.
3. ``execution.admission`` checks privileges, locks the table and takes a snapshot.
4. ``execution.planned`` runs the plan against the transaction (``nodedb.txn``), which buffers the
   writes.
5. ``statements.transaction_control`` commits, unless a transaction block is open.

A short prepared statement usually takes the ``fast_path`` instead.

Invariants:

* The session's state is in its ``SessionContext``. It belongs to the gateway, and a forwarded
  session works on a copy (``state``).
* A statement awaits only waiters, and a long one passes checkpoints so that other sessions run
  (docs/design/event_loop.md).
* This package does not know the wire protocol, which is ``nodedb.pgwire``'s job.
"""

# Its coroutines work for one session, and may wait inside ``sql``.
__suspension_class__ = "session"
