"""Operator classes of the built-in types, and finding those of an index (ADR 0066).

GIN, GiST, SP-GiST and BRIN indexes are all inverted indexes here. An ``OperatorClass`` turns a
value into *tokens*, which the index stores, and a condition into a query over tokens. That query
must find every matching row. It may find more, and the executor rechecks the rows unless the class
calls the query exact.

Limits and differences: GIN, GiST, SP-GiST and BRIN indexes

* A search that the index cannot narrow, such as ``tags @> '{}'`` or a path with ``.*``, reads the
  table, though the plan is the same. A query that needs only the primary key, or counts, reads no
  rows if the class is exact: arrays by ``@>`` and ``&&``, jsonb keys and most containments,
  comparisons.
* An entry takes about 50 bytes, so a BRIN index is as large as a btree.
* A build inside a transaction block counts against ``max_transaction_bytes`` (1 GB, some 30 million
  entries). Outside a block there is no limit.
* ``ANALYZE`` does not count tokens: a search is taken to find one row in 200.
* The rows that a search has found are held in memory, about 120 bytes each, and do not go to disk.
* ``IS NULL`` is not served, and ``INCLUDE`` columns are not stored.
* Storage parameters (``fastupdate``, ``buffering``, ``pages_per_range``) and options of classes
  (``siglen``) are checked and shown, and change nothing. ``gin_clean_pending_list`` and the
  ``brin_summarize`` functions find nothing to do.
* ``pg_relation_size`` estimates from a sample of the entries.
* ``CREATE OPERATOR CLASS`` makes classes for hash partitions only, and ``pg_amop`` lists btree and
  hash operators only.
* Repeated searches find their tokens and rows in memory. A write of a token ends that for the
  token, any write to the table for its rows; with several data groups nothing is kept.
* The operators of an exclusion constraint must be those that come with the column's type.

To add a class:

1. An ``OperatorClass`` (``sql/catalog/operator_classes.py``) in ``CLASSES`` of a module of
   ``sql/indexes/``, or in an extension's ``MODULE.operator_classes``. A new module must be listed
   in ``sql/indexes/classes.py``. The class's tokens are a format on disk.
2. A test by ``tests.lib.index_check.check_class``, which compares searches with scans amid changes.
"""
