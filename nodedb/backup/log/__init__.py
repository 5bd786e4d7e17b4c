"""The archived log, from which a cluster is restored to any point in time (docs/adr/0086).

The log is logical: it holds committed rows and catalog changes, not Raft entries. The ``Archiver``
reads them from a replication slot and stores them in the repository as *segments*. To restore to
12:00, ``as_of.ClusterAsOf`` takes the newest backup before 12:00, merges the later changes up to
that time into it, and presents the result as an ordinary backup. A time is restorable only if a
backup precedes it and the log between the two has no gap (``moments``).

Limits and differences: The archived log

* A time means the end of its millisecond, by the clock of the metadata group's leader. After that
  clock was set back by more than 5 s, commits count as later until it has caught up; ``nodedb
  backup changes`` gives times that are exact then too.
* Timestamps run up to 3 s ahead of the clock after a restart or a change of leader. A backup is
  named and listed by its timestamp. In a log that 4457c64 has sent or archived, so is a commit.
* What was committed since the last segment is lost with the cluster. While nothing is committed,
  the end of what can be restored moves on at least once a minute.
* A sequence is restored as a crash would leave it: up to 1,024 values ahead, or its cache.
* A backup that was taken while a restore into the cluster was under way, or on a disk without a
  free byte, serves only its own moment; later ones need the backup before it.
* ``changes`` shows the net effect of a transaction on each object, and no DELETE. Nothing shows of
  what was done before the log began.
* One data group without a leader stops the log. It needs cluster version 9.
"""
