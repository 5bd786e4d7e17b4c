"""How a transaction has given a table another storage; feeds of changes have to be told.

These are stored in the journal (``nodedb.txn.buffer.change_record``,
``nodedb.derived.feed.replaced``).
"""

from __future__ import annotations

# Nothing that it has called is suspended.
__suspension_class__ = "node"

import msgspec

from sql.catalog.descriptor import AnyDescriptor, Table


class Truncated(msgspec.Struct, frozen=True, array_like=True, tag=1):
    """The table began anew, without rows."""

    old_storage_id: int
    table_id: int
    is_cascade: bool
    restarts_identity: bool


class Rewritten(msgspec.Struct, frozen=True, array_like=True, tag=2):
    """The rows of the table ``old`` were copied to a storage.

    That was over after so many of the transaction's writes, and before its ``command``. ``dropped``
    is what ``old`` needs, such as a column's type, and the transaction has dropped since.
    """

    old: Table
    storage_id: int
    write_count: int
    command: int
    dropped: tuple[AnyDescriptor, ...] = ()


class Truncation(msgspec.Struct, frozen=True, array_like=True, tag=3):
    """One TRUNCATE statement, with all the tables that it has emptied."""

    table_ids: tuple[int, ...]
    is_cascade: bool
    restarts_identity: bool


StorageReplacement = Truncated | Rewritten
