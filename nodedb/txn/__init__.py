"""The coordinator's side of a transaction: snapshots, the write buffer, locks and the commit.

The *coordinator* is the process that runs a transaction's statements. The other side, a data group
with its row versions and its leader, is ``nodedb.kv``.

How a transaction works
-----------------------

nodedb uses multi-version concurrency control (MVCC). A statement reads the versions that were
committed at or below its *snapshot*, which is a timestamp. READ COMMITTED takes a snapshot for each
statement; REPEATABLE READ and SERIALIZABLE keep the first one. A statement that changes a row locks
it and puts the new version into the transaction's *write buffer*, where only that transaction sees
it. Nothing reaches a log before COMMIT, so ROLLBACK only drops the buffer and releases the locks.
At COMMIT the transaction is *validated* and gets a commit timestamp, which all its versions carry.

For example, an account has the balance 100 since timestamp 5, and both transactions are READ
COMMITTED::

    T1                                     T2
    UPDATE ... SET balance = balance - 30
      locks the row, buffers 70            SELECT balance
                                             snapshot 8: reads 100, and waits for no lock
                                           UPDATE ... SET balance = balance - 10
    COMMIT                                   waits for the row lock
      timestamp 9: logs 70, unlocks
                                             reads the newest version, 70, and buffers 60

Under REPEATABLE READ, T2 would get 40001 instead, because the row has changed since its snapshot.
Under SERIALIZABLE, validation also checks that no other transaction has written what it has read.

The two kinds of coordination
-----------------------------

===========  ============  ================  ===================  =======================
kind         when          the coordinator   row locks are        a commit of rows is
===========  ============  ================  ===================  =======================
standalone   no cluster    the node          in its lock table    one entry, one flush
distributed  in a cluster  every process,    only at the groups'  one entry, or a
                           for its sessions  leaders              last-agent commit
===========  ============  ================  ===================  =======================

On a standalone node a snapshot is the last applied commit. In a cluster it comes from the timestamp
oracle, unless a home's leader can do without (``snapshots.local_snapshots``), and strong table
locks come from a global lock manager. ``coordination`` does each job in both ways.

The ways to commit
------------------

* Standalone: ``commit.log_commit`` proposes a transaction's entries together. A long one sends
  chunks first, and ``commit.staging`` puts its rows in place.
* In a cluster ``sharding.routed_commit`` chooses. It proposes directly if the metadata leader leads
  all participants. Otherwise short transactions use ``atomic_commit.last_agent_commit``, and long
  ones ``atomic_commit.two_phase_commit``.
* DDL in a cluster: the metadata group's log decides, through ``commit.ordered_changes``.

docs/design/commit.md describes them all.

Main types
----------

* ``manager.TransactionManager`` has the transactions of one process. Sessions call it.
* ``transaction.Transaction`` has one transaction's snapshot, its list of locks and its state.
* ``buffer.write_buffer.WriteBuffer`` has its writes and their undo log. Scans take only this.
* ``rows.store.StatementStore`` is the rows as one statement sees them. The executor calls it. Its
  ``rows.row_locker.RowLocker`` has that statement's locks on single keys. ``rows`` has folders for
  ``reads``, ``writes`` and ``cursors``.
* ``participants.Participants`` is what one transaction has locked and read in the data groups.
* ``sharding.router.Router`` leads to the data groups, and ``groups.coordinator.Coordinator`` sends
  the requests.
* ``locking.table_locks.TableLocks`` grants locks on tables and catalog names, and advisory locks.

The other folders are ``buffer`` (the write buffer's parts), ``encoding`` (rows as keys and values),
``snapshots`` (timestamps and garbage collection), ``liveness`` (epochs), ``global_locks``,
``replicated`` (mirrors of tables), ``sequences``, ``ids`` (of transactions) and ``statistics``.

Invariants
----------

* A transaction commits only in the epoch in which it began, because its locks and what it has
  validated are only in memory (PROTOCOL rules 3, 27).
* A timestamp is above every timestamp that was handed out before it was requested (rule 5).
* A commit is answered with 40001 only if it can never take effect. In doubt the client gets 40003
  (rule 18).
* A transaction that is committing keeps its locks until its outcome is known, or until the leaders
  protect its keys as pending writes.
"""
