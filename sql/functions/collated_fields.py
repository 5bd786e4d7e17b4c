"""The fields of rows as programs get them, with their collations where they have any.

A program learns a record's fields only from its value, so the value carries their collations.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.catalog.lookup.row_types import attributes_of, fields_of
from sql.types.base import SqlType
from sql.types.record import RecordValue, row_maker

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from sql.catalog.catalog import Catalog
    from sql.functions.programs import RowFields
    from sql.types.base import Datum


class CollatedField(tuple[str, SqlType, int]):
    """A field's name, type and modifier, of a field whose collation is not that of its type."""

    collation: str

    def __eq__(self, other: object) -> bool:
        """Compare the collations too, so that such records get plans of their own."""
        return tuple.__eq__(self, other) is True and self.collation == getattr(
            other, "collation", ""
        )

    def __ne__(self, other: object) -> bool:
        """Negate ``==``, which a tuple's own method would not."""
        return not self == other

    __hash__ = tuple.__hash__


def with_collations(fields: RowFields, collations: Sequence[str]) -> RowFields:
    """Return fields with the collations of a result's columns; "" and "?" stand for none."""
    result = list(fields)
    for position, collation in enumerate(collations[: len(fields)]):
        if collation not in ("", "?"):
            result[position] = made = CollatedField(fields[position])
            made.collation = collation
    return tuple(result)


def collated_row_maker(fields: RowFields) -> Callable[[Iterable[Datum]], RecordValue]:
    """Return what makes rows that carry the collations of these fields."""
    make = row_maker(fields)
    if not any(isinstance(each, CollatedField) for each in fields):
        return make

    def make_collated(values: Iterable[Datum]) -> RecordValue:
        row = make(values)
        row.collated_fields = fields
        return row

    return make_collated


def as_record(catalog: Catalog, row_type: SqlType) -> Callable[[Any], RecordValue] | None:
    """Return what makes a composite value carry its fields' collations; None if it has none."""
    live = (each for each in attributes_of(catalog, row_type) or () if not each.dropped)
    collations = [each.collation for each in live]
    if not any(collations):
        return None
    fields = with_collations(fields_of(catalog, row_type) or (), collations)
    make, types = collated_row_maker(fields), tuple(each[1] for each in fields)
    # A program may have kept a value while its type was altered.
    return lambda row: make(row) if row.types == types else row
