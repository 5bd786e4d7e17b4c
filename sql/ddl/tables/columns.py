"""Column definitions: types, defaults, identity, generated columns, and their constraints.

Source: PostgreSQL docs, "CREATE TABLE", "Generated Columns", "Serial Types", "Identity Columns".
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import msgspec

from sql.ast.ddl import (
    CheckConstraint,
    ColumnDefinition,
    DefaultConstraint,
    ForeignKeyConstraint,
    GeneratedConstraint,
    IdentityConstraint,
    NotNullConstraint,
    NullConstraint,
    TableConstraint,
    UniqueConstraint,
)
from sql.ast.query import ColumnRef, Expression, NullLiteral, TypeCast
from sql.ast.sequences import SequenceOptions
from sql.catalog.base import NotNull
from sql.catalog.descriptor import Column
from sql.catalog.lookup.row_types import layouts_of
from sql.catalog.lookup.types import stored_type_name
from sql.ddl.expressions.binding import bind_over
from sql.ddl.expressions.rewrite import columns_in, nextval, storable
from sql.ddl.expressions.system_names import SYSTEM_COLUMNS, columns_for, refuse_system_columns
from sql.ddl.expressions.virtual_columns import check_virtual_expression, check_virtual_type
from sql.ddl.naming.types import check_collation, check_column_type, resolve_type, serial_type
from sql.ddl.tables.not_nulls import declared_not_null, merged_not_null
from sql.ddl.tables.sequence import RANGES, make_sequence
from sql.ddl.tables.table_settings import compression_letter, storage_letter
from sql.errors import (
    DuplicateColumn,
    InvalidObjectDefinition,
    InvalidParameterValue,
    InvalidTableDefinition,
    SqlError,
    SqlSyntaxError,
    TooManyColumns,
)
from sql.types.base import SqlType
from sql.types.catalog import INTERVAL

if TYPE_CHECKING:
    from sql.ddl.environment import DdlCatalog
    from sql.ddl.tables.editor import TableEditor
    from sql.span import Span

COLUMNS_MAX = 1600


@dataclass(slots=True)
class Definition:
    """A column definition taken apart: what its constraints say, each at most once."""

    source: ColumnDefinition
    type: SqlType
    typmod: int
    serial: bool
    collation: str = ""
    not_null: bool | None = None
    default: Expression | None = None
    generated: GeneratedConstraint | None = None
    identity: IdentityConstraint | None = None
    table_constraints: list[TableConstraint] = field(default_factory=list)
    not_null_constraint: NotNull | None = None
    """What it asks for; the new column does not have it yet."""


def refuse_system_name(name: str) -> None:
    """Raise DuplicateColumn (42701) if a table's column would have a system column's name."""
    if name in SYSTEM_COLUMNS:
        raise DuplicateColumn(f'column name "{name}" conflicts with a system column name')


def analyze_definition(
    env: DdlCatalog,
    source: ColumnDefinition,
    table_name: str,
    given: tuple[SqlType, int] | None = None,
) -> Definition:
    """Take a column definition apart; type and typmod are ``given`` in a typed table.

    SqlSyntaxError (42601) for constraints that contradict each other.
    """
    refuse_system_name(source.name)
    serial = serial_type(source.type_name)
    sql_type, typmod = given or (
        (serial, -1) if serial is not None else resolve_type(env.catalog, source.type_name)
    )
    result = Definition(source, sql_type, typmod, serial is not None)
    try:
        result.collation = check_collation(env, source.collation, sql_type)
    except SqlError as error:
        raise error.at(source.collation_span) from None
    for constraint in source.constraints:
        _add_constraint(result, constraint, table_name)
    if result.serial:
        _add_serial_constraints(result, table_name)
    check_column_type(source.name, sql_type)
    result.not_null_constraint = _not_null_of(env, result)
    return result


def _not_null_of(env: DdlCatalog, definition: Definition) -> NotNull | None:
    """Make one constraint of all in a definition that says or implies NOT NULL."""
    name, constraints = definition.source.name, definition.source.constraints
    is_key = any(isinstance(each, UniqueConstraint) and each.primary for each in constraints)
    found = NotNull("") if is_key or definition.serial or definition.identity else None
    for each in constraints:
        if isinstance(each, NotNullConstraint):
            if found is not None and found.no_inherit != each.no_inherit:
                raise SqlSyntaxError(
                    "conflicting NO INHERIT declarations for not-null constraints on column"
                    f' "{name}"'
                )
            wanted = declared_not_null(env.settings, each)
            found = merged_not_null(env, name, found or wanted, wanted)
    return found


def _add_serial_constraints(result: Definition, table_name: str) -> None:
    """Add what serial stands for, DEFAULT and NOT NULL, after what the definition says itself."""
    place = f'for column "{result.source.name}" of table "{table_name}"'
    if result.default is not None:
        raise SqlSyntaxError(f"multiple default values specified {place}")
    _refuse_two_values(result, place, None)
    if result.not_null is False:
        raise SqlSyntaxError(f"conflicting NULL/NOT NULL declarations {place}")
    result.not_null = True


def _add_constraint(result: Definition, constraint: object, table_name: str) -> None:
    place = f'for column "{result.source.name}" of table "{table_name}"'
    match constraint:
        case NullConstraint() | NotNullConstraint():
            wanted = isinstance(constraint, NotNullConstraint)
            if result.not_null is not None and result.not_null != wanted:
                raise SqlSyntaxError(
                    f"conflicting NULL/NOT NULL declarations {place}", span=constraint.span
                )
            result.not_null = wanted
        case DefaultConstraint():
            if result.default is not None:
                raise SqlSyntaxError(
                    f"multiple default values specified {place}", span=constraint.span
                )
            result.default = constraint.expression
        case IdentityConstraint():
            if result.identity is not None:
                raise SqlSyntaxError(
                    f"multiple identity specifications {place}", span=constraint.span
                )
            if result.not_null is False:
                raise SqlSyntaxError(
                    f"conflicting NULL/NOT NULL declarations {place}", span=constraint.span
                )
            result.identity = constraint
            result.not_null = True
        case GeneratedConstraint():
            if result.generated is not None:
                raise SqlSyntaxError(
                    f"multiple generation clauses specified {place}", span=constraint.span
                )
            result.generated = constraint
        case CheckConstraint():
            result.table_constraints.append(constraint)
        case UniqueConstraint() | ForeignKeyConstraint():
            result.table_constraints.append(
                msgspec.structs.replace(constraint, columns=(result.source.name,))
            )
        case _:
            raise AssertionError(constraint)
    if not result.serial:
        _refuse_two_values(result, place, getattr(constraint, "span", None))


def _refuse_two_values(result: Definition, place: str, span: Span | None) -> None:
    has_default = result.default is not None or result.serial
    if has_default and result.identity is not None:
        raise SqlSyntaxError(f"both default and identity specified {place}", span=span)
    if has_default and result.generated is not None:
        raise SqlSyntaxError(f"both default and generation expression specified {place}", span=span)
    if result.identity is not None and result.generated is not None:
        raise SqlSyntaxError(
            f"both identity and generation expression specified {place}", span=span
        )


async def add_column(editor: TableEditor, definition: Definition) -> Column:
    """Append a column with its default, identity or serial sequence; not yet what it generates."""
    return await give_values(
        editor, append_column(editor, new_column(editor, definition)), definition
    )


def append_column(editor: TableEditor, column: Column) -> Column:
    """Make a column the table's last; TooManyColumns (54011)."""
    if column.number > COLUMNS_MAX:
        raise TooManyColumns("tables can have at most 1600 columns")
    editor.change(columns=(*editor.table.columns, column))
    return column


def new_column(editor: TableEditor, definition: Definition) -> Column:
    """Return a definition as the table's next column, without what gives it values."""
    visible = sum(1 for c in editor.table.columns if not c.hidden)
    return Column(
        name=definition.source.name,
        type_oid=definition.type.oid,
        position=len(editor.table.columns),
        number=visible + 1,
        typmod=definition.typmod,
        collation=definition.collation,
        layouts=layouts_of(editor.env.catalog, definition.type),
        storage=storage_letter(editor.env, definition.type, definition.source.storage),
        compression=compression_letter(editor.env, definition.type, definition.source.compression),
    )


async def give_values(editor: TableEditor, column: Column, definition: Definition) -> Column:
    """Give a column the default, identity or serial sequence of its definition."""
    if definition.default is not None:
        return editor.change_column(
            column.position, default=bind_default(editor, column, definition.default)
        )
    if definition.serial:
        return await add_serial(editor, column)
    if definition.identity is not None:
        return await add_identity(
            editor, column, always=definition.identity.always, options=definition.identity.options
        )
    return column


def bind_default(editor: TableEditor, column: Column, expression: Expression) -> Expression | None:
    """Check a DEFAULT expression and return it as stored; None for the constant NULL."""
    bound = bind_over(
        editor.env, expression, (), relation=editor.table.name, purpose="default", target=column
    )
    stored = storable(editor.env, expression, bound)
    # In a column of a domain, NULL takes the place of the domain's default.
    if not isinstance(stored, NullLiteral) or column.type.kind == "d":
        return stored
    # PostgreSQL keeps a NULL that it has to fit to a modifier, and dumps show it.
    is_kept = column.typmod >= 0 and column.type is not INTERVAL
    return TypeCast(stored, stored_type_name(column.type)) if is_kept else None


async def add_serial(editor: TableEditor, column: Column) -> Column:
    """Give a column a sequence that it owns, and nextval as its default."""
    sequence = await make_sequence(
        editor.env,
        editor.choose_relation_name(column.name, "seq", constraint=False),
        editor.table.schema_id,
        SequenceOptions(),
        default_type=column.type,
        owned_by=(editor.table.id, column.position),
        owner=editor.table.owner,
        unlogged=editor.table.unlogged,
    )
    editor.note_sequence(sequence.name, column)
    return editor.change_column(
        column.position, default=nextval(sequence.id), sequence_id=sequence.id
    )


def check_identity_type(column: Column) -> None:
    """InvalidParameterValue (22023) for a column that cannot be an identity column."""
    if column.type_oid not in RANGES:
        raise InvalidParameterValue("identity column type must be smallint, integer, or bigint")


async def add_identity(
    editor: TableEditor, column: Column, *, always: bool, options: SequenceOptions
) -> Column:
    """Make a column an identity column; InvalidParameterValue (22023) for other types."""
    check_identity_type(column)
    if options.unlogged is not None and editor.table.temporary_session:
        raise InvalidTableDefinition("cannot set logged status of a temporary sequence")
    name = options.sequence_name
    sequence = await make_sequence(
        editor.env,
        name.name
        if name is not None
        else editor.choose_relation_name(column.name, "seq", constraint=False),
        editor.table.schema_id,
        options,
        default_type=column.type,
        owned_by=(editor.table.id, column.position),
        identity=True,
        owner=editor.table.owner,
        unlogged=editor.table.unlogged if options.unlogged is None else options.unlogged,
    )
    editor.note_sequence(sequence.name, column)
    return editor.change_column(
        column.position,
        identity="always" if always else "by default",
        sequence_id=sequence.id,
    )


def set_generated(editor: TableEditor, position: int, constraint: GeneratedConstraint) -> None:
    """Make a column a generated one; all columns of the table must be there already."""
    column = editor.table.columns[position]
    if constraint.is_virtual:
        check_virtual_type(column.name, column.type)
    for name in columns_in(constraint.expression):
        other = editor.table.column_by_name.get(name)
        if other is not None and (other.generated is not None or other.position == position):
            raise InvalidObjectDefinition(
                f'cannot use generated column "{name}" in column generation expression',
                detail="A generated column cannot reference another generated column.",
                span=_span_of(constraint.expression, name),
            )
    refusal = 'cannot use system column "{}" in column generation expression'
    refuse_system_columns(editor.table, constraint.expression, refusal)
    editor.let_name_itself(constraint.expression)
    bound = bind_over(
        editor.env,
        constraint.expression,
        columns_for(editor.table, constraint.expression),
        relation=editor.table.name,
        purpose="generated",
        target=column,
    )
    if constraint.is_virtual:
        check_virtual_expression(bound)
    stored = storable(editor.env, constraint.expression, bound, editor.table)
    editor.change_column(position, generated=stored, is_virtual=constraint.is_virtual)


def _span_of(expression: Expression, name: str) -> Span | None:
    from sql.ast.walk import walk  # noqa: PLC0415 - error path

    for node in walk(expression):
        if isinstance(node, ColumnRef) and node.parts[-1] == name:
            return node.span
    return None
