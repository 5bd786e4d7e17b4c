"""Gives values of composite types the attributes that their types have now.

A cursor's rows outlast ADD and DROP ATTRIBUTE. An attribute keeps its place in its type for good.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.lookup.row_types import attributes_in
from sql.types.array import ArrayValue
from sql.types.catalog import RECORD, known_type
from sql.types.record import RecordValue

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptors.user_types import Attribute
    from sql.types.base import Datum, Row, SqlType


def may_hold_rows(sql_type: SqlType) -> bool:
    """Tell whether a type's values may have a value of a composite type in them."""
    base = sql_type.base
    part = base.element or base.subtype or base.member
    return base is RECORD or base.kind == "c" or (part is not None and may_hold_rows(part))


class OlderRows:
    """Rows of some types, computed under the catalog that was present when this was made."""

    def __init__(self, catalog: Callable[[], Catalog], types: Sequence[SqlType]) -> None:
        self._catalog = catalog
        self._types = types
        self._then = self._now = catalog().snapshot
        self._attributes: dict[int, list[tuple[Attribute, ...] | None]] = {}

    def as_of_now(self, rows: list[Row]) -> list[Row]:
        """Return the rows as the present catalog reads them."""
        self._now, self._attributes = self._catalog().snapshot, {}
        if self._now is self._then:
            return rows
        return [tuple(map(self._value, row, self._types)) for row in rows]

    def _value(self, value: Datum, sql_type: SqlType) -> Datum:
        base = sql_type.base
        if value is None or not may_hold_rows(base):
            return value
        if base.element is not None:
            elements = tuple(self._value(each, base.element) for each in value.elements)
            return ArrayValue(elements, value.dims, value.lower_bounds)
        if base.member is not None:
            return tuple(self._value(each, base.member) for each in value)
        if base.subtype is not None:
            return (*(self._value(each, base.subtype) for each in value[:2]), *value[2:])
        return self._record(value, base.oid) if isinstance(value, RecordValue) else value

    def _record(self, value: RecordValue, oid: int) -> RecordValue:
        if oid not in self._attributes:
            self._attributes[oid] = [attributes_in(s.get(oid)) for s in (self._then, self._now)]
        before, after = self._attributes[oid]
        fields = tuple(map(self._value, value, value.types))
        if before is None or after is None or before == after:
            return RecordValue(fields, value.types, value.names)
        names = {at: each.name for at, each in enumerate(before) if not each.dropped}
        if len(names) != len(value) or value.names not in ((), tuple(names.values())):
            return value  # A function has made it after the change.
        had = dict(zip(names, zip(fields, value.types, strict=True), strict=True))
        has = {
            each.name: had.get(at) or (None, known_type(each.type_oid))
            for at, each in enumerate(after)
            if not each.dropped
        }
        types = tuple(sql_type for _, sql_type in has.values())
        return RecordValue((field for field, _ in has.values()), types, tuple(has))
