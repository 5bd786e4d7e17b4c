"""What the leader of a data group does for transactions: reads, locks, validation and commits.

Every replica of a data group has a ``GroupLeader`` (``group_leader``), which serves only while the
replica leads. It consists of parts that each own their state. A part uses only parts above it:

* ``claimed_locks``: restores the locks of a leader that has failed, before a term begins.
* ``state``: the term, the lock holders (``holders``) and the pending writes (``pending``). It also
  checks the leader's lease, waits for outcomes and proposes entries for all other parts.
* ``reads``: keys, scans and aggregates at a timestamp, with ``pushdown``.
* ``range_reads``: the same for many ranges, or many such reads, in one request.
* ``lock_leases``: transaction heartbeats, and the release of locks.
* ``validation``: the checks before a commit or a prepare.
* ``commit_batcher``: the commits that need not wait, which share timestamps and log entries.
* ``commits``: all other one-group commits, and two-phase commit.
* ``chunk_applier``: applies a committed long transaction, one chunk in each log entry.
* ``recovery``: ends the transactions whose coordinator has gone silent.
* ``copies`` and ``moves``: the copy of a vshard's rows, and the fence for its cutover.
* ``lock_grants``: the queues for row locks under distributed coordination.
* ``lock_hand_over``: sends the locks to the next leader, with ``lock_packing``, and adopts them.
* ``admission``: refuses senders that are fenced.
* ``local_calls``: synchronous shortcuts for the transactions of the leader's own process.

Requests (``nodedb.kv.requests.request``) arrive through ``group_requests``, those of other
processes in the frames of an ``exchange``. Each is delivered at most once, and a sender that gets
no answer may send it again.

For example, an UPDATE of one row in a transaction block first sends ``TakeLocks``. ``lock_grants``
locks the row, and returns its newest version with a lock lease. COMMIT sends ``Commit`` with that
lock lease and the new row. ``validation`` checks that the lock is still held and registers a
pending write. ``commit_batcher`` then gets a timestamp from the oracle and proposes the entry. When
that is applied, the leader releases the lock and the pending write, and answers ``Ended``.

Invariants, with their PROTOCOL rules:

* A replica answers only while it has the leader's lease and has applied the first entry of its
  term. It checks that in the same synchronous step that looks at the state (rules 4, 37).
* Pending writes and validations are valid for one term, and so are locks unless they are handed
  over or claimed. What was validated in one term is never proposed in another (rules 3, 27, 28,
  142, 204).
* Validation is one step that never waits (rule 13). Its pending writes and read locks stay until
  the outcome is applied (rules 1, 2, 10).
* A transaction has one outcome: the first decision in its primary's log (rule 22). Asking the
  primary about a transaction that it does not know aborts that transaction (rules 18, 19).

All waiting uses ``nodedb.runtime.waiter``, so the simulations run this same code on virtual time.
Deadlocks that span groups are not detected here: ``nodedb.txn.locking.deadlocks`` finds them under
distributed coordination, and otherwise the limit on the wait ends them.
"""
