"""intarray: arrays of integers as lists and sets, and a language to search for them.

Limits and differences: intarray

* ``gist__int_ops`` takes fewer than twice ``numranges`` distinct numbers an array, 199 by default.
  A query that an empty array satisfies, such as ``!4``, reads the table.
"""

from sql.extensions.intarray.module import MODULE

__all__ = ["MODULE"]
