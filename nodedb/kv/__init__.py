"""A Raft group's side of the database: a transactional key-value store built on MVCC.

Tables and indexes arrive here as ordered byte keys and byte payloads (``nodedb.kv.keys``), and each
key belongs to one data group. This package stores a group's keys, replicates its log, and answers
the requests of transactions. The other side, which runs a transaction, buffers its writes and
drives its commit, is the coordinator in ``nodedb.txn``.

Versions
--------

Under multi-version concurrency control (MVCC), a write does not overwrite a key. It adds a
*version* with its transaction's commit timestamp, and a delete adds an empty version, a
*tombstone*. All timestamps come from one oracle. Here are three keys over time, with x for a
tombstone::

    timestamp
       40     a4
       30           x     c3
       25   - - - - - - - - - -   a snapshot at 25 sees a1 and b2
       20           b2
       10     a1
              a     b     c       key

A read at a timestamp, its *snapshot*, sees for each key the newest version at or below it. At 25
that is a1 and b2, and c does not exist yet. At 45 it is a4 and c3, and b is deleted. A reader takes
no row locks, and never delays a writer.

Most reads want the newest version, so that is stored under the key itself in the space ``rows``.
Replaced versions move to ``history``::

    rows                          history
    a -> (40, a4)                 (a, 10) -> a1
    b -> (30, tombstone)          (b, 20) -> b2
    c -> (30, c3)

Garbage collection raises a *watermark*, and removes each version whose successor is at or below it.
With the watermark at 35, b2 and its tombstone go. a1 stays, because a snapshot at 37 needs it. A
read below the watermark fails with 72000.

Two transactions
----------------

An open transaction has no versions here: its writes stay in its coordinator's buffer until COMMIT.
It only locks the rows that it will write. Starting from the state above, in a cluster::

    T1                                T2 (SERIALIZABLE)
    takes snapshot 50
    locks a, buffers a5
                                      takes snapshot 51, reads a4 (the lock does not matter)
                                      locks c, buffers a value computed from a4
    COMMIT: the leader validates T1
      and adds a pending write on a
    gets commit timestamp 52
    entry applied: a -> (52, a5)
    lock and pending write released
                                      reads a again: still a4, now from history
                                      COMMIT: a was written at 52, after 51, so 40001

Under REPEATABLE READ, T2 would commit, because only SERIALIZABLE validates reads.

Suppose that a third transaction takes snapshot 53 and reads a before T1's entry is applied. It must
see a5, which is not stored yet. It finds the *pending write* and waits for T1's outcome. The leader
always registers the pending write before the commit timestamp is requested, so no reader with a
higher timestamp can arrive too early to find it.

Invariants
----------

* The versions of a key have increasing timestamps, and a key has at most one pending write.
* A read at a timestamp gives the same answer whenever it is repeated, or fails as too old.
* Visible rows change only when a committed log entry is applied. An entry holds keys and values,
  never a statement, so all replicas reach the same state and applying cannot fail.
* Locks and pending writes live in the leader's memory. Losing them aborts transactions, but never
  one that is prepared: its intent is in the log.

Where things are
----------------

* ``group`` is the state machine, ``DataGroup``. It applies ``log_commands`` with the help of
  ``versions``.
* ``transactions`` holds the state of two-phase commits and of long transactions.
* ``requests`` defines what a coordinator may ask, and ``leader`` answers it, some of it by
  ``reads``.
* ``locks`` is the lock table, and ``recent_writes`` has the read sets of SERIALIZABLE.
* ``replication`` takes an entry through the Raft log into the state machine.
* ``metadata`` is the state machine of group 0, which holds the catalog instead of rows.
* ``vshards`` lets vshards move between groups.
* ``changes`` records changes for the change feed and for copies of tables.
* ``caches`` only makes reads faster, ``estimates`` samples keys, and ``verification`` checks
  replicas.

docs/design/mvcc.md explains the design, and docs/design/protocol.md numbers the PROTOCOL rules.
"""
