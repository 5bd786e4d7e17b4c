"""The annex of pg_catalog, which holds the extensions that were created there (ADR 0179).

All databases share the built-in schema, so each keeps such objects in a stored schema of the same
name. It follows pg_catalog on every search path, and the system catalogs show it as pg_catalog.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import PG_CATALOG_ID

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Schema
    from sql.catalog.snapshot import CatalogSnapshot

ANNEX: Final = "pg_catalog"


def with_annex(catalog: Catalog, schema_id: int | None) -> tuple[int, ...]:
    """Return the schemas that a qualified name is looked up in; none for None."""
    if schema_id != PG_CATALOG_ID:
        return () if schema_id is None else (schema_id,)
    annex = catalog.snapshot.schema(catalog.database_id, ANNEX)
    return (schema_id,) if annex is None else (schema_id, annex.id)


def user_schema(snapshot: CatalogSnapshot, database_id: int, name: str) -> Schema | None:
    """Find the stored schema that a statement names. No statement may alter the annex."""
    return None if name == ANNEX else snapshot.schema(database_id, name)
