"""Statements that act on the cluster: its settings, its nodes, rebalancing and other sessions.

A change of the cluster is validated at the node that receives the statement, and then proposed to
the metadata group, which orders it. ``node_reports`` asks all nodes for their state within a short
deadline, and leaves out with a warning those that do not answer.

Limits and differences: The operators' SQL

* ``SHOW RANGES`` counts as requests all statements on a home's tables, but for a hashed table only
  those on one row by its whole primary key. A statement on several homes counts for one. The total
  is since each node's start, rate and latency over the last 5 to 10 s. Above 200 statements a
  second a node samples one in 16, so n requests are off by about 4 times the root of n. Keys and
  bytes are the newest versions, index entries included.
* ``SHOW NODES`` has a node that cannot be reached as ``suspect`` at once. In ``SHOW RAFT GROUPS``
  the role ``none`` means that the replicas are elsewhere; a peer that stays in ``probe`` does not
  answer.
* ``pg_stat_activity`` has 10,000 sessions of a node at most; ``(pid >> 22) + 1`` is a session's
  node. The schema ``nodedb_internal`` is not listed in the catalogs, so that tools leave it alone.
* ``ALTER SYSTEM`` is in force after ``pg_reload_conf()``, SIGHUP or a start, in running sessions
  too, and is not in backups. Of the variables that no session sets it takes ``ssl`` and those of
  automatic ANALYZE; others fail with 0A000.
* With ``read_only`` on, ``in_hot_standby`` and ``transaction_read_only`` are on; writes get 25006,
  as do those that ``writer_node`` excludes.
* A round of rebalancing is left out while a node does not answer or a group has no leader; while a
  node uses more than 80 % of a core, hashed rows move only for space. Small idle groups are merged,
  down to ``num_groups``, which can later be set only to 0, or to 1 while there is one.
  ``rebalance_interval = 0`` also keeps new nodes from getting groups, and rows on a filling disk.
"""
