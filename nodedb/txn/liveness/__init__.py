"""Coordinator liveness: epochs, their leases, and the fencing of a process that stops answering.

Under distributed coordination every process coordinates the transactions of its sessions, and
these hold locks in other processes. A process that has crashed, is frozen or is cut off releases
nothing. The others cannot tell these cases apart, so they must be able to take its locks away in a
manner that is still safe if it comes back.

Each process therefore works under an *epoch*, which begins and ends with entries of the metadata
log. The process names its epoch in its requests, and begins statements only while it has an *epoch
lease*, which the metadata leader grants for 2 s at a time. To *fence* a process is to end its
epoch: every process that applies that entry releases the epoch's locks and refuses its later
requests.

For example, process A is in epoch 17 and holds an advisory lock when it freezes:

1. A session of process B waits for that lock, and epoch 17 is reported as a suspect.
2. The metadata leader probes A. After 1 s of silence it stops renewing A's lease.
3. After 3 s of silence, and once the lease has expired, the leader logs ``EndEpoch(17)``.
4. The global lock server applies that entry and grants the lock to B.
5. A wakes and learns of the entry. Its open transactions fail with 40001, the session that held the
   lock is disconnected with 57P01, and A begins a new epoch.

If no other process waits for A, the leader allows it 30 s of silence instead of 3 s. A wait for a
row lock does not count here: the row's leader takes the lock from a silent transaction by itself
(``nodedb.kv.leader.lock_grants``).

Invariants (PROTOCOL rule 73):

* The leader ends an epoch only after its lease has expired, unless the process resigns. A process
  that has a lease therefore knows that it has not been fenced.
* A lease that lapses does not end the epoch. An idle process renews nothing, and its next statement
  waits for a new lease.
* An epoch that has ended never resumes, and a request of it that was delayed cannot commit.

``process.Liveness`` is each process's side, and also lets other code call the metadata leader or
all live processes. ``server.LivenessServer`` runs at the metadata leader, and takes its decisions
from ``leases.EpochLeases``, which does no I/O. ``calls`` and ``message`` are the wire protocol, and
``host`` is what this package needs from the member. See docs/design/liveness.md.
"""
