"""Rows about live state: system views, and the SHOW statements about the cluster.

``system_rows`` and ``cluster_rows`` are the entry points, and the other modules each compute the
rows of one subject when it is queried. Views that cover the cluster combine the reports of all
processes (``nodedb.session.statements.admin.node_reports``). Columns and their values are a public
interface. Views of the catalog are in ``sql.system_catalogs``.

Limits and differences: Statistics views

* ``seq_scan``, ``idx_scan``: as EXPLAIN names the scan; checks of foreign keys count too.
* ``seq_tup_read``, ``idx_tup_*``: rows that reached the statement's process; not those that another
  process has filtered or aggregated, or a column worker has read.
* ``n_live_tup``: what ANALYZE found, and the changes since; a reset leaves it and
  ``n_mod_since_analyze`` alone.
* ``n_dead_tup``: replaced and deleted versions that are still kept.
* ``last_autovacuum``, ``autovacuum_count``: NULL and 0: old versions are collected all the time,
  not table by table.
* ``*_blks_hit``, ``blks_hit``: rows and index entries taken from the store, one each; NULL for
  sequences.
* ``*_blks_read``, ``blks_read``: 0, for the store is mapped into memory. The processes' page faults
  that read the disk are ``blks_read`` of ``datid`` 0: take the hit ratio of the sums over
  ``pg_stat_database``.
* ``idle_in_transaction_time``: grows when a block ends.
* ``pg_stat_bgwriter``: a checkpoint is a commit of the storage engine; ``buffers_checkpoint`` is
  its changes in 8 kB. Only members of a cluster count ``checkpoint_write_time``.
* ``pg_stat_wal``: entries proposed; bytes and flushes of all replicas' logs.
* ``pg_stat_user_functions``: with ``track_functions``; SQL functions that are inlined do not count.
* ``pg_stat_progress_copy``, ``_analyze``, ``_vacuum``, ``_create_index``: the phase, and for COPY
  and indexes how far it is; no blocks.
* ``pg_relation_size`` and related functions: bytes of committed keys and values in one replica,
  rounded up to 8 kB; beyond about a thousand rows from a sample. A primary key has size 0: it is
  the table. ``pg_table_size`` adds long values. While a group does not answer they warn, and a
  ``pg_relation_size`` that would be 0 fails with 57P03.
* ``relpages``: estimated from ANALYZE's row count and widths; 0 for indexes.
* ``age(datfrozenxid)``, ``age(relfrozenxid)``, ``mxid_age``: 0: nothing wraps around.
* ``pg_ls_waldir()``: the log's segments, with their numbers in PostgreSQL's form of name.
* ``pg_is_in_recovery()``: false: every node takes writes.
* System tables are computed, so they have no counts and no size: the ``sys`` views are empty. So
  are ``pg_stat_slru``, ``pg_stat_gssapi`` and ``pg_stat_progress_cluster``.
* Scans by DDL are not counted. ``n_tup_hot_upd``, conflicts, the archiver's counts and the times of
  reads and writes are 0.
* Estimates of bloat assume PostgreSQL's pages, and say nothing here.
* check_postgres' ``checkpoint`` and ``cluster_id`` need ``pg_controldata``, and
  ``hot_standby_delay`` a standby.
* A transaction's counts appear when it ends. ``pg_ls_waldir()``, ``pg_control_*()`` and
  ``pg_postmaster_start_time()`` are about the client's process.
"""
