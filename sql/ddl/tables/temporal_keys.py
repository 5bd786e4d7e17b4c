"""What WITHOUT OVERLAPS adds to a key, and PERIOD to a foreign key.

A temporal key is an exclusion constraint that catalogs show as a key. It is never the clustering
key: the rows of its table are stored by the hidden one.

Source: PostgreSQL docs, "CREATE TABLE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.catalog.descriptor import period_operators
from sql.catalog.inheritance.partitioned_indexes import all_indexes
from sql.ddl.keys.index_classes import with_class
from sql.errors import (
    DatatypeMismatch,
    FeatureNotSupported,
    InvalidForeignKey,
    SqlSyntaxError,
    UndefinedObject,
)

if TYPE_CHECKING:
    from sql.ast.ddl import ForeignKeyConstraint, UniqueConstraint
    from sql.catalog.descriptor import Column, Index, Table
    from sql.ddl.tables.editor import TableEditor
    from sql.span import Span


def _is_period(column: Column) -> bool:
    return column.type.base.kind in ("r", "m")


def require_period(column: Column, span: Span | None = None) -> None:
    """Raise DatatypeMismatch (42804) for a column that cannot be marked WITHOUT OVERLAPS."""
    if not _is_period(column):
        raise DatatypeMismatch(
            f'column "{column.name}" in WITHOUT OVERLAPS is not a range or multirange type',
            span=span,
        )


def temporal_index(editor: TableEditor, constraint: UniqueConstraint, plain: Index) -> Index:
    """Return the index of a temporal key, given the one that a plain key would have."""
    columns = editor.table.columns
    require_period(columns[plain.keys[-1].position], constraint.span)
    if len(plain.keys) < 2:
        raise SqlSyntaxError("constraint using WITHOUT OVERLAPS needs at least two columns")
    keys = (with_class(editor.env, k, columns[k.position].type, "gist", "") for k in plain.keys)
    return replace(
        plain,
        keys=tuple(keys),
        method="gist",
        unique=False,
        operators=period_operators(len(plain.keys)),
        without_overlaps=True,
    )


def check_period_marks(constraint: ForeignKeyConstraint) -> None:
    """Raise InvalidForeignKey (42830) if only one of the two lists of columns has PERIOD."""
    if constraint.referenced_columns and constraint.has_period != constraint.references_period:
        raise _one_sided(constraint)


def _one_sided(constraint: ForeignKeyConstraint) -> InvalidForeignKey:
    sides = ("referencing", "referenced")
    marked, other = sides if constraint.has_period else sides[::-1]
    return InvalidForeignKey(
        f"foreign key uses PERIOD on the {marked} table but not the {other} table"
    )


def check_period_reference(constraint: ForeignKeyConstraint, table: Table, index_id: int) -> None:
    """Require PERIOD exactly where the referenced key is temporal, and no action with it."""
    index = next(each for each in all_indexes(table) if each.index_id == index_id)
    if not constraint.has_period:
        if index.without_overlaps and not constraint.referenced_columns:
            raise _one_sided(constraint)
        if index.without_overlaps:
            raise InvalidForeignKey(
                "foreign key must use PERIOD when referencing a primary key using WITHOUT OVERLAPS"
            )
        return
    for event, action in (("UPDATE", constraint.on_update), ("DELETE", constraint.on_delete)):
        if action != "no action":
            raise FeatureNotSupported(
                f"unsupported ON {event} action for foreign key constraint using PERIOD"
            )
    if not index.keeps_periods_apart:
        raise UndefinedObject("could not identify an overlaps operator for foreign key")
    if not _is_period(table.columns[index.keys[-1].position]):
        raise FeatureNotSupported(
            "invalid type for PERIOD part of foreign key",
            detail="Only range and multirange are supported.",
        )
