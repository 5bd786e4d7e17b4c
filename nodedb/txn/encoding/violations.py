"""Unique violations (23505), worded as PostgreSQL words them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast.deparse import deparse_expression
from sql.ast.deparse_pretty import deparse_pretty
from sql.ast.pins import unpinned
from sql.ast.query import Expression, FunctionCall
from sql.catalog.keys import identity_index, row_identity
from sql.catalog.lookup.types import with_type_names
from sql.errors import SerializationFailure, UniqueViolation
from sql.types.catalog import type_by_oid
from sql.types.io import FormatContext, text_output

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.txn.encoding.table_codec import IndexCodec, TableCodec, Values
    from sql.catalog.descriptor import Table
    from sql.types.base import Datum

_PLAIN_FORMAT: Final = FormatContext()


def primary_violation(codec: TableCodec, clustering: Values) -> UniqueViolation:
    """Return the error for a primary key that a row has already."""
    table = codec.table
    index, positions = identity_index(table), row_identity(table)
    names = [table.columns[position].name for position in positions]
    values = [clustering[table.clustering_key.index(position)] for position in positions]
    return _unique_violation(
        table, index.name if index else table.primary_name, names, values, None
    )


def entry_violation(codec: TableCodec, index: IndexCodec, values: Values) -> UniqueViolation:
    """Return the error for a unique index's key that a row has already."""
    return _unique_violation(codec.table, index.index.name, key_names(codec, index), values, index)


def key_names(codec: TableCodec, index: IndexCodec) -> list[str]:
    """Return the keys of an index as errors name them."""
    return [
        codec.table.columns[key.position].name
        if key.expression is None
        else with_type_names(_key_text(unpinned(key.expression)), _type_name)
        for key in index.index.keys
    ]


def _key_text(expression: Expression) -> str:
    """Return a key as errors show it: a call's arguments have no parentheses of their own."""
    is_call = isinstance(expression, FunctionCall)
    return deparse_pretty(expression) if is_call else deparse_expression(expression)


def _type_name(type_id: int) -> str | None:
    found = type_by_oid(type_id)
    return None if found is None else found.name


def _unique_violation(
    table: Table,
    constraint: str,
    names: Sequence[str],
    values: Sequence[Datum],
    index: IndexCodec | None,
) -> UniqueViolation:
    positions = row_identity(table) if index is None else [key.position for key in index.index.keys]
    texts = []
    for offset, value in enumerate(values):
        position = positions[offset]
        if value is None:
            texts.append("null")
        elif position >= 0:
            texts.append(text_output(table.columns[position].type, _PLAIN_FORMAT)(value))
        else:
            texts.append(str(value))
    violation = UniqueViolation(
        f'duplicate key value violates unique constraint "{constraint}"',
        detail=f"Key ({', '.join(names)})=({', '.join(texts)}) already exists.",
        table=table.name,
        constraint=constraint,
    )
    violation.key = table.id, tuple(positions)
    return violation


def reads_have_changed() -> SerializationFailure:
    """Return the error of a serializable transaction whose reads do not hold any more."""
    return SerializationFailure(
        "could not serialize access due to read/write dependencies among transactions",
        detail="Reason code: Canceled because what it has read was changed by another transaction.",
        hint="The transaction might succeed if retried.",
    )
