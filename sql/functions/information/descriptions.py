"""Comments: obj_description, col_description, shobj_description.

Source: PostgreSQL docs, "Comment Information Functions".
"""

from typing import Final

from sql.catalog.catalog import relation_oid
from sql.catalog.derived import derived_from_definitions
from sql.catalog.descriptor import (
    PG_CATALOG_ID,
    Database,
    Descriptor,
    LargeObject,
    Role,
    Sequence,
    Table,
    View,
)
from sql.catalog.descriptors.collations import predefined
from sql.catalog.descriptors.routines import PYTHON_LANGUAGE, ProceduralLanguage
from sql.catalog.descriptors.text_search import listed_objects
from sql.catalog.listed.listed_parts import column_comments, listed_parts, owner_of_listed
from sql.catalog.listed.system_oids import (
    LANGUAGE_OIDS,
    PG_COLLATION,
    PG_EXTENSION,
    PG_LANGUAGE,
    PG_NAMESPACE,
    PLPGSQL_EXTENSION,
    catalog_of,
)
from sql.catalog.packaging.extensions import ALL_EXTENSIONS
from sql.catalog.snapshot import CatalogSnapshot
from sql.functions.context import ExecutionContext
from sql.functions.implementation import implements
from sql.versions import PostgresVersion

_LANGUAGE_COMMENTS: Final = {
    "internal": "built-in functions",
    "c": "dynamically-loaded C functions",
    "sql": "SQL-language functions",
    **{name: ALL_EXTENSIONS[name].comment for name in ("plpgsql", PYTHON_LANGUAGE)},
}


def built_in_comments(
    snapshot: CatalogSnapshot, database_id: int, postgres: PostgresVersion
) -> dict[tuple[int, int], str]:
    """Return the comments on built-in objects, by (catalog, OID). Do not change the result."""
    key = "built-in comments", database_id, postgres
    return derived_from_definitions(
        snapshot, key, lambda _: _find_comments(snapshot, database_id, postgres)
    )


def _find_comments(
    snapshot: CatalogSnapshot, database_id: int, postgres: PostgresVersion
) -> dict[tuple[int, int], str]:
    found = {
        (PG_NAMESPACE, PG_CATALOG_ID): "system catalog schema",
        (PG_EXTENSION, PLPGSQL_EXTENSION): ALL_EXTENSIONS["plpgsql"].comment,
    }
    for name, comment in _LANGUAGE_COMMENTS.items():
        stored = snapshot.find(ProceduralLanguage, database_id, name)
        found[PG_LANGUAGE, LANGUAGE_OIDS[name]] = (stored and stored.comment) or comment
    found |= {(PG_COLLATION, c.id): c.comment for c in predefined().values() if c.comment}
    return found | {(catalog_of(each), each.id): each.comment for each in listed_objects(postgres)}


def comments_of(owner: Descriptor) -> dict[tuple[int, int], str]:
    """Return the comments on an object and its parts, by (catalog, OID)."""
    found = {(catalog_of(owner), owner.id): owner.comment} if owner.comment else {}
    return found | {part[:2]: part.comment for part in listed_parts(owner) if part.comment}


@implements("obj_description(oid,name)", "obj_description(oid)", context=True)
def _object_description(context: ExecutionContext, oid: int, class_name: str = "") -> str | None:
    snapshot = context.catalog.snapshot
    if class_name in ("", "pg_largeobject") and (
        large := snapshot.find(LargeObject, context.catalog.database_id, str(oid))
    ):
        return large.comment
    owner = snapshot.get(oid)
    if class_name == "pg_class" and isinstance(owner, Table | View | Sequence):
        return owner.comment or None
    index = snapshot.index_by_id(oid)
    owner = index.table if index else owner or owner_of_listed(snapshot, oid)
    if isinstance(owner, Database | Role):
        return None
    comments = (
        built_in_comments(snapshot, context.catalog.database_id, context.catalog.postgres)
        if owner is None
        else comments_of(owner)
    )
    if not class_name:
        return next((text for (_, each), text in comments.items() if each == oid), None)
    listing = context.catalog.relation_in(PG_CATALOG_ID, class_name)
    return None if listing is None else comments.get((relation_oid(listing), oid))


_SHARED: Final[dict[str, type]] = {"pg_database": Database, "pg_authid": Role}


@implements("shobj_description(oid,name)", context=True)
def _shared_description(context: ExecutionContext, oid: int, class_name: str) -> str | None:
    descriptor = context.catalog.snapshot.get(oid)
    if not isinstance(descriptor, _SHARED.get(class_name, ())):
        return None
    assert isinstance(descriptor, Database | Role)
    return descriptor.comment or None


@implements("col_description(oid,int4)", context=True)
def _column_description(context: ExecutionContext, oid: int, number: int) -> str | None:
    return column_comments(context.catalog.snapshot.get(oid)).get(number)
