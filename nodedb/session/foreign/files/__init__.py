"""file_fdw: files of the node as foreign tables.

Each scan has a child process (``driver``, ``worker``) that reads the file, so that a slow disk does
not stall the event loop. ``foreign_files`` turns its answers into rows.

Limits and differences: file_fdw

* The option ``program`` is refused (0A000), and so are ``INSERT``, ``UPDATE``, ``DELETE`` and
  ``TRUNCATE``.
* One table is one file. For several, make them partitions of a table.
* Each open scan has a process, at most 64 for each process of the node (53000). Idle ones end after
  30 seconds.
* The planner knows a file's size only after ``ANALYZE``.
* Compressed CSV files and addresses of object stores are not read.
* The folder of an import is a name, and so has at most 63 bytes; a longer path needs a link.
* Columns are found by name, in any order; one with capitals in the file also by its name in lower
  case. Only the columns that a query uses are read. Row groups are passed over by their least and
  greatest values where a column is compared with a constant or parameter: integers, ``double
  precision``, dates and timestamps by ``=``, ``<``, ``<=``, ``>``, ``>=``, and ``text`` by ``=``.
  ``EXPLAIN`` lists those columns under ``Row Groups By``.
* A column may be declared with any type that can read its values' text. A value that does not fit
  fails the statement, with file, row and column. A timestamp without a zone becomes a
  ``timestamptz`` in the session's time zone; one with a zone becomes a ``timestamp`` in UTC.
* Parquet's types are imported as the nearest of PostgreSQL's: JSON, structs, maps and nested lists
  as ``jsonb``, other lists as arrays. Nanoseconds are rounded.
"""
