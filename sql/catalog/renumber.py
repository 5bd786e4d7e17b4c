"""Descriptors with other OIDs, wherever they hold one: found by the names of their fields."""

from __future__ import annotations

# Nothing that it has called is suspended.
__suspension_class__ = "node"

from functools import cache
from operator import is_
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, TypeVar

import msgspec
from msgspec.structs import astuple, replace

from sql.ast.query import StringLiteral, TypeCast
from sql.catalog.descriptor import Column, Index
from sql.catalog.descriptors.collations import renumbered_reference
from sql.catalog.trees import constant_oid
from sql.types.catalog import REGCONFIG, REGDICTIONARY, known_type
from sql.types.collated import renewed_ordering

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.types.base import SqlType

ValueT = TypeVar("ValueT")
_Holds = Literal["", "oids", "places", "dependencies", "column", "collation"]
_ENDINGS: Final = ("_id", "_oid", "_ids", "_oids")
_PLACES: Final = ("database_id", "schema_id", "schema_ids", "home_id", "member_id")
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
    constant: set[int] | None = None,
) -> ValueT:
    """Return a descriptor, or any part of one, with ``id_of`` applied to its OIDs.

    ``place_of`` is applied instead where it may be a database or a schema: the first ones have
    numbers that built-in types and functions have too. Unless it ``keeps_entries``, an index gets
    the orders that its collations have now. ``constant`` gathers the identities of the parts that
    stay as they are, for a caller that renumbers the same value in the same manner again.
    """
    result: ValueT = _Renumbering(id_of, place_of or id_of, keeps_entries, constant).of(value)
    return result


def holds_search_ids(column: Column) -> bool:
    """Tell whether a column's values may name text search configurations or dictionaries."""
    oids = [each.type_oid for layout in column.layouts for each in layout.attributes]
    bases = (known_type(oid).base for oid in (column.type_oid, *filter(None, oids)))
    return any((base.element or base).base in (REGCONFIG, REGDICTIONARY) for base in bases)


def with_search_ids(column: Column, form: Any, id_of: Callable[[int], int]) -> Any:
    """Return a column's stored value with ``id_of`` applied to the OIDs of those, at any depth."""
    layouts = {layout.type_oid: layout.attributes for layout in column.layouts}

    def moved(form: Any, sql_type: SqlType) -> Any:
        base = sql_type.base
        if base in (REGCONFIG, REGDICTIONARY) and isinstance(form, int):
            return id_of(form)
        if not isinstance(form, list):
            return form
        if base.element is not None:  # Its elements, then its shape.
            return [[moved(each, base.element) for each in form[0]], *form[1:]]
        if base.oid not in layouts:
            return form
        return [
            value if field.dropped else moved(value, known_type(field.type_oid))
            for value, field in zip(form, layouts[base.oid], strict=False)
        ]

    return moved(form, column.type)


class _Renumbering(NamedTuple):
    id_of: Callable[[int], int]
    place_of: Callable[[int], int]
    keeps_entries: bool
    constant: set[int] | None

    def of(self, old: Any) -> Any:
        constant = self.constant
        if constant is not None and id(old) in constant:
            return old
        new: Any = old
        if isinstance(old, tuple):
            items = tuple(map(self.of, old))
            new = old if all(map(is_, items, old)) else items
        elif isinstance(old, msgspec.Struct):
            new = self.of_struct(old)
        if new is old and constant is not None:
            constant.add(id(old))
        return new

    def of_struct(self, old: msgspec.Struct) -> msgspec.Struct:
        if isinstance(old, TypeCast) and (oid := constant_oid(old)):
            return replace(old, operand=StringLiteral(str(self.id_of(oid))))
        if isinstance(old, Index) and not self.keeps_entries:
            keys = (replace(key, ordering=renewed_ordering(key.ordering)) for key in old.keys)
            old = replace(old, keys=tuple(keys))
        changes = {}
        for (name, holds), had in zip(_fields(old.__struct_fields__), astuple(old), strict=True):
            if had and (holds or isinstance(had, _NESTED)):
                new = self.of_field(holds, had) if holds else self.of(had)
                if new is not had:
                    changes[name] = new
        return replace(old, **changes) if changes else old

    def of_field(self, holds: _Holds, old: Any) -> Any:
        id_of = self.place_of if holds == "places" else self.id_of
        match holds:
            case "oids" | "places":
                return tuple(map(id_of, old)) if isinstance(old, tuple) else id_of(old)
            case "dependencies":
                return tuple((id_of(on), column) for on, column in old)
            case "column":
                return id_of(old[0]), old[1]
            case "collation" if isinstance(old, str):
                return renumbered_reference(old, id_of)
            case _:
                return self.of(old)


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
