"""Resolving type names of the syntax to types and typmods."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.base import FIRST_USER_ID
from sql.catalog.lookup.row_types import RowRelation, row_type
from sql.catalog.lookup.types import find_built_in_type, find_user_type
from sql.errors import FeatureNotSupported, InvalidSchemaName, SqlError, UndefinedObject
from sql.types.base import NO_TYPMOD, SqlType
from sql.types.catalog import ROW_ARRAY_OFFSET, type_by_oid
from sql.types.typmod import typmod_in

if TYPE_CHECKING:
    from sql.ast.query import TypeName
    from sql.catalog.catalog import Catalog


def missing_type(name: TypeName) -> UndefinedObject:
    """Return the 42704 for a type that does not exist."""
    brackets = "[]" if name.array_dimensions else ""
    return UndefinedObject(f'type "{_shown(name)}{brackets}" does not exist', span=name.span)


def _shown(name: TypeName) -> str:
    return ".".join(part for part in (name.database, name.schema, name.name) if part)


def resolve_type(catalog: Catalog, name: TypeName) -> tuple[SqlType, int]:
    """Return (type, typmod) of a type name; 42704 when it does not exist."""
    if name.database and name.database != catalog.database_name:
        message = f"cross-database references are not implemented: {_shown(name)}"
        raise FeatureNotSupported(message)
    base = find_built_in_type(catalog, name.name, name.schema)
    if name.type_id:
        base = _by_id(catalog, name.type_id)
    elif name.schema and name.schema != "pg_catalog":
        if catalog.schema_id(name.schema) is None:
            raise InvalidSchemaName(f'schema "{name.schema}" does not exist', span=name.span)
        base = find_user_type(catalog, name.name, name.schema)
    elif base is None:
        base = find_user_type(catalog, name.name, name.schema)
    if base is None:
        raise missing_type(name)
    typmod = NO_TYPMOD
    if name.modifiers or name.fields:
        try:
            typmod = typmod_in(base, name.modifiers, name.fields)
        except SqlError as error:
            raise error.at(name.span) from None
    if name.array_dimensions:
        if base.array is None:
            raise missing_type(name)
        return base.array, typmod
    return base, typmod


def _by_id(catalog: Catalog, type_id: int) -> SqlType | None:
    relation = catalog.relation_by_id(type_id)
    return row_type(relation) if isinstance(relation, RowRelation) else type_by_oid(type_id)


def visible_type(catalog: Catalog, oid: int) -> SqlType | None:
    """Return the type of an OID that a client has given: built in, or of its own database.

    ``type_by_oid`` alone knows the types of all databases.
    """
    is_built_in = oid % ROW_ARRAY_OFFSET < FIRST_USER_ID
    return _by_id(catalog, oid) if is_built_in or catalog.snapshot.defining(oid) else None
