"""Data that is computed from committed rows.

* ``feed`` delivers row changes in commit order, for logical replication and the archived log.
* ``columns`` keeps columnar copies of tables in worker processes, for large queries.
* ``vectors`` keeps vector graphs in worker processes, for nearest-neighbour searches.
* ``index_build`` builds indexes while writers continue.
* ``fill`` writes new storage for those, and for rewrites, refreshes and changes of distribution.
* ``checks`` compares replicas with each other, and indexes with their tables.

The stored rows remain the only source of truth. Columnar copies and graphs are caches that can be
dropped and rebuilt. These packages read rows through ``nodedb.txn``, and do not import sessions.
"""
