"""One statement's access to rows: reads, scans, row locks and writes.

The executor knows rows only through ``sql.executor.store.Store``. This package implements that
interface with multi-version concurrency control (MVCC). A statement reads the versions that were
committed at or below its read timestamp, overlaid with what earlier commands of its transaction
have put into the write buffer. Nothing here changes stored data; the commit does that.

The main parts are:

* ``row_view.RowView`` holds the state of one statement, reads by key and locks single keys.
* ``row_reads``, ``row_locks`` and ``row_writes`` are functions over such a view.
* ``store.StatementStore`` is the view that presents those functions as the executor's interface.
* ``routed_store.RoutedStore`` is that view in a cluster. It overrides the methods that reach keys,
  so the functions never ask where they run.
* ``routed_keys.RoutedKeys`` stands in there for the data group and the lock table.
  ``leader_locks`` and ``routed_scan`` send its requests to the groups' leaders.
  ``range_calls`` routes a scan's ranges, and ``read_batch`` joins the reads of many lanes.
* ``overlooked`` chooses between 40001 and a constraint's violation under SERIALIZABLE.
* ``early_locks`` requests the locks of a statement's next steps in one round.
* ``home_reads`` reads a home or a tenant by synchronous calls, if this process leads it.
  ``tenant_lookups`` seeks a row in the likely tenant before it asks the primary key's index.
* ``scan`` has the cursors, ``row_batches`` writes many rows at once, ``long_reads`` and
  ``long_writes`` handle long values, and ``token_search`` searches inverted indexes.

For example, ``UPDATE t SET n = n + 1 WHERE n < 10`` runs under READ COMMITTED at timestamp 100. Its
scan finds a row with n = 4. The executor asks to lock that row, and waits for a transaction that
commits n = 7 at timestamp 105. ``row_locks`` sees that the newest version is above 100, and
returns it as changed. The executor checks ``n < 10`` again and computes 8, and ``row_writes``
buffers the new row and its index entries. Under REPEATABLE READ the lock would fail with 40001.

Three invariants hold throughout:

* A write locks its keys first, then checks their newest state, and only then buffers. The lock on a
  key, even an absent one, makes that state final. Optimistic writes record preconditions instead.
* A command does not see its own writes, so an UPDATE never meets a row that it has just changed.
* A SERIALIZABLE transaction adds every key and range that it reads from its snapshot to its read
  set, which is validated at commit.
"""
