"""Operator classes of one's own: a function by which hash partitions divide a type's values.

Source: PostgreSQL docs, "CREATE OPERATOR CLASS", "Index Method Support Routines".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar

from sql.catalog.base import Need, SchemaObject

if TYPE_CHECKING:
    from collections.abc import Iterator


class HashClass(SchemaObject, frozen=True, kw_only=True):
    """``operator_id`` is the type's own equality; partitions use ``seeded_id``, function 2."""

    NAMES: ClassVar[str] = "operator class"

    type_oid: int
    operator_id: int = 0
    function_id: int = 0
    seeded_id: int = 0

    def needs(self) -> Iterator[Need]:
        """Yield its type and its functions."""
        return map(Need, (self.type_oid, self.function_id, self.seeded_id))
