"""vector: the types, operators and index methods of pgvector 0.8.

Limits and differences: Vectors

* A ``vector`` or ``halfvec`` has up to 16,000 dimensions, in an index 2,000 and 4,000; a
  ``sparsevec`` 16,000 that are not zero; a ``bit`` in an index 64,000.
* Tables of fewer than 1,000 rows are scanned, and so is one whose search needs more than
  ``hnsw.max_scan_tuples`` rows. The lists of ``ivfflat`` are found anew when the table has grown
  fourfold.
* EXPLAIN ANALYZE shows ``Unlinked Vectors`` while a graph is being made, and ``Table Scanned`` with
  the reason where it did not serve.
* Exact search is what you get without an index, by a function such as ``cosine_distance``, or under
  ``SET enable_indexscan = off``. From the third such search of a column with a fixed number of
  dimensions, in a table of 5,000 rows or more, a graph without links serves it: ``Custom Scan
  (Nearest)``. It is dropped after ten idle minutes. ``SET nodedb.columns = off`` does without.
* A search returns as many rows as a scan would, in strict order: it goes on until filters have let
  enough through, and rows whose vector is NULL, or zero under the cosine, come last.
  ``hnsw.iterative_scan``, ``hnsw.scan_mem_multiplier``, ``ivfflat.iterative_scan`` and
  ``ivfflat.max_probes`` are accepted and change nothing. A filter that nearly no row passes costs a
  scan, unless it is a bound on the distance, such as ``1 - (embedding <=> $1) > 0.8``.
* Without LIMIT, with ``WITH TIES`` or ``FOR UPDATE``, in stale reads, and in a transaction that has
  written more than 10,000 of its rows, the table is scanned.
* Indexes of ``sparsevec``, of the Jaccard distance, and ``ivfflat`` of ``bit`` compare all vectors
  in each search. They are exact, and their time grows with the table.
* The last digit of a float4 sum over many dimensions may differ, as it does between pgvector's
  builds.
* ``pg_relation_size`` of an index is not its graph's memory. Under SERIALIZABLE a search counts as
  a read of the whole table.
"""

from sql.extensions.vector.declarations import MODULE

__all__ = ["MODULE"]
