"""Descriptors with other OIDs, wherever they hold one: found by the names of their fields."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, TypeVar

import msgspec
from msgspec.structs import replace

from sql.ast.query import StringLiteral, TypeCast
from sql.catalog.collations import renumbered_reference
from sql.catalog.descriptor import Index
from sql.catalog.trees import constant_oid
from sql.types.collated import renewed_ordering

if TYPE_CHECKING:
    from collections.abc import Callable

ValueT = TypeVar("ValueT")
_ENDINGS: Final = ("_id", "_oid", "_ids", "_oids")
_OTHER_OIDS: Final = frozenset(
    (
        "id",
        "owner",
        "grantee",
        "grantor",
        "referenced_by",
        "disabled_keys",
        "of_type",
        "replica_index",
        "clustered_index",
    )
)
_NO_OIDS: Final = frozenset(("index_id", "next_index_id", "referenced_index_id", "storage_id"))


def renumbered(value: ValueT, id_of: Callable[[int], int]) -> ValueT:
    """Return a descriptor, or any part of one, with ``id_of`` applied to its OIDs."""

    def field(name: str, old: Any) -> Any:
        if name == "depends_on":
            return tuple((id_of(on), column) for on, column in old)
        if name.endswith("collation") and isinstance(old, str):
            return renumbered_reference(old, id_of)
        if name == "owned_by" and old is not None:
            return id_of(old[0]), old[1]
        if name in _OTHER_OIDS or (name.endswith(_ENDINGS) and name not in _NO_OIDS):
            return tuple(map(id_of, old)) if isinstance(old, tuple) else id_of(old)
        return inside(old)

    def inside(old: Any) -> Any:
        match old:
            case TypeCast() if oid := constant_oid(old):
                return replace(old, operand=StringLiteral(str(id_of(oid))))
            case Index() if any(key.ordering != renewed_ordering(key.ordering) for key in old.keys):
                # A restore makes the entries anew.
                keys = (replace(key, ordering=renewed_ordering(key.ordering)) for key in old.keys)
                return inside(replace(old, keys=tuple(keys)))
            case msgspec.Struct():
                return replace(old, **{n: field(n, getattr(old, n)) for n in old.__struct_fields__})
            case tuple():
                return tuple(map(inside, old))
            case _:
                return old

    result: ValueT = inside(value)
    return result
