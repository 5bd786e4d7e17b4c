"""The constructors that come with a range type of a user's, and with its multirange type.

They are not stored: each has the name of its type and the schema of the range. A call finds those
of a multirange in that type's own schema too.

Source: PostgreSQL docs, "Constructing Ranges and Multiranges", "Defining New Range Types".
"""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Final

from sql.catalog.descriptors.user_types import Multirange, Range
from sql.functions.containers.multiranges import multirange_constructor, multirange_of
from sql.functions.containers.ranges import range_constructor
from sql.functions.registry import Cast, Function
from sql.types.catalog import TEXT

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.types.base import SqlType

_TYPES_MAX: Final = 1024
"""Whose constructors are kept: calls are equal expressions if their function is one object."""


def range_constructors(catalog: Catalog, name: str, schema: str = "") -> list[Function]:
    """Return the constructors that a call of this name may mean."""
    found = catalog.find_type(name, schema)
    if isinstance(found, Range | Multirange):
        return constructors_of(found)
    snapshot = catalog.snapshot
    if snapshot.has_any(Multirange):
        path = (catalog.schema_id(schema),) if schema else catalog.explicit_path
        for schema_id in filter(None, path):
            if owners := constructed_in(snapshot, schema_id, name):
                return constructors_of(owners[0])
    return []


def constructor_schema(snapshot: CatalogSnapshot, owner: Range | Multirange) -> int:
    """Return the id of the schema that has a type's constructors."""
    member = snapshot.get(owner.range_id) if isinstance(owner, Multirange) else None
    return member.schema_id if isinstance(member, Range) else owner.schema_id


def constructed_in(
    snapshot: CatalogSnapshot, schema_id: int, name: str
) -> list[Range | Multirange]:
    """Return the types of a name whose constructors are in a schema."""
    owners: list[Range | Multirange] = [*snapshot.all(Range), *snapshot.all(Multirange)]
    return [
        each
        for each in owners
        if each.name == name and constructor_schema(snapshot, each) == schema_id
    ]


def constructors_of(descriptor: Range | Multirange) -> list[Function]:
    """Return a type's constructors, in the order of its ``constructor_ids``."""
    return list(_constructors(descriptor.type, descriptor.name, descriptor.constructor_ids))


def multirange_cast(target: SqlType) -> Cast:
    """Return the cast to a multirange type from its range type."""
    assert target.member is not None, target
    function = Function(0, target.name, (target.member,), target, multirange_of)
    return Cast(target.member, target, "explicit", function)


@lru_cache(_TYPES_MAX)
def _constructors(made: SqlType, name: str, oids: tuple[int, ...]) -> tuple[Function, ...]:
    if made.subtype is not None:
        bounds, construct = (made.subtype, made.subtype), range_constructor(made)
        return (
            Function(oids[0], name, bounds, made, construct, strict=False),
            Function(oids[1], name, (*bounds, TEXT), made, construct, strict=False),
        )
    member = made.member
    assert member is not None
    assert member.array is not None
    of_many = multirange_constructor(member)
    return (
        Function(oids[0], name, (), made, tuple),
        Function(oids[1], name, (member,), made, multirange_of),
        Function(oids[2], name, (member.array,), made, of_many, variadic=True),
    )
