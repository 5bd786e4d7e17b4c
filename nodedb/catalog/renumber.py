"""Descriptors with other OIDs, wherever they hold one: found by the names of their fields."""

from __future__ import annotations

from functools import cache
from operator import is_
from typing import TYPE_CHECKING, Any, Final, Literal, TypeVar

import msgspec
from msgspec.structs import astuple, replace

from sql.ast.query import StringLiteral, TypeCast
from sql.catalog.collations import renumbered_reference
from sql.catalog.descriptor import Index
from sql.catalog.trees import constant_oid
from sql.types.collated import renewed_ordering

if TYPE_CHECKING:
    from collections.abc import Callable

ValueT = TypeVar("ValueT")
_Holds = Literal["", "oids", "places", "dependencies", "column", "collation"]
_ENDINGS: Final = ("_id", "_oid", "_ids", "_oids")
_PLACES: Final = ("database_id", "schema_id", "schema_ids", "home_id")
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
_NESTED: Final = (msgspec.Struct, tuple)


def renumbered(
    value: ValueT,
    id_of: Callable[[int], int],
    place_of: Callable[[int], int] | None = None,
    *,
    keeps_entries: bool = False,
) -> ValueT:
    """Return a descriptor, or any part of one, with ``id_of`` applied to its OIDs.

    ``place_of`` is applied instead to those of databases and schemas: the first ones have numbers
    that built-in types and functions have too. Unless it ``keeps_entries``, an index gets the
    orders that its collations have now.
    """

    def field(holds: _Holds, old: Any) -> Any:
        match holds:
            case "oids" | "places":
                new_id = place_of if holds == "places" and place_of is not None else id_of
                return tuple(map(new_id, old)) if isinstance(old, tuple) else new_id(old)
            case "dependencies":
                return tuple((id_of(on), column) for on, column in old)
            case "column":
                return id_of(old[0]), old[1]
            case "collation" if isinstance(old, str):
                return renumbered_reference(old, id_of)
            case _:
                return inside(old)

    def inside(old: Any) -> Any:
        if isinstance(old, tuple):
            items = tuple(map(inside, old))
            return old if all(map(is_, items, old)) else items
        if not isinstance(old, msgspec.Struct):
            return old
        if isinstance(old, TypeCast) and (oid := constant_oid(old)):
            return replace(old, operand=StringLiteral(str(id_of(oid))))
        if isinstance(old, Index) and not keeps_entries:
            keys = (replace(key, ordering=renewed_ordering(key.ordering)) for key in old.keys)
            old = replace(old, keys=tuple(keys))
        changes = {}
        for (name, holds), had in zip(_fields(old.__struct_fields__), astuple(old), strict=True):
            if had and (holds or isinstance(had, _NESTED)):
                new = field(holds, had) if holds else inside(had)
                if new is not had:
                    changes[name] = new
        return replace(old, **changes) if changes else old

    result: ValueT = inside(value)
    return result


@cache
def _fields(names: tuple[str, ...]) -> tuple[tuple[str, _Holds], ...]:
    return tuple((name, _holds(name)) for name in names)


def _holds(name: str) -> _Holds:
    if name == "depends_on":
        return "dependencies"
    if name == "owned_by":
        return "column"
    if name.endswith("collation"):
        return "collation"
    if name.endswith(_PLACES):
        return "places"
    is_oid = name in _OTHER_OIDS or (name.endswith(_ENDINGS) and name not in _NO_OIDS)
    return "oids" if is_oid else ""
