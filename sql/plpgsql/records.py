"""Record variables: a plain tuple, and beside it the layout that says what its fields are.

So a query's row or a trigger's NEW is taken as it comes, a NULL still has fields, and code that
was compiled for one layout knows by one comparison that it may run.
"""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Final

from sql.errors import DatatypeMismatch, ObjectNotInPrerequisiteState, UndefinedColumn
from sql.functions.collated_fields import CollatedField
from sql.types.base import NO_TYPMOD
from sql.types.catalog import RECORD
from sql.types.record import RecordValue
from sql.types.typmod import format_type

if TYPE_CHECKING:
    from sql.plpgsql.syntax import PlVariable
    from sql.types.base import Row, SqlType
    from sql.types.record import Fields

LAYOUTS_MAX: Final = 1024
"""That are kept. One that is made a second time only has its expressions compiled again."""


class RecordLayout:
    """The fields of rows of ``type``, which is record or a named one. Compared by identity."""

    __slots__ = ("_is_collated", "fields", "names", "nulls", "type", "types")

    def __init__(self, sql_type: SqlType, fields: Fields) -> None:
        self.type = sql_type
        self.fields = fields
        self.names = tuple(name for name, _, _ in fields)
        self.types = tuple(field_type for _, field_type, _ in fields)
        self.nulls: Row = (None,) * len(fields)
        self._is_collated = any(isinstance(each, CollatedField) for each in fields)

    def datum(self, row: Row | None) -> RecordValue | None:
        """Return a row as a value of SQL."""
        if row is None:
            return None
        value = RecordValue(row, self.types, self.names)
        if self._is_collated:
            value.collated_fields = self.fields
        return value

    def position(self, variable: PlVariable, name: str) -> int:
        """Return where a field is; 42703."""
        if name not in self.names:
            raise UndefinedColumn(f'record "{variable.name}" has no field "{name}"')
        return self.names.index(name)

    def require(self, given: RecordLayout, message: str, *, typmods: bool = False) -> None:
        """Raise 42804 unless rows of another layout are rows of this one as they are."""
        for number, (has, wanted) in enumerate(zip(given.fields, self.fields, strict=False), 1):
            if has[1] is not wanted[1] or (typmods and wanted[2] not in (NO_TYPMOD, has[2])):
                fault = (
                    f"Returned type {format_type(*has[1:])} does not match "
                    f"expected type {format_type(*wanted[1:])} in column"
                )
                error = DatatypeMismatch(message, detail=f"{fault} {number}.")
                raise error.in_18(detail=f'{fault} "{wanted[0]}" (position {number}).')
        if len(given.fields) != len(self.fields):
            raise DatatypeMismatch(
                message,
                detail=f"Number of returned columns ({len(given.fields)}) does not match "
                f"expected column count ({len(self.fields)}).",
            )


record_layout: Final = lru_cache(LAYOUTS_MAX)(RecordLayout)


@lru_cache(LAYOUTS_MAX)
def anonymous_layout(types: tuple[SqlType, ...], names: tuple[str, ...]) -> RecordLayout:
    """Return the layout of a ``RecordValue`` of type record."""
    names = names or tuple(f"f{number}" for number in range(1, len(types) + 1))
    fields = tuple((name, each, NO_TYPMOD) for name, each in zip(names, types, strict=True))
    return record_layout(RECORD, fields)


def assigned(variable: PlVariable, layout: RecordLayout | None) -> RecordLayout:
    """Return a variable's layout; 55000 if it has none."""
    if layout is None:
        raise ObjectNotInPrerequisiteState(
            f'record "{variable.name}" is not assigned yet',
            detail="The tuple structure of a not-yet-assigned record is indeterminate.",
        )
    return layout
