"""CREATE OPERATOR CLASS ... USING hash, and such a class in a partition key.

Source: PostgreSQL docs, "CREATE OPERATOR CLASS", "CREATE TABLE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.routines import CreateHashClass
from sql.catalog.access_methods import METHOD_OIDS
from sql.catalog.base import FIRST_USER_ID
from sql.catalog.descriptors.hash_classes import HashClass
from sql.catalog.operator_classes import ChosenClass
from sql.ddl.naming.objects import creation_schema
from sql.ddl.naming.routine_names import (
    find_routine,
    named_type,
    operand_oids,
    operator_for,
    written_name,
)
from sql.errors import (
    DatatypeMismatch,
    DuplicateObject,
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidObjectDefinition,
    UndefinedObject,
)
from sql.functions.hashes.hash_classes import class_named
from sql.types.catalog import INT4, INT8, TEXT, VARCHAR

if TYPE_CHECKING:
    from sql.ast.query import QualifiedName
    from sql.ast.routines import ClassItem
    from sql.catalog.descriptor import IndexKey
    from sql.ddl.environment import DdlCatalog, DdlEnvironment, Handlers
    from sql.types.base import SqlType

_FUNCTIONS: Final = {
    1: ("function_id", (), INT4, "one argument", "integer"),
    2: ("seeded_id", (INT8.oid,), INT8, "two arguments", "bigint"),
}
"""By number: the field, the arguments after the value, the result, and how errors say these."""


async def create_hash_class(env: DdlEnvironment, statement: CreateHashClass) -> None:
    """CREATE OPERATOR CLASS."""
    name = statement.name
    schema_id = creation_schema(env, name)
    if not env.catalog.is_superuser:
        raise InsufficientPrivilege("must be superuser to create an operator class")
    type_oid = named_type(env, statement.type_name).oid
    fields: dict[str, int] = {}
    for item in statement.items:
        field, oid = (_operator if item.is_operator else _function)(env, item, type_oid)
        if field in fields:
            kind = "operator" if item.is_operator else "function"
            raise InvalidObjectDefinition(f"{kind} number {item.number} appears more than once")
        fields[field] = oid
    if env.overlay.snapshot.find(HashClass, schema_id, name.name) is not None:
        raise DuplicateObject(
            f'operator class "{name.name}" for access method "hash" already exists'
        )
    made = HashClass(
        id=env.overlay.allocate_id(),
        name=name.name,
        owner=env.catalog.user_id,
        schema_id=schema_id,
        type_oid=type_oid,
    )
    env.overlay.put(replace(made, **fields))


def _operator(env: DdlCatalog, item: ClassItem, type_oid: int) -> tuple[str, int]:
    if item.number != 1:
        raise InvalidObjectDefinition(
            f"invalid operator number {item.number}, must be between 1 and 1"
        )
    own = type_oid, type_oid
    found = operator_for(env, item.name, operand_oids(env, item.detail) or own)
    if found.id >= FIRST_USER_ID or (found.name, found.signature) != ("=", own):
        # Unique keys and joins take rows that are equal to be in one partition.
        raise FeatureNotSupported(
            "operator classes with an equality of their own are not supported"
        )
    return "operator_id", found.id


def _function(env: DdlCatalog, item: ClassItem, type_oid: int) -> tuple[str, int]:
    if item.number not in _FUNCTIONS:
        raise InvalidObjectDefinition(
            f"invalid function number {item.number}, must be between 1 and 2"
        )
    field, more, result, arguments, returned = _FUNCTIONS[item.number]
    found = find_routine(env, "function", item.name, item.detail)
    if len(found.signature) != 1 + len(more):
        raise InvalidObjectDefinition(f"hash function {item.number} must have {arguments}")
    if found.result_oid != result.oid:
        raise InvalidObjectDefinition(f"hash function {item.number} must return {returned}")
    if found.signature != (type_oid, *more):
        raise FeatureNotSupported(
            "hash functions of other types than the class's are not supported"
        )
    if found.id < FIRST_USER_ID and "hash" not in found.name:
        raise FeatureNotSupported(f"built-in function {found.name} is not supported as a hash")
    return field, found.id


def find_hash_class(env: DdlCatalog, name: QualifiedName, method: str) -> HashClass:
    """Find a user's class; UndefinedObject (42704)."""
    found = class_named(env.catalog, name.schema, name.name) if method == "hash" else None
    if method not in METHOD_OIDS:
        raise UndefinedObject(f'access method "{method}" does not exist')
    if found is None:
        raise UndefinedObject(
            f'operator class "{written_name(name)}" does not exist for access method "{method}"'
        )
    return found


def with_own_class(
    env: DdlCatalog, key: IndexKey, sql_type: SqlType, written: str
) -> IndexKey | None:
    """Return a hash partition key with a user's class; None if the name is of none."""
    schema, _, name = written.rpartition(".")
    found = class_named(env.catalog, schema, name)
    if found is None:
        return None
    if found.type_oid != (TEXT if sql_type.base is VARCHAR else sql_type.base).oid:
        raise DatatypeMismatch(
            f'operator class "{written}" does not accept data type {sql_type.display_name}'
        )
    if not found.seeded_id:
        raise InvalidObjectDefinition(
            f'operator class "{name}" of access method hash is missing support function 2 '
            f"for type {sql_type.display_name}"
        )
    return replace(key, operator_class=name, chosen_class=ChosenClass(name, class_id=found.id))


HANDLERS: Final[Handlers] = {CreateHashClass: create_hash_class}
