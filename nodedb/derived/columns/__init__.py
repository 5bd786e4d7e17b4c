"""Columnar copies of tables, in worker processes that compute large queries (docs/adr/0061).

``pool.ColumnWorkers`` starts the workers and shares them among sessions. For each copy the node
keeps a ``TableCopy``, which knows the keys that have become stale. Before a query runs, the node
sends the worker those rows as the statement sees them, so the copy equals the statement's snapshot.
A query that a worker cannot compute falls back to the row executor.

Limits and differences: Analytical queries

* Queries: on columns: filters, joins, sub-queries, WITH, GROUP BY with grouping sets, DISTINCT,
  ORDER BY, LIMIT, windows, UNION ALL below an aggregate; also in INSERT ... SELECT; by rows:
  LATERAL, recursion, DISTINCT ON, other set operations; FOR UPDATE, UPDATE, DELETE, MERGE.
* Types: on columns: integers, ``numeric``, floats, texts, ``bool``, ``bytea``, ``uuid``, dates,
  times, timestamps, enums; by rows: all others; a column that has a numeric NaN, more than 18
  digits, or a float's minus zero. Without a declared scale: more than 12 digits before the point or
  6 behind it, and groups and extremes.
* Aggregates: on columns: ``count``, ``min``, ``max``, ``bool_and``, ``bool_or``; ``sum`` and
  ``avg`` of integers and numerics, and of floats in one table; by rows: sums of floats over joins
  or windows, whose digits depend on the order; computing on with a numeric average.
* Window functions: on columns: those aggregates, ``row_number``, ``rank``, ``dense_rank``, ``lag``,
  ``lead``; ``first_value`` and ``last_value`` over ROWS; by rows: frames with EXCLUDE, or by
  distances of values.
* Expressions: on columns: comparisons, IN, CASE, COALESCE; arithmetic of integers and ``double
  precision``; ``+ - *``, ``round`` of numerics; LIKE, ``length``, ``substring``, ``left``,
  ``right``; ``extract``, ``date_trunc``; by rows: division of numerics; the calendar of
  ``timestamptz`` outside UTC; other functions of a row.
* A computation that can fail, such as integer arithmetic, fails on columns for the same rows of a
  table as it does by rows. A condition on several tables sees the rows that the join order gives
  it, which may differ between the two, as it does between PostgreSQL's plans.
* A copy is made once queries have spent about one scan of the table for want of it: at once for
  large scans, later for queries that read a part. The query that makes it waits for it. It is then
  kept current by the keys that are written. It is made anew after more than a quarter of its rows
  (or 100,000) have changed, after a change of leader, and after a move of vshards. It goes after
  ten minutes without a reader, and a worker with its last copy. Nothing of it is on disk.
* In a cluster the node that the client is connected to copies the whole table, from all groups.
* These go by rows: a transaction that has written more than 10,000 rows of the table, a snapshot
  older than the copy, stale reads where there are several groups, tables with rows above 1 MB,
  queries that read a column with a long value, and results above half of ``query_memory_limit``.
  When all workers are busy a query waits for as long as the rows would take, and then goes by rows.
"""
