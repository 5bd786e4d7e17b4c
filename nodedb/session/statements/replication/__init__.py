"""Logical replication as PostgreSQL's subscribers know it: commands, plugins and slot functions.

``commands`` parses the commands of a replication connection. ``decoding`` reads a slot's change
feed (``nodedb.derived.feed``) through an output plugin, which is ``pgoutput`` or ``test_decoding``
(``readable``). ``slot_functions`` offers the same to SQL.

Limits and differences: Logical replication

* Within one statement, rows may be written in another order than in PostgreSQL, for example
  partition by partition.
* What was committed below cluster version 14 comes as its net effect on each row, table by table,
  under two LSNs.
* An LSN follows from a commit timestamp. It grows with time, also without writes, so the difference
  of two is no number of bytes: watch ``replay_lag`` and ``safe_wal_size``.
* A transaction is sent after its commit, whatever ``streaming`` says. One without changed rows or
  messages is not sent.
* For a transactional message, ``pg_logical_emit_message`` returns an LSN below the one that it is
  sent with. Any other message is always flushed, has the xid 0, and may be emitted twice if its
  statement is repeated after a leader was lost. In a cluster a message has less than 48 MB.
* Every slot that is not temporary outlives its node, whatever its ``failover`` option says.
* A stream ends with 42501 when its role loses REPLICATION. PostgreSQL asks only at the login.
* A temporary slot lasts as long as its session, also past an error.
* A first copy fails if its table is truncated or rewritten just before it; the subscriber makes it
  again. It has to end within ``max_snapshot_age``.
* Long values are always sent, never as "unchanged".
* A transaction that has created a slot with ``SNAPSHOT 'use'`` is read only.
* An UPDATE or DELETE with a WHERE, of a table with partitions or child tables, asks for a replica
  identity only where it finds rows.
* Refused with 0A000: physical replication and ``pg_basebackup``, and slots with ``two_phase``. As
  in PostgreSQL, definitions, sequences, large objects, and unlogged and temporary tables are not
  sent.
* A consumer's node is lost: its slot is free after 5 s, a temporary one is dropped after 30 s. What
  it confirmed in its last second may be sent again, unless it names its position, as PostgreSQL
  does.
"""
