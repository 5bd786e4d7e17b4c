"""Keys of indexes and partitions that are in a locale's order (ADR 0075)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.query import Collate
from sql.catalog.descriptors.collations import (
    earlier_order,
    locale_of,
    predefined,
    user_collation_id,
)
from sql.types.catalog import known_type
from sql.types.collated import collated_type, ordering_locale, renewed_ordering
from sql.types.domains import type_collation
from sql.types.locales.names import PLAIN, Locale

if TYPE_CHECKING:
    from sql.ast.query import Expression
    from sql.catalog.descriptor import Column, IndexKey, Table
    from sql.types.base import SqlType


def collate_clause(expression: Expression, reference: str) -> Collate:
    """Return ``expression COLLATE ...`` as a stored tree has it."""
    return Collate(expression, (reference,), collation_id=user_collation_id(reference))


def column_equality(column: Column) -> Locale:
    """Return the collation that tells a column's values apart; ``PLAIN`` where bytes do."""
    found = locale_of(column.collation or type_collation(column.type))
    return PLAIN if found.is_deterministic else Locale(found.order, is_deterministic=False)


def key_equality(key: IndexKey) -> Locale:
    """Return the like of a key."""
    found = ordering_locale(key.ordering)
    return PLAIN if found.is_deterministic else found


def ordered_type(key: IndexKey, sql_type: SqlType) -> SqlType:
    """Return the type by which a key's values are ordered."""
    return collated_type(sql_type, ordering_locale(key.ordering)) if key.ordering else sql_type


def superseded_collation(table: Table, key: IndexKey) -> str:
    """Return a reference to a key's order if its collation has since been corrected, else ""."""
    if not key.ordering:
        return ""
    if key.position < 0:
        own = key.own_collation or type_collation(known_type(key.type_oid))
    else:
        column = table.columns[key.position]
        own = column.collation or type_collation(column.type)
    name, order = key.collation or own, ordering_locale(key.ordering).order
    return predefined()[name].reference_in(order) if order == earlier_order(name) else ""


def has_other_library(key: IndexKey) -> bool:
    """Tell whether a key was ordered by another version of its collation."""
    return bool(key.ordering) and key.ordering != renewed_ordering(key.ordering)
