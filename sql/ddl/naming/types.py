"""Column types: type names resolved to types and typmods, and what may index them.

Source: PostgreSQL docs, "Data Types", "CREATE TABLE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.base import TypeDescriptor
from sql.catalog.lookup.collation_names import collation_named
from sql.catalog.lookup.types import find_built_in_type, find_user_type
from sql.errors import (
    DatatypeMismatch,
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidSchemaName,
    InvalidTableDefinition,
    SqlError,
    SqlSyntaxError,
    UndefinedObject,
)
from sql.functions.texts.collated import collatable, collation_of_type
from sql.types.base import NO_TYPMOD, SqlType
from sql.types.catalog import (
    CSTRING,
    INT2,
    INT4,
    INT8,
    UNKNOWN,
    array_of,
)
from sql.types.compare import is_comparable
from sql.types.typmod import typmod_in

if TYPE_CHECKING:
    from sql.access.session_catalog import SessionCatalog
    from sql.ast.query import TypeName
    from sql.ddl.environment import DdlCatalog

SERIAL_TYPES: Final = {
    "serial": INT4,
    "serial4": INT4,
    "bigserial": INT8,
    "serial8": INT8,
    "smallserial": INT2,
    "serial2": INT2,
}


def serial_type(name: TypeName) -> SqlType | None:
    """Return the integer type of a serial type name, None for other names."""
    found = None if name.schema else SERIAL_TYPES.get(name.name)
    if found is not None and name.array_dimensions:
        raise FeatureNotSupported("array of serial is not implemented", span=name.span)
    # Unlike PostgreSQL, earlier releases have accepted serial(10).
    if found is not None and any(isinstance(each, str) for each in name.modifiers):
        message = f'type modifier is not allowed for type "{found.display_name}"'
        raise SqlSyntaxError(message, span=name.span)
    return found


def resolve_type(catalog: SessionCatalog | None, name: TypeName) -> tuple[SqlType, int]:
    """Return a type and typmod; without a catalog only built-in types are found.

    UndefinedObject (42704) or the typmod's own errors, at the name's place; InsufficientPrivilege
    (42501) for a type that the role may not use.
    """
    element = find_built_in_type(catalog, name.name, name.schema)
    if element is None and catalog is not None:
        if name.schema and catalog.schema_id(name.schema) is None:
            raise InvalidSchemaName(f'schema "{name.schema}" does not exist', span=name.span)
        element = find_user_type(catalog, name.name, name.schema)
        if element is not None:
            _require_usage(catalog, element)
    if element is None:
        shown = f"{name.schema}.{name.name}" if name.schema else name.name
        raise UndefinedObject(
            f'type "{shown}{"[]" * name.array_dimensions}" does not exist', span=name.span
        )
    typmod = NO_TYPMOD
    if name.modifiers or name.fields:
        try:
            typmod = typmod_in(element, name.modifiers, name.fields)
        except SqlError as error:
            raise error.at(name.span) from None
    if not name.array_dimensions:
        return element, typmod
    array = element if element.is_array and element.array is None else array_of(element)
    if array is None:
        raise UndefinedObject(f'type "{element.display_name}[]" does not exist', span=name.span)
    return array, typmod


def _require_usage(catalog: SessionCatalog, sql_type: SqlType) -> None:
    found = catalog.snapshot.get(sql_type.descriptor_id)
    if isinstance(found, TypeDescriptor) and "U" not in catalog.privileges_on(found):
        raise InsufficientPrivilege(f"permission denied for type {found.name}")


def check_column_type(column_name: str, sql_type: SqlType) -> None:
    """InvalidTableDefinition (42P16) for a type that cannot be stored."""
    if (sql_type.element or sql_type).kind == "p" or sql_type is UNKNOWN:
        shown = CSTRING if sql_type is CSTRING.array else sql_type
        raise InvalidTableDefinition(f'column "{column_name}" has pseudo-type {shown.display_name}')


def check_indexable(sql_type: SqlType, method: str = "btree", *, noun: str = "index") -> None:
    """UndefinedObject (42704) for a type without an ordering."""
    if not is_comparable(sql_type, ordered=True):
        raise no_default_class(sql_type, method, noun)


def no_default_class(sql_type: SqlType, method: str, noun: str = "index") -> UndefinedObject:
    """Return the error for a type that a method has no default operator class for."""
    return UndefinedObject(
        f"data type {sql_type.display_name} has no default operator class"
        f' for access method "{method}"',
        hint=f"You must specify an operator class for the {noun} or define a default"
        f" operator class for the {'data type' if noun == 'index' else 'subtype'}.",
    )


def check_collation(env: DdlCatalog, collation: tuple[str, ...], sql_type: SqlType) -> str:
    """Return a COLLATE clause's reference; UndefinedObject (42704) if there is no such."""
    if not collation:
        return ""
    reference = collation_named(env.catalog, collation).reference
    if not collatable(sql_type):
        raise DatatypeMismatch(f"collations are not supported by type {sql_type.display_name}")
    return "" if reference == collation_of_type(sql_type) == "default" else reference
