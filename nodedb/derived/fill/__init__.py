"""Fills storage that nobody else reads or writes yet (ADR 0143).

Rewrites, changes of distribution, refreshes and index builds all use it. The catalog names the
storage before its first key is written, and a later change of the catalog makes it visible.

* ``batches`` commits keys in short transactions, without row locks, and each exactly once.
* ``load`` turns rows into keys (``entries``), and writes those in their order (``sorted_keys``).
* ``snapshot`` reads the source at one timestamp, and ``changes`` tells what was written since.
* ``table_copy`` takes a loaded table from one snapshot to the next, until the session can swap.
* ``stored_rows`` copies a template's or a backup's rows. It computes their ``entries`` as a fill
  does, but writes them in its caller's transaction.

Invariant: between two rounds, the new storage is exactly what one snapshot of the source yields. So
a duplicate or a failed cast is one that the table has really had.

Nothing here is durable. After a crash the unfinished storage is cleared.
"""
