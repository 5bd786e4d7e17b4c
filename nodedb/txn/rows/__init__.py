"""One statement's access to rows: reads, scans, row locks and writes.

The executor knows rows only through ``sql.executor.store.Store``. This package implements that
interface with multi-version concurrency control (MVCC). A statement reads the versions that were
committed at or below its read timestamp, overlaid with what earlier commands of its transaction
have put into the write buffer. Nothing here changes stored data; the commit does that.

``reads`` finds rows by scans, keys and tokens, and ``writes`` locks and writes them. ``cursors``
has the cursors and the requests to other groups. The main parts are:

* ``row_view.RowView`` is the statement's snapshot, and reads keys as of it.
* ``row_locker.RowLocker`` locks single keys and reads their newest versions. It is the view's
  ``locker``, and all that the write of one row needs.
* ``read_scope.ReadScope`` is what the session says about the snapshot before the statement runs.
* ``reads.row_reads``, ``writes.row_locks`` and ``writes.row_writes`` are functions over a view or a
  locker.
* ``store.StatementStore`` is the view that presents those functions as the executor's interface.
* In a cluster ``routed_store.RoutedStore`` is the view, ``routed_locker.RoutedLocker`` the locker
  and ``cursors.routed_keys.RoutedKeys`` the scope. They override the methods that reach keys, so
  the functions never ask where they run.
* ``cursors.leader_locks`` and ``routed_scan`` send the requests to the groups' leaders.
  ``cursors.range_calls`` routes a scan's ranges, and ``cursors.read_batch`` joins the reads of many
  lanes.
* ``writes.overlooked`` chooses between 40001 and a constraint's violation under SERIALIZABLE.
* ``writes.early_locks`` requests the locks of a statement's next steps in one round.
* ``cursors.home_reads`` reads a home or a tenant by synchronous calls, if this process leads it.
  ``reads.tenant_lookups`` seeks a row in the likely tenant before it asks the primary key's index.
* ``cursors.scan`` has the cursors, ``row_batches`` writes many rows at once, ``cursors.long_reads``
  and ``writes.long_writes`` handle long values, and ``reads.token_search`` searches inverted
  indexes.

For example, ``UPDATE t SET n = n + 1 WHERE n < 10`` runs under READ COMMITTED at timestamp 100. Its
scan finds a row with n = 4. The executor asks to lock that row, and waits for a transaction that
commits n = 7 at timestamp 105. ``writes.row_locks`` sees that the newest version is above 100, and
returns it as changed. The executor checks ``n < 10`` again and computes 8, and
``writes.row_writes`` buffers the new row and its index entries. Under REPEATABLE READ the lock
would fail with 40001.

Three invariants hold throughout:

* A write locks its keys first, then checks their newest state, and only then buffers. The lock on a
  key, even an absent one, makes that state final. Optimistic writes record preconditions instead.
* A command does not see its own writes, so an UPDATE never meets a row that it has just changed.
* A SERIALIZABLE transaction adds every key and range that it reads from its snapshot to its read
  set, which is validated at commit.
"""
