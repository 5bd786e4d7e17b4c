"""CREATE and DROP COLLECTION: tables of JSON documents, whose fields may be typed columns."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.collections import CreateCollection, DropCollection
from sql.ast.ddl import (
    ColumnDefinition,
    CreateTable,
    DefaultConstraint,
    GeneratedConstraint,
    LikeClause,
    TableElement,
    UniqueConstraint,
)
from sql.ast.deparse_names import quote_literal
from sql.ast.query import TypeCast, TypeName
from sql.catalog.collections import collection_created_at, collection_mark
from sql.catalog.descriptor import Table
from sql.ddl.drop.drop import drop
from sql.ddl.naming.objects import creation_schema, find_any, name_exists, skip_missing
from sql.ddl.relations.table import create_table
from sql.errors import FeatureNotSupported, InvalidObjectDefinition, UndefinedTable, WrongObjectType
from sql.parser import parse_expression
from sql.types.times.calendar import UNIX_EPOCH_USECS

if TYPE_CHECKING:
    from sql.ddl.environment import DdlEnvironment, Handlers


async def create_collection(env: DdlEnvironment, statement: CreateCollection) -> None:
    """CREATE COLLECTION."""
    name = statement.name
    schema_id = creation_schema(env, name, placed=True)
    if name_exists(env, schema_id, name.name, if_not_exists=statement.if_not_exists):
        return
    document = ColumnDefinition("document", TypeName("jsonb"))
    elements = statement.columns or (document, *map(_taken_from_document, statement.fields))
    try:
        await create_table(env, CreateTable(name, _with_key(elements)))
    except InvalidObjectDefinition as error:
        if statement.fields:
            error.hint = "Declare fields that hold dates, times or arrays as text or jsonb."
        raise
    table = env.overlay.snapshot.relation(schema_id, name.name)
    assert isinstance(table, Table), table
    mark = collection_mark((env.now() - UNIX_EPOCH_USECS) // 1_000_000)
    if table.primary_name:
        env.overlay.put(replace(table, primary_constraint_comment=mark))
    else:
        indexes = (replace(i, constraint_comment=mark) if i.primary else i for i in table.indexes)
        env.overlay.put(replace(table, indexes=tuple(indexes)))


def _taken_from_document(field: ColumnDefinition) -> ColumnDefinition:
    operator = "->" if field.type_name.name in ("json", "jsonb") else "->>"
    value = parse_expression(f"document {operator} {quote_literal(field.name)}")
    # A cast would cut a text to the length that storing it checks.
    unbounded = replace(field.type_name, modifiers=())
    generated = GeneratedConstraint(TypeCast(value, unbounded, field.span), field.span)
    return replace(field, constraints=(generated, *field.constraints))


def _with_key(elements: tuple[TableElement, ...]) -> tuple[TableElement, ...]:
    """Make ``id`` the primary key unless there is one, and add that column unless it is there."""
    if any(isinstance(each, LikeClause) for each in elements):
        raise FeatureNotSupported("LIKE is not supported in CREATE COLLECTION")
    columns = [each for each in elements if isinstance(each, ColumnDefinition)]
    parts = (*elements, *(each for column in columns for each in column.constraints))
    if any(isinstance(part, UniqueConstraint) and part.primary for part in parts):
        return elements
    if all(column.name != "id" for column in columns):
        default = DefaultConstraint(parse_expression("gen_random_uuid()::text"))
        elements = (ColumnDefinition("id", TypeName("text"), constraints=(default,)), *elements)
    return (*elements, UniqueConstraint(primary=True, columns=("id",)))


async def drop_collection(env: DdlEnvironment, statement: DropCollection) -> None:
    """DROP COLLECTION. Raises 42P01, and 42809 for another relation."""
    names = []
    for name in statement.tables.names:
        found = find_any(env, name)
        if collection_created_at(found) is not None:
            names.append(name)
        elif found is not None:
            raise WrongObjectType(f'"{name.name}" is not a collection')
        elif statement.tables.if_exists:
            skip_missing(env, f'collection "{name.name}"')
        else:
            raise UndefinedTable(f'collection "{name.name}" does not exist')
    await drop(env, replace(statement.tables, names=tuple(names)))


HANDLERS: Final[Handlers] = {CreateCollection: create_collection, DropCollection: drop_collection}
