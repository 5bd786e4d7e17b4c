"""The bounds of partitions, as their parent's descriptor holds them.

Limits and differences: Partitions

* A row hashes to the same partition as in PostgreSQL; only enums hash otherwise, and pg_dump loads
  those through the parent.
* ATTACH locks the parent if it has a default partition.
* A table's whole row is no key (0A000). A foreign table can be a partition; its server alone keeps
  its rows within the bounds.
* Adding a partition rewrites the list of all, so the thousandth takes a few times as long as the
  first (ADR 0071).
* A query of a parent locks all partitions unless it looks one row up by its key. A write locks
  those that its parameters leave; an INSERT of several rows or with a computed key, COPY, MERGE and
  an UPDATE that may move rows lock all.
* ``enable_partitionwise_join`` and ``enable_partitionwise_aggregate``, once on, are used wherever
  they can be.
* Without statistics of the whole, the values are taken to lie as in the largest partition.
* ``ANALYZE`` of a table with child tables keeps statistics of its own rows only.
* ``constraint_exclusion = on`` does what ``partition`` does. Child tables are ruled out by
  parameters too.
* Tables whose bounds differ are not joined by partition.
* ``RETURNING`` gives ``tableoid`` and ``xmin`` of a row written through its parent, but no
  ``cmin`` or ``cmax``, and ``ctid`` only with an integer primary key (0A000).
* A row that ``MERGE`` moves is in the transition tables of ``UPDATE`` triggers.
* ``EXPLAIN`` lists the partitions that are read, not those that are written.
* A superuser may make a hash operator class for partition keys. It has the type's own ``=``, is in
  no family and is not the type's default (0A000). Queries of such a table read all its partitions.
"""

from __future__ import annotations

import msgspec

RangeEnd = str | int
"""One column of FROM or TO: a value's text, or -1 for MINVALUE and 1 for MAXVALUE."""


class PartitionEntry(msgspec.Struct, frozen=True, array_like=True, kw_only=True, gc=False):
    """One partition and its bound. Values are texts in the default formats; None is NULL.

    They are no trees, because each new partition writes and reads all entries of its parent anew.
    """

    table_id: int
    is_default: bool = False
    values: tuple[str | None, ...] = ()
    lower: tuple[RangeEnd, ...] = ()
    upper: tuple[RangeEnd, ...] = ()
    modulus: int = 0
    remainder: int = 0
