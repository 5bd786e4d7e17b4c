"""Compares records by the collations that their values carry.

A routine that returns ``record`` may give its fields other collations at each call, so the binder
cannot know them. It labels such a value with ``carrying_row`` where it is sorted or compared.

Source: PostgreSQL docs, "Composite Type Comparison"; the server's answers.
"""

from __future__ import annotations

from functools import cache, partial, total_ordering
from typing import TYPE_CHECKING

from sql.catalog.descriptors.collations import locale_of
from sql.functions.containers.rows import compare_records
from sql.functions.texts.collated import COMPARISON, collatable, collation_of_type, indeterminate
from sql.types.catalog import RECORD, is_row
from sql.types.collated import collated_type, row_label
from sql.types.compare import sort_key
from sql.types.record import RecordValue, record_types

if TYPE_CHECKING:
    from sql.types.base import Row, SqlType
    from sql.types.locales.names import Locale


@cache
def carrying_row(default: Locale) -> SqlType:
    """Return the type by which such records compare in a database with this locale."""
    return row_label(RECORD, partial(_RowKey, default))


@total_ordering
class _RowKey:
    """A record's sort key. Comparing two fields of different collations raises 42P22."""

    __slots__ = ("_row",)

    def __init__(self, default: Locale, row: Row) -> None:
        self._row = RecordValue(row, _compared_types(row, default))

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _RowKey) and not self._compare(other, ordered=False)

    def __lt__(self, other: object) -> bool:
        return (
            self._compare(other, ordered=True) < 0 if isinstance(other, _RowKey) else NotImplemented
        )

    def __hash__(self) -> int:
        pairs = zip(map(sort_key, self._row.types), self._row, strict=True)
        return hash(
            tuple(each if key is None or each is None else key(each) for key, each in pairs)
        )

    def _compare(self, other: _RowKey, *, ordered: bool) -> int:
        for own, others in zip(self._row.types, other._row.types, strict=False):
            if own is not others and own.oid == others.oid:
                raise indeterminate(COMPARISON)
        return compare_records(self._row, other._row, ordered=ordered)


def _compared_types(row: Row, default: Locale) -> tuple[SqlType, ...]:
    fields = row.collated_fields if isinstance(row, RecordValue) else ()
    types = list(record_types(row))
    for at, sql_type in enumerate(types):
        if is_row(sql_type):
            types[at] = carrying_row(default)
        elif collatable(sql_type):
            own = getattr(fields[at], "collation", "") if fields else ""
            locale = locale_of(own or collation_of_type(sql_type), default)
            types[at] = collated_type(sql_type, locale)
    return tuple(types)
