"""The archived log, by which a cluster is restored to any moment; docs/adr/0086.

Limits and differences: The archived log

* A time means the end of its millisecond, by the timestamps of commits. After a restart or a change
  of leader these may be up to 3 s ahead of the clock, and more after a clock was set back: such a
  commit counts as that much later. ``nodedb backup changes`` gives times that are exact.
* What was committed since the last segment is lost with the cluster. While nothing is committed,
  the end of what can be restored moves on at least once a minute.
* A sequence is restored as a crash would leave it: up to 1,024 values ahead, or its cache.
* A backup that was taken while a restore into the cluster was under way, or on a disk without a
  free byte, serves only its own moment; later ones need the backup before it.
* ``changes`` shows the net effect of a transaction on each object, and no DELETE. Nothing shows of
  what was done before the log began.
* One data group without a leader stops the log. It needs cluster version 9.
"""
