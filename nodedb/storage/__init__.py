"""Bytes on disk: the write-ahead log, the engine with the applied state, codecs and snapshots.

A process has one store (``store.StoreDirectory``) with two main parts. The ``wal.log.Wal`` holds
the log entries of all its Raft groups. The ``engine.Engine``, implemented on LMDB, holds the
ordered key-value *spaces* that result from applying them, with each group's applied index.

The log makes a write durable, and the engine catches up later. Suppose that entries up to 120 are
flushed and applied, and the engine's last two commits were at 100 and at 80. After a power loss the
engine opens at 100, or at 80 if the last commit had not reached the disk, and the node applies the
rest from the log again. So the log may forget only the entries up to 80.

Invariants:

* Nothing that depends on an append leaves the process before its flush (PROTOCOL rule 62).
* An engine commit stores data and applied indexes atomically, and the log is recycled only below
  the commit before the last (PROTOCOL rule 57).
* No read returns a value whose checksum is wrong (``checksums``).
* Applying must not fail, so work is refused for lack of space before it is proposed
  (``files.free_space``).
* A received Raft snapshot is loaded beside the live spaces, and replaces them in one commit
  (PROTOCOL rule 63).

``lmdb`` has the parts of ``lmdb_engine``: its environment, spaces, cursors and page checks.
``files`` has the data file, the log's files and temporary files at the operating system's level.
``cold`` fetches the engine's pages that are not in memory, so that the event loop need not wait,
and ``sharing`` lets the node's other processes read them. ``spill`` has the map and the list that
keep a large transaction in a fixed memory.

``key_codec`` encodes keys so that their bytes sort as their values do, and ``row_codec`` encodes
rows. ``codecs`` has their parts, such as the compression of long values. All are stored formats,
which every later release must read. Versions and transactions are the job of ``nodedb.kv``.
"""
