"""CREATE TYPE ... AS ENUM, ALTER TYPE ... ADD and RENAME VALUE, and types found by name.

A label that ALTER TYPE adds can be used once its transaction has committed (55P04 before).

Source: PostgreSQL docs, "CREATE TYPE", "ALTER TYPE", "Enumerated Types".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from sql.catalog.descriptor import Enum, EnumLabel, Table, View
from sql.catalog.descriptors.user_types import Composite
from sql.catalog.lookup.types import find_built_in_type, find_user_type
from sql.ddl.expressions.stored_constants import follow_label, user_of_label
from sql.ddl.naming.objects import creation_schema, find_in, initial_acl, require_owner
from sql.errors import (
    DependentObjectsStillExist,
    DuplicateObject,
    DuplicateTable,
    InvalidName,
    InvalidParameterValue,
    InvalidSchemaName,
    ObjectNotInPrerequisiteState,
    ProgramLimitExceeded,
    UndefinedObject,
    UniqueViolation,
    WrongObjectType,
)
from sql.types.catalog import known_type
from sql.types.enums import FIRST_POSITION, GAP

if TYPE_CHECKING:
    from sql.ast.ddl import AddEnumValue, CreateEnum, RenameEnumValue
    from sql.ast.query import QualifiedName
    from sql.ddl.environment import DdlCatalog, DdlEnvironment

LABEL_BYTES_MAX: Final = 63
_POSITION_MAX: Final = (1 << 63) - 1


def _check_label(label: str) -> None:
    if len(label.encode()) > LABEL_BYTES_MAX:
        raise InvalidName(
            f'invalid enum label "{label}"',
            detail=f"Labels must be {LABEL_BYTES_MAX} bytes or less.",
        )


async def create_enum(env: DdlCatalog, statement: CreateEnum) -> str:
    """CREATE TYPE ... AS ENUM."""
    name = statement.name.name
    schema_id = creation_schema(env, statement.name)
    require_free_type(env, schema_id, name)
    array_id, enum_id = env.overlay.allocate_id(), env.overlay.allocate_id()
    labels: list[EnumLabel] = []
    numbers: dict[str, int] = {}
    for number, label in enumerate(statement.labels):
        _check_label(label)
        if numbers.setdefault(label, number) != number:
            raise UniqueViolation(
                'duplicate key value violates unique constraint "pg_enum_typid_label_index"',
                detail=f"Key (enumtypid, enumlabel)=({enum_id}, {label}) already exists.",
            )
        position = FIRST_POSITION + number * GAP
        labels.append(EnumLabel(env.overlay.allocate_id(), label, position))
    env.overlay.put(
        Enum(
            id=enum_id,
            name=name,
            owner=env.catalog.user_id,
            acl=initial_acl(env, "T", schema_id),
            schema_id=schema_id,
            array_id=array_id,
            labels=tuple(labels),
        )
    )
    return "CREATE TYPE"


def require_free_type(env: DdlCatalog, schema_id: int, name: str) -> None:
    """Raise DuplicateObject (42710) if a type or a table, which has a row type, has the name."""
    taken = isinstance(find_in(env, schema_id, name), Table | View)
    if taken or env.overlay.snapshot.user_type(schema_id, name) is not None:
        raise DuplicateObject(f'type "{name}" already exists')


def refuse_type_name(env: DdlCatalog, schema_id: int, name: str, *, is_new: bool = True) -> None:
    """Raise DuplicateObject (42710) if a relation is to have the name of a type."""
    if isinstance(env.overlay.snapshot.user_type(schema_id, name), Composite):
        raise DuplicateTable(f'relation "{name}" already exists')
    if env.overlay.snapshot.user_type(schema_id, name) is not None:
        raise DuplicateObject(
            f'type "{name}" already exists',
            hint="A relation has an associated type of the same name, so you must use a name"
            " that doesn't conflict with any existing type."
            if is_new
            else "",
        )


def find_enum(
    env: DdlCatalog, name: QualifiedName, action: str = "", what: str = "enum"
) -> Enum | None:
    """Find an enum type; a built-in type is refused: to drop it, or as being no ``what``.

    InvalidSchemaName (3F000) for its schema.
    """
    if name.schema and env.catalog.schema_id(name.schema) is None:
        raise InvalidSchemaName(f'schema "{name.schema}" does not exist')
    found = env.catalog.find_enum(name.name, name.schema)
    built_in = find_built_in_type(env.catalog, name.name, name.schema)
    if built_in is None:
        return found
    if action == "drop":
        raise DependentObjectsStillExist(
            f"cannot drop type {built_in.display_name}"
            " because it is required by the database system"
        )
    if what == "domain":
        shown = f"{name.schema}.{name.name}" if name.schema else name.name
        raise WrongObjectType(f'"{shown}" is not a domain')
    raise WrongObjectType(f"{built_in.display_name} is not an enum")


def require_enum(env: DdlCatalog, name: QualifiedName) -> Enum:
    """Find an enum type that the role owns; UndefinedObject (42704), 42501."""
    found = find_enum(env, name)
    if found is None and (other := find_user_type(env.catalog, name.name, name.schema)):
        raise WrongObjectType(f"{other.display_name} is not an enum")
    if found is None:
        shown = f"{name.schema}.{name.name}" if name.schema else name.name
        raise UndefinedObject(f'type "{shown}" does not exist')
    require_owner(env, found)
    return found


async def add_enum_value(env: DdlEnvironment, statement: AddEnumValue) -> str:
    """ALTER TYPE ... ADD VALUE."""
    enum = require_enum(env, statement.name)
    label = statement.label
    _check_label(label)
    if label in enum.position_of:
        if not statement.if_not_exists:
            raise DuplicateObject(f'enum label "{label}" already exists')
        env.notice("NOTICE", "42710", f'enum label "{label}" already exists, skipping')
        return "ALTER TYPE"
    at = len(enum.labels)
    if statement.side:
        at = _index_of(enum, statement.neighbor) + (statement.side == "after")
    is_new = not env.overlay.has_created(enum.id)
    new = EnumLabel(env.overlay.allocate_id(), label, _position_at(enum, at), is_new=is_new)
    labels = (*enum.labels[:at], new, *enum.labels[at:])
    if is_new:
        usable = tuple(msgspec.structs.replace(each, is_new=False) for each in labels)
        env.overlay.put(msgspec.structs.replace(enum, labels=usable))
        _refuse_stale_label(env, enum, label)
    env.overlay.put(msgspec.structs.replace(enum, labels=labels))
    return "ALTER TYPE"


def _refuse_stale_label(env: DdlEnvironment, enum: Enum, label: str) -> None:
    """Raise 55000 if an earlier release's RENAME VALUE has left a new label in a definition."""
    if (user := user_of_label(env, known_type(enum.id), label)) is not None:
        raise ObjectNotInPrerequisiteState(
            f'"{user.name}" still uses "{label}" for a value that was renamed',
            hint=f'Rename that value back to "{label}", and then to its present label again.',
        )


def _index_of(enum: Enum, label: str) -> int:
    for index, known in enumerate(enum.labels):
        if known.name == label:
            return index
    raise InvalidParameterValue(f'"{label}" is not an existing enum label')


def _position_at(enum: Enum, at: int) -> int:
    """Return a position between those of the labels around a place."""
    before = enum.labels[at - 1].position if at else None
    after = enum.labels[at].position if at < len(enum.labels) else None
    if before is None:
        position = FIRST_POSITION if after is None else after - GAP
    else:
        position = before + GAP if after is None else (before + after) // 2
    if position == before or abs(position) > _POSITION_MAX:
        raise ProgramLimitExceeded(f'no room for another label in this place of type "{enum.name}"')
    return position


async def rename_enum_value(env: DdlEnvironment, statement: RenameEnumValue) -> str:
    """ALTER TYPE ... RENAME VALUE; what is stored as text, in defaults and views, follows."""
    enum = require_enum(env, statement.name)
    old, new = statement.old, statement.new
    _check_label(new)
    at = _index_of(enum, old)
    if new in enum.position_of:
        raise DuplicateObject(f'enum label "{new}" already exists')
    follow_label(env, known_type(enum.id), old, new)
    labels = list(enum.labels)
    labels[at] = msgspec.structs.replace(labels[at], name=new)
    env.overlay.put(msgspec.structs.replace(enum, labels=tuple(labels)))
    return "ALTER TYPE"
