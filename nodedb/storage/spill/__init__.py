"""A map and a list that hold any number of entries in a fixed memory (ADR 0142).

A large transaction keeps its writes and its locks in a ``spilling_map.SpillingMap``, and its undo
log in a ``spilling_list.SpillingList``. Each moves what exceeds its share of the process's
``space.SpillSpace`` to a temporary file. Nothing here is durable, so nothing here is a format.

The map is a small log-structured merge tree with one ``lane.IndexLane`` for each index. A write in
no order first lies on a ``pile``, or among the ``loose_writes`` once the lane has been read. From
there, or at once if it comes in an ascending batch, it enters a sorted ``runs.RunSegment``.
Segments that do not overlap make up a ``runs.SortedRun``. ``merging`` reads several runs as one,
and a ``key_filter`` answers most look-ups of absent keys.

Invariants:

* Each write has a position, which is the number of writes before it. A rollback only hides the
  positions from some number on, so it needs no space on disk.
* A lane that has a pile has no loose writes.
* Of one key's writes, the piled or loose ones are the newest, and a later run has newer ones than
  an earlier run. Within a run they all lie on one page. If they are many, that page shows only the
  newest, and refers to their *history*.
* A write is in its new place before it leaves the old one. So neither a full disk nor a
  ``MemoryError`` loses it.
"""
