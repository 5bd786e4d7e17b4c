"""Access methods of tables that a user has made: other names for the one way rows are stored.

Source: PostgreSQL docs, "CREATE ACCESS METHOD".
"""

from __future__ import annotations

from typing import ClassVar, Final

from sql.catalog.base import DatabaseObject

HEAP: Final = "heap"
HEAP_OID: Final = 2
HEAP_HANDLER: Final = "heap_tableam_handler"
HEAP_HANDLER_OID: Final = 3


class TableMethod(DatabaseObject, frozen=True, kw_only=True):
    """Its handler is the heap's, for there is no other."""

    NAMES: ClassVar[str] = "access method"
