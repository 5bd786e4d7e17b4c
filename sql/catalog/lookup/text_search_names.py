"""Text search objects by their names and OIDs, as one session's search path finds them."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeVar

from sql.ast.deparse_names import quote_identifier
from sql.catalog.descriptor import PG_CATALOG_ID
from sql.catalog.descriptors.text_search import (
    ESTONIAN_IDS,
    TextSearchObject,
    built_in_names,
    built_in_objects,
)
from sql.catalog.lookup.annex import with_annex
from sql.errors import (
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidSchemaName,
    SqlSyntaxError,
    UndefinedObject,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.ast.query import QualifiedName
    from sql.catalog.catalog import Catalog

ObjectT = TypeVar("ObjectT", bound=TextSearchObject)


def object_by_oid(catalog: Catalog, kind: type[ObjectT], oid: int) -> ObjectT | None:
    """Return a built-in object or a user's."""
    found = built_in_objects().get(oid) or catalog.snapshot.get(oid)
    return found if isinstance(found, kind) else None


def object_in(catalog: Catalog, kind: type[ObjectT], schema_id: int, name: str) -> ObjectT | None:
    """Return the object of a name in one schema."""
    found = built_in_names().get((kind.NAMES, name)) if schema_id == PG_CATALOG_ID else None
    if isinstance(found, kind):
        return found
    return catalog.snapshot.find(kind, with_annex(catalog, schema_id)[-1], name)


def _along_path(catalog: Catalog, kind: type[ObjectT], name: str) -> ObjectT | None:
    """Return the first of a name, except that the newer built-in ones hide none of a user."""
    found = (object_in(catalog, kind, each, name) for each in catalog.search_path_ids())
    return min(filter(None, found), key=lambda each: each.id in ESTONIAN_IDS, default=None)


def name_parts(name: QualifiedName) -> list[str]:
    """Return the parts that are written."""
    return [part for part in (name.catalog, name.schema) if part] + [name.name]


def schema_of_name(catalog: Catalog, parts: Sequence[str]) -> int:
    """Return the schema that a dotted name has, 0 for a bare one; 3F000."""
    qualifiers, written = list(parts[:-1]), ".".join(parts)
    if len(qualifiers) > 2:
        raise SqlSyntaxError(f"improper qualified name (too many dotted names): {written}")
    if qualifiers[:-1] not in ([], [catalog.database_name]):
        raise FeatureNotSupported(f"cross-database references are not implemented: {written}")
    return _usable_schema(catalog, qualifiers[-1]) if qualifiers else 0


def object_named(catalog: Catalog, kind: type[ObjectT], parts: Sequence[str]) -> ObjectT:
    """Return the object of a dotted name; 42704, 3F000."""
    schema_id, name = schema_of_name(catalog, parts), parts[-1]
    if schema_id:
        found = object_in(catalog, kind, schema_id, name)
    else:
        found = _along_path(catalog, kind, name)
    if found is None:
        raise UndefinedObject(f'{kind.NAMES} "{".".join(parts)}" does not exist')
    return found


def _usable_schema(catalog: Catalog, name: str) -> int:
    schema_id = catalog.schema_id(name)
    if schema_id is None:
        raise InvalidSchemaName(f'schema "{name}" does not exist')
    schema = catalog.snapshot.get(schema_id)
    if schema is not None and "U" not in catalog.privileges_of(catalog.user_id, schema):
        raise InsufficientPrivilege(f"permission denied for schema {name}")
    return schema_id


def is_visible(catalog: Catalog, found: TextSearchObject) -> bool:
    """Tell whether the bare name means this object."""
    first = _along_path(catalog, type(found), found.name)
    return first is not None and first.id == found.id


def shown_name(catalog: Catalog, found: TextSearchObject, *, in_full: bool = False) -> str:
    """Return a quoted name, with its schema unless the search path finds it."""
    name = quote_identifier(found.name)
    if not in_full and is_visible(catalog, found):
        return name
    return f"{quote_identifier(catalog.schema_name(found.schema_id))}.{name}"
