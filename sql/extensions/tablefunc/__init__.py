"""tablefunc: pivot tables, trees, and normally distributed numbers.

Source: PostgreSQL docs, "tablefunc".

Limits and differences: tablefunc

* ``connectby`` goes at most 10,000 levels deep (54001). It runs one query for each row, so index
  the parent column.
* It reports a cycle only where a key repeats. PostgreSQL also does where the delimiter makes one
  key look like a part of the branch.
* ``normal_rand`` follows ``setseed``.
"""

from sql.extensions.tablefunc.functions import MODULE

__all__ = ["MODULE"]
