"""Names of types, routines and operators: with their schema where the search path needs it.

Source: PostgreSQL docs, "Schema Visibility Inquiry Functions", "Object Identifier Types".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple, TypeVar

from sql.ast.deparse_names import quote_identifier
from sql.catalog.base import TypeDescriptor
from sql.catalog.catalog import relation_oid
from sql.catalog.descriptor import PG_CATALOG_ID
from sql.catalog.descriptors.routines import Routine, UserOperator
from sql.catalog.lookup.row_types import RowRelation
from sql.catalog.lookup.standard_domains import standard_domain, standard_domain_with
from sql.catalog.lookup.types import find_built_in_type
from sql.functions.naming.listed import operators_in, routines_in
from sql.parser.lexer import truncate_identifier
from sql.types.catalog import ROW_ARRAY_OFFSET, all_types, type_by_oid
from sql.types.typmod import format_type, modifier_of

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.catalog.catalog import Catalog

OverloadT = TypeVar("OverloadT", Routine, UserOperator)
_BUILT_IN_TYPES: Final = {each.oid: each for each in all_types()}
_STANDARD_NAMES: Final = frozenset(("bit", "interval", "numeric"))
"""The standard's types that pg_type calls as it does; like the others they never have a schema."""


class TypePlace(NamedTuple):
    """Where a type, or the element type of an array, is defined."""

    oid: int
    schema_id: int
    name: str
    is_array: bool

    @property
    def own_name(self) -> str:
        """pg_type.typname."""
        return array_type_name(self.name) if self.is_array else self.name


def array_type_name(name: str) -> str:
    """Return the name of the type of a type's arrays."""
    return truncate_identifier(f"_{name}")


def qualified(catalog: Catalog, schema_id: int, name: str) -> str:
    """Return a name with its schema, which is pg_temp for the session's temporary one."""
    schema = catalog.schema_name(schema_id)
    if schema.startswith("pg_temp_") and catalog.schema_id("pg_temp") == schema_id:
        schema = "pg_temp"
    return f"{quote_identifier(schema)}.{quote_identifier(name)}"


def type_place(catalog: Catalog, oid: int) -> TypePlace | None:
    """Find a type as this catalog has it."""
    built_in = _BUILT_IN_TYPES.get(oid)
    if built_in is not None:
        element = built_in.element
        if element is None or element.array is not built_in:
            element = built_in
        return TypePlace(element.oid, PG_CATALOG_ID, element.name, element is not built_in)
    found = catalog.snapshot.defining(oid) or standard_domain_with(oid)
    if isinstance(found, TypeDescriptor):
        return TypePlace(found.id, found.schema_id, found.name, found.id != oid)
    own = oid - ROW_ARRAY_OFFSET if oid >= ROW_ARRAY_OFFSET else oid
    relation = catalog.relation_by_id(own)
    if not isinstance(relation, RowRelation):
        return None
    return TypePlace(own, relation.schema_id, relation.name, own != oid)


def is_type_visible(catalog: Catalog, place: TypePlace) -> bool:
    """Tell whether the bare name means this type."""
    built_in = find_built_in_type(catalog, place.name)
    if built_in is not None:
        return built_in.oid == place.oid
    for schema_id in catalog.search_path_ids():
        found = catalog.snapshot.user_type(schema_id, place.name)
        if found := found or standard_domain(schema_id, place.name):
            return found.id == place.oid
        if isinstance(relation := catalog.relation_in(schema_id, place.name), RowRelation):
            return relation_oid(relation) == place.oid
    return False


def type_text(
    catalog: Catalog, oid: int, typmod: int | None = None, *, in_full: bool = False
) -> str:
    """Return a type's name as format_type does; ``in_full``: whatever the search path is."""
    built_in = _BUILT_IN_TYPES.get(oid)
    if built_in is not None:
        text = format_type(built_in, typmod)
        name = built_in.name.removeprefix("_")
        in_full = in_full or find_built_in_type(catalog, name) is None
        has_schema = in_full and name not in _STANDARD_NAMES and text.strip('"[]') == name
        return f"pg_catalog.{text}" if has_schema else text
    place = type_place(catalog, oid)
    if place is None:
        return "???" if oid else "-"
    text = quote_identifier(place.name)
    if in_full or not is_type_visible(catalog, place):
        text = qualified(catalog, place.schema_id, place.name)
    if typmod is not None and typmod >= 0:
        own = type_by_oid(place.oid)
        modifier = None if own is None else modifier_of(own)
        text += modifier.show(typmod) if modifier else ""
    return f"{text}[]" if place.is_array else text


def along_path(
    catalog: Catalog, find: Callable[[Catalog, int, str], list[OverloadT]], name: str
) -> list[OverloadT]:
    """Return what a bare name can mean: of each signature the first, and nothing temporary."""
    found: dict[tuple[int, ...], OverloadT] = {}
    for schema_id in catalog.search_path_ids():
        if not catalog.schema_name(schema_id).startswith("pg_temp_"):
            for each in find(catalog, schema_id, name):
                found.setdefault(each.signature, each)
    return list(found.values())


def namesakes(catalog: Catalog, named: Routine | UserOperator) -> list[int]:
    """Return the OIDs of what the bare name of a routine or operator can mean."""
    if isinstance(named, Routine):
        return [each.id for each in along_path(catalog, routines_in, named.name)]
    return [each.id for each in along_path(catalog, operators_in, named.name)]


def is_overload_visible(catalog: Catalog, named: Routine | UserOperator) -> bool:
    """Tell whether the bare name with its signature means this routine or operator."""
    if named.schema_id == PG_CATALOG_ID == catalog.search_path_ids()[0]:
        return True
    return named.id in namesakes(catalog, named)


def overload_name(catalog: Catalog, named: Routine | UserOperator, *, in_full: bool = False) -> str:
    """Return the name of a routine or operator."""
    is_bare = not in_full and is_overload_visible(catalog, named)
    if isinstance(named, Routine):
        name = named.name
        return quote_identifier(name) if is_bare else qualified(catalog, named.schema_id, name)
    schema = quote_identifier(catalog.schema_name(named.schema_id))
    return named.name if is_bare else f"{schema}.{named.name}"


def signature_text(
    catalog: Catalog, named: Routine | UserOperator, *, in_full: bool = False
) -> str:
    """Return ``name(type,type)``, as regprocedure and regoperator show it."""
    types = (type_text(catalog, oid, in_full=in_full) if oid else "NONE" for oid in named.signature)
    return f"{overload_name(catalog, named, in_full=in_full)}({','.join(types)})"
