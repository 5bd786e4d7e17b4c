"""hstore: sets of keys with values, all of them texts.

Source: PostgreSQL docs, "hstore".
"""

from sql.extensions.hstore import conversions, indexes, operators
from sql.extensions.hstore.value import MODULE

__all__ = ["MODULE", "conversions", "indexes", "operators"]
