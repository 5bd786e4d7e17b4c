"""Collations by their names and OIDs, as one session's search path finds them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.deparse_names import quote_identifier
from sql.catalog.descriptor import PG_CATALOG_ID, Database
from sql.catalog.descriptors.collations import (
    BUILTIN_VERSION,
    NEWER_COLLATIONS,
    Collation,
    collation_oid,
    predefined_by_id,
    predefined_named,
)
from sql.catalog.lookup.text_search_names import schema_of_name
from sql.errors import UndefinedObject
from sql.types.locales.icu import order_version
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.catalog.catalog import Catalog
    from sql.catalog.snapshot import CatalogSnapshot


def collation_by_id(snapshot: CatalogSnapshot, oid: int) -> Collation | None:
    """Return a predefined collation or a user's."""
    found = predefined_by_id().get(oid) or snapshot.get(oid)
    return found if isinstance(found, Collation) else None


def collation_in(catalog: Catalog, schema_id: int, name: str) -> Collation | None:
    """Return the collation of a name in one schema."""
    found = predefined_named(name) if schema_id == PG_CATALOG_ID else None
    return found or catalog.snapshot.find(Collation, schema_id, name)


def _along_path(catalog: Catalog, name: str) -> Collation | None:
    path: Sequence[int] = catalog.search_path_ids()
    if name in NEWER_COLLATIONS and Change.COLLATION_NAMES not in catalog.postgres.changes:
        path = sorted(path, key=PG_CATALOG_ID.__eq__)
    found = (collation_in(catalog, each, name) for each in path)
    return next(filter(None, found), None)


def collation_named(catalog: Catalog, parts: Sequence[str]) -> Collation:
    """Return the collation of a dotted name; 42704, 3F000."""
    # Without a look at the snapshot, so that plans of psql's queries outlast DDL.
    is_built_in = tuple(parts[:-1]) == ("pg_catalog",)
    schema_id, name = PG_CATALOG_ID if is_built_in else schema_of_name(catalog, parts), parts[-1]
    found = collation_in(catalog, schema_id, name) if schema_id else _along_path(catalog, name)
    if found is None:
        raise UndefinedObject(f'collation "{".".join(parts)}" for encoding "UTF8" does not exist')
    return found


def is_collation_visible(catalog: Catalog, found: Collation) -> bool:
    """Tell whether the bare name means this collation."""
    first = _along_path(catalog, found.name)
    return first is not None and first.id == found.id


def shown_collation(catalog: Catalog, oid: int) -> str | None:
    """Return a quoted name, with its schema unless the search path finds it."""
    found = collation_by_id(catalog.snapshot, oid)
    if found is None:
        return None
    name = quote_identifier(found.name)
    if is_collation_visible(catalog, found):
        return name
    return f"{quote_identifier(catalog.schema_name(found.schema_id))}.{name}"


def collation_name(catalog: Catalog, reference: str) -> str:
    """Return the bare name, as messages have it."""
    found = collation_by_id(catalog.snapshot, collation_oid(reference))
    return reference if found is None else found.name


def actual_version(subject: Collation | Database) -> str:
    """Return the version of its order; the C library's order of code points has none."""
    if subject.builtin_name:
        return BUILTIN_VERSION
    return subject.locale.order and order_version(subject.locale.order)
