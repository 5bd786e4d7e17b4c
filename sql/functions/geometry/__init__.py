"""Functions and operators of the geometric types, a module for each; importing registers them.

Source: PostgreSQL docs, "Geometric Functions and Operators".

Limits and differences: Geometry

* GiST, SP-GiST and BRIN indexes of shapes are one kind: an entry for each row, its bounding box as
  a place on a Z curve. It tells coordinates apart down to 2^-47 of a value's largest, and holds the
  first 8 dimensions of a cube. Every search reads the rows with NaN or infinity. The GiST classes
  also serve ``shape @> point``.
* A table or type may have the name of a geometric type. Where a type is due, the bare name means
  the built-in one, as in PostgreSQL: write ``public.path``, or ``SET search_path = public,
  pg_catalog``. Columns, views and constraints keep the type that they were made with. A function's
  body that is kept as text is read anew, so ``DECLARE p path`` in it needs the schema.
* Cubes are ordered by their lower corners, then their upper ones, with 0 for missing dimensions.
  PostgreSQL's ``<`` is not transitive for cubes of different dimensions, and answers otherwise for
  some of them. It also takes NaN for equal to every number; here it is the greatest.
* An index finds the same rows as a scan, also with NaN, where PostgreSQL's GiST may not.
* The functions of ``earthdistance`` work whatever the search path is, so dumps restore their
  indexes.
* Messages name a user's ``point`` without its schema.
* A btree index of an array of shapes is refused at once, not at the first comparison.
"""

from sql.functions.geometry import boxes, circles, lines, paths, points, polygons, segments

__all__ = ["boxes", "circles", "lines", "paths", "points", "polygons", "segments"]
