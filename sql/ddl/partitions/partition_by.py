"""PARTITION BY: the keys of a new partitioned table.

Source: PostgreSQL docs, "CREATE TABLE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast.query import ColumnRef, NullLiteral, Star, StringLiteral, TypeCast, TypeName
from sql.ast.walk import walk
from sql.binder import tree
from sql.binder.bound import ColumnVar
from sql.catalog.descriptor import IndexKey, Partitioning
from sql.ddl.expressions.binding import bind_over
from sql.ddl.expressions.rewrite import columns_in, storable
from sql.ddl.expressions.system_names import SYSTEM_COLUMNS
from sql.ddl.keys.hash_classes import with_own_class
from sql.ddl.keys.index_classes import with_class
from sql.ddl.keys.key_collations import ordered_key, with_collation, without_clauses
from sql.errors import (
    FeatureNotSupported,
    InvalidObjectDefinition,
    InvalidParameterValue,
    InvalidTableDefinition,
    SqlError,
    TooManyColumns,
    UndefinedColumn,
    UndefinedFunction,
    UndefinedObject,
)
from sql.functions.hashes.value_hashes import hasher
from sql.types.catalog import INT4

if TYPE_CHECKING:
    from sql.ast.indexes import IndexElement
    from sql.ast.partitions import PartitionBy
    from sql.ast.query import Expression
    from sql.catalog.descriptor import Table
    from sql.ddl.environment import DdlCatalog
    from sql.span import Span
    from sql.types.base import SqlType

_KEYS_MAX: Final = 32


def partitioning_of(env: DdlCatalog, table: Table, clause: PartitionBy) -> Partitioning:
    """Return how a table that has all its columns is partitioned."""
    if len(clause.keys) > _KEYS_MAX:
        raise TooManyColumns(f"cannot partition using more than {_KEYS_MAX} columns")
    strategy = clause.strategy.lower()
    if strategy not in ("range", "list", "hash"):
        raise InvalidParameterValue(
            f'unrecognized partitioning strategy "{clause.strategy}"'
        ).in_18(clause.span)
    if strategy == "list" and len(clause.keys) > 1:
        raise InvalidObjectDefinition(
            'cannot use "list" partition strategy with more than one column'
        )
    method = "hash" if strategy == "hash" else "btree"
    keys = tuple(_key(env, table, each, method, at) for at, each in enumerate(clause.keys, 1))
    keys = tuple(ordered_key(env, table, key, is_sorted=strategy == "range") for key in keys)
    return Partitioning(strategy=strategy, keys=keys)  # type: ignore[arg-type]  # checked above


def _key(
    env: DdlCatalog, table: Table, element: IndexElement, method: str, number: int
) -> IndexKey:
    expression, written = without_clauses(element.expression, element.collation)
    is_name = isinstance(expression, ColumnRef) and len(expression.parts) == 1
    if is_name and element.operator_class == "oid_ops":
        expression = _as_oid(table, expression)
    if is_name and isinstance(expression, ColumnRef) and not _has_row(table, expression):
        _check_column(table, columns_in(expression)[0], element.span)
    else:
        expression = _expression(env, table, expression, element.span, number)
    if isinstance(expression, ColumnRef):
        column = table.column_by_name[expression.parts[-1]]
        sql_type, typmod = column.type, column.typmod
        position = column.position
    else:
        bound = bind_over(
            env, expression, table.visible_columns, relation=table.name, purpose="partition key"
        )
        sql_type, typmod, position = bound.type, bound.typmod, -1
    key = IndexKey(position=position)
    if position < 0:
        key = IndexKey(position=-1, expression=expression, type_oid=sql_type.oid, typmod=typmod)
    key = with_collation(env, table, key, written, "partition")
    return _with_class(env, key, sql_type, method, element.operator_class)


def _as_oid(table: Table, expression: Expression) -> Expression:
    """Return the key for an integer column that is to be ordered as OIDs are."""
    column = table.column_by_name.get(columns_in(expression)[0])
    return TypeCast(expression, TypeName("oid")) if column and column.type is INT4 else expression


def _has_row(table: Table, expression: Expression) -> bool:
    if table.name in columns_in(expression) and table.name not in table.column_by_name:
        return True
    return any(isinstance(node, Star) for node in walk(expression))


def _check_column(table: Table, name: str, span: Span) -> None:
    if name in SYSTEM_COLUMNS:
        raise InvalidObjectDefinition(
            f'cannot use system column "{name}" in partition key', span=span
        )
    column = table.column_by_name.get(name)
    if column is None:
        raise UndefinedColumn(f'column "{name}" named in partition key does not exist', span=span)
    if column.generated is not None:
        raise InvalidObjectDefinition(
            "cannot use generated column in partition key",
            detail=f'Column "{name}" is a generated column.',
            span=span,
        )


def _expression(
    env: DdlCatalog, table: Table, expression: Expression, span: Span, number: int
) -> Expression:
    named = columns_in(expression)
    if SYSTEM_COLUMNS.intersection(named):
        raise InvalidObjectDefinition(
            "partition key expressions cannot contain system column references"
        )
    if _has_row(table, expression):
        for name in table.column_by_name:
            _check_column(table, name, span)
        raise FeatureNotSupported("a whole row in a partition key is not supported")
    if isinstance(expression, StringLiteral | NullLiteral):
        raise InvalidTableDefinition(f"partition key column {number} has pseudo-type unknown")
    try:
        bound = bind_over(
            env, expression, table.visible_columns, relation=table.name, purpose="partition key"
        )
    except SqlError as error:
        error.position = 0
        raise
    if bound.type.kind == "p":
        raise InvalidTableDefinition(
            f"partition key column {number} has pseudo-type {bound.type.display_name}"
        )
    used = sorted({node.id for node in tree.walk(bound) if isinstance(node, ColumnVar)})
    for at in used:
        _check_column(table, table.visible_columns[at].name, span)
    if not used:
        raise InvalidObjectDefinition("cannot use constant expression as partition key")
    return storable(env, expression, bound, table)


def _with_class(
    env: DdlCatalog, key: IndexKey, sql_type: SqlType, method: str, written: str
) -> IndexKey:
    if method == "hash" and (own := with_own_class(env, key, sql_type, written)) is not None:
        return own
    try:
        if method == "hash" and not written:
            hasher(sql_type)
        return with_class(env, key, sql_type, method, written)
    except (UndefinedObject, UndefinedFunction):
        if written:
            raise
        raise UndefinedObject(
            f"data type {sql_type.display_name} has no default operator class "
            f'for access method "{method}"',
            hint=f"You must specify a {method} operator class or define a default "
            f"{method} operator class for the data type.",
        ) from None
