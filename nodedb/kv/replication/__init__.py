"""The path of a write from its proposal, through the Raft log, into the state machine.

The Raft cores in ``cluster.raft`` do no I/O. This package drives them for all groups of a process,
over one write-ahead log and one storage engine::

    propose -> append -> flush, send to followers -> committed -> apply -> wake the proposer
                                                                    |
                                            later: engine commit -> compact the log

* ``replicator`` runs the replication cycle, in which all groups share one flush. ``batching``
  and ``regrouping`` delay that flush slightly, ``flush_policy`` decides whether it leaves the event
  loop, and ``outside`` is the interface to the peers.
* ``replica`` is one group's core, log and state machine, with its open proposals (``proposal``).
* ``applier`` applies committed entries, long ones in slices, and commits the engine.
* ``log_retention`` decides which entries may be dropped, and which fit on the disk.
* ``replay`` recovers a group at startup, and ``removal`` deletes a replica safely.
* ``withdrawal`` remembers which replicas are damaged and wait for a snapshot.

Invariants:

* An entry is acknowledged only after a majority has flushed it and this replica has applied it.
* The log provides durability, and the engine may lag behind it. An entry stays in the log until no
  crash can undo the engine commit that contains it.
* A proposal is either applied, or certainly not applied, or reported as unknown with 40003
  (``proposal_outcomes``). The replicator never guesses.
* Any failure of the log or the engine, other than a full disk or a damaged value that peers can
  repair, stops the node.
"""
