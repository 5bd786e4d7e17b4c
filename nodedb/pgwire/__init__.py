"""The PostgreSQL protocol 3.0 front end: bytes to session calls, results to bytes.

Limits and differences: For authors of drivers

* Field ``R`` (routine): sent where drivers tell errors apart by it: ``RevalidateCachedQuery``,
  ``FetchPreparedStatement`` and ``transformAssignedExpr``, upon which they prepare a statement
  again, and ``exec_stmt_raise`` for RAISE.
* Field ``L`` (line): sent for RAISE only: its line in the program.
* Field ``F`` (file): never sent.
* ``client_min_messages = debug1``: CREATE TABLE and ALTER TABLE name the sequences and indexes that
  come with them; ALTER TABLE says when it rewrites or verifies a table, builds an index or
  validates a foreign key.
* ``pg_terminate_backend``: the client gets FATAL 57P01, then the end of the stream.
* ``PREPARE TRANSACTION``: fails with 55000, as in PostgreSQL with ``max_prepared_transactions =
  0``.
"""
