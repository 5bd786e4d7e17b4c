"""Runs stored programs in a session: their calls, and the statements that they execute.

A program is an ordinary function that is called in the middle of an expression. When it has to
wait, it suspends the session's fiber. ``calling.SessionPrograms`` is the entry point, and
``compiling.ProgramCache`` keeps the compiled programs. ``call_stack.CallStack`` tracks the active
calls and their subtransactions, ``nested`` runs statements on top of it, and ``host.SessionHost``
offers both to the languages.

Limits and differences: Functions and procedures

* Programs inside each other: 2,048 levels, fewer where each runs a query; then 54001.
  ``max_stack_depth`` has no effect.
* Time: ``statement_timeout``, for all transactions of a ``CALL`` together. Other sessions get a
  turn every 10 ms.
* Memory: ``query_memory_limit`` for each nested statement. A function's set goes to a temporary
  file beyond it.
* A loop over a query with ``COMMIT`` inside: its remaining rows must fit into
  ``query_memory_limit``.
* Notices: sent whenever the program waits, and at 64 kB; it stands still while the client does not
  read.
* Compiled programs: 1,024 per connection; the oldest is compiled again.
* ``LANGUAGE c`` loads no libraries: it only names functions of extensions.
* A set-returning function in SQL whose query has no effects runs to its end unless it is inlined,
  so it may raise the error of a row beyond ``LIMIT``.
* A statement goes on calling a function that another session drops meanwhile. PostgreSQL does until
  the statement takes its next lock.
* ``CREATE INDEX`` outside a block calls functions in a session of its own, as the table's owner,
  with the caller's ``search_path``. Their notices and writes are dropped.
* A function that DDL calls for a table's rows cannot write to that table (55006).
* A volatile set-returning function in SQL with a sub-query sees what its calling statement writes
  between its rows. It fails (0A000) if it then reads a row that first a trigger or function and
  then the statement have written.
* A procedure in SQL whose last statement gives no row for its output parameters fails with 22004,
  not XX000.
* Nested statements are counted only with ``pg_stat_statements.track = all``, and their plans are
  not logged. ``track_functions`` fills ``pg_stat_user_functions``.
* Immutable calls are not evaluated while planning, and a body that does not bind fails when it is
  called.
* Defining a default, check or index needs ``EXECUTE`` on its functions.
* ``EXECUTE`` is needed also for calls in arms of ``CASE`` that are never reached.
* ``ON CONFLICT`` must name an index's expression as it was written, not in its inlined form.
* The notation ``row.name`` calls plain functions only.
* A view over a function that returns a table's rows depends on all columns of that table.
* A query that calls a function is not answered by a follower, unless the function is in SQL and is
  inlined. Inside a block that already reads from a replica, functions run there and read at the
  block's timestamp.
* A function is compiled once per connection. Its statements are planned again after any change of
  the catalog.
* A statement on one row keeps its fast path while the functions and ``BEFORE`` triggers that it
  calls only compute. It takes the general path if they use a table or a sequence, send a notice, or
  have ``SECURITY DEFINER`` or a ``SET`` clause. So does a write to a table with an index on a
  function that is not inlined.
* Functions in SQL are inlined where PostgreSQL inlines them, up to 1,000 bodies a statement. Rows
  pass a ``VOLATILE`` function one at a time; declare ``STABLE`` or ``IMMUTABLE`` what is, and they
  stay in batches. Users' functions and aggregates are never pushed to the nodes that hold the rows.
"""
